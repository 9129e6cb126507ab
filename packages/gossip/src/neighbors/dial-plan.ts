import { backoffDelay, type Random, withJitter } from '@heddle/api/utilities'
import { DIAL_FAILURES_BEFORE_WARNING } from '../limits/limits.ts'

export interface DialLimits {
  /** The target number of neighbors in the peer's own organization. */
  readonly own: number
  /** The target total number of neighbors in other organizations. */
  readonly others: number
  /** The maximum number of dials in flight. */
  readonly parallel: number
  /** The initial and the maximum delay before redialing a failed address, in milliseconds. */
  readonly backoff: { readonly min: number; readonly max: number }
  /** The maximum number of remembered addresses. */
  readonly addresses: number
}

/** The origin of an address. Only addresses learned by peer `exchange` are evicted. */
export type AddressSource = 'bootstrap' | 'anchor' | 'directory' | 'exchange'

interface Address {
  readonly address: string
  source: AddressSource
  /** Undefined while the peer at this address is unknown. */
  mspId: string | undefined
  peer: string | undefined
  failures: number
  backoffUntil: number
}

/** A connected neighbor. */
export interface Connected {
  readonly peer: string
  readonly mspId: string
}

/** Decides which addresses to dial and when. It does no I/O; the caller supplies the time and the random numbers. */
export class DialPlan {
  private readonly mspId: string
  private readonly limits: DialLimits
  private readonly random: Random
  private readonly known = new Map<string, Address>()
  private readonly ownAddresses = new Set<string>()
  /** The addresses being dialed, including those that were removed in the meantime. */
  private readonly inFlight = new Map<string, Address>()

  constructor(mspId: string, limits: DialLimits, random: Random) {
    this.mspId = mspId
    this.limits = limits
    this.random = random
  }

  get size(): number {
    return this.known.size
  }

  /** @param about what is known of the peer at this address, and the earliest time to dial it */
  add(
    address: string,
    source: AddressSource,
    about: { readonly mspId?: string; readonly peer?: string; readonly notBefore?: number } = {},
  ): void {
    if (this.ownAddresses.has(address)) return
    const known = this.known.get(address)
    if (known !== undefined) {
      // Information from peer exchange never overrides another source.
      if (source === 'exchange' && known.source !== 'exchange') return
      const before = source !== 'exchange' && known.source === 'exchange' ? undefined : known
      if (before === undefined) known.source = source
      known.mspId = about.mspId ?? before?.mspId
      known.peer = about.peer ?? before?.peer
      return
    }
    if (this.known.size >= this.limits.addresses && !this.evict()) return
    this.known.set(address, {
      address,
      source,
      mspId: about.mspId,
      peer: about.peer,
      failures: 0,
      backoffUntil: about.notBefore ?? Number.NEGATIVE_INFINITY,
    })
  }

  /** Removes the addresses that a source no longer lists. */
  retain(source: AddressSource, addresses: ReadonlySet<string>): void {
    for (const [address, entry] of this.known) if (entry.source === source && !addresses.has(address)) this.known.delete(address)
  }

  /** Returns the addresses to dial now. The caller reports each outcome with `succeeded` or `failed`. */
  due(now: number, connected: readonly Connected[]): string[] {
    let { own, others } = this.limits
    let free = this.limits.parallel - this.inFlight.size
    for (const { mspId } of connected) mspId === this.mspId ? own-- : others--
    for (const { mspId } of this.inFlight.values()) mspId === this.mspId || mspId === undefined ? own-- : others--
    // This is called often and usually has nothing to do.
    if (free <= 0 || (own <= 0 && others <= 0)) return []
    const peers = new Set(connected.map(({ peer }) => peer))
    const due: string[] = []
    const isFree = ({ address, backoffUntil, peer }: Address): boolean =>
      !this.inFlight.has(address) && backoffUntil <= now && (peer === undefined || !peers.has(peer))
    for (const entry of this.shuffled(isFree)) {
      if (free <= 0) break
      // An unknown peer may belong to this organization.
      const isOwn = entry.mspId === undefined || entry.mspId === this.mspId
      if ((isOwn ? own : others) <= 0 && (entry.mspId !== undefined || others <= 0)) continue
      isOwn ? own-- : others--
      free--
      this.inFlight.set(entry.address, entry)
      due.push(entry.address)
    }
    return due
  }

  succeeded(address: string, neighbor: Connected): void {
    this.inFlight.delete(address)
    const entry = this.known.get(address)
    if (entry !== undefined) Object.assign(entry, { failures: 0, mspId: neighbor.mspId, peer: neighbor.peer })
  }

  /**
   * Returns true when the failure deserves a warning: a bootstrap address has just reached the threshold of consecutive
   * failures.
   */
  failed(address: string, now: number): boolean {
    this.inFlight.delete(address)
    const entry = this.known.get(address)
    if (entry === undefined) return false
    const { min, max } = this.limits.backoff
    entry.backoffUntil = now + withJitter(backoffDelay(entry.failures, min, max), this.random)
    entry.failures++
    return entry.source === 'bootstrap' && entry.failures === DIAL_FAILURES_BEFORE_WARNING
  }

  /** Records that an address is this peer's own. */
  markSelf(address: string): void {
    this.inFlight.delete(address)
    this.known.delete(address)
    if (this.ownAddresses.size < 64) this.ownAddresses.add(address)
  }

  /** Returns the time at which the next backoff ends, or undefined if no address is in backoff. */
  wakeAt(now: number): number | undefined {
    let at: number | undefined
    for (const { backoffUntil } of this.known.values())
      if (backoffUntil > now && (at === undefined || backoffUntil < at)) at = backoffUntil
    return at
  }

  /** Whether any known address may belong to a peer of this organization. */
  get mayFindOwn(): boolean {
    for (const { mspId } of this.known.values()) if (mspId === undefined || mspId === this.mspId) return true
    return false
  }

  /** Returns whether an untried address may belong to a peer of this organization. */
  hasUntried(connected: readonly Connected[]): boolean {
    const peers = new Set(connected.map(({ peer }) => peer))
    for (const { mspId, peer, failures } of this.known.values())
      if (failures === 0 && (mspId === undefined || mspId === this.mspId) && (peer === undefined || !peers.has(peer))) return true
    return false
  }

  /** Returns the matching addresses in random order, with this organization's first. */
  private shuffled(isWanted: (entry: Address) => boolean): Address[] {
    const keyed: { readonly entry: Address; readonly key: number }[] = []
    for (const entry of this.known.values()) {
      if (!isWanted(entry)) continue
      const rank = entry.mspId === this.mspId ? 0 : entry.mspId === undefined ? 1 : 2
      keyed.push({ entry, key: rank + this.random.float() })
    }
    return keyed.sort((a, b) => a.key - b.key).map(({ entry }) => entry)
  }

  /** Evicts the exchanged address with the most failures. Returns false if there is none. */
  private evict(): boolean {
    let worst: Address | undefined
    for (const entry of this.known.values())
      if (
        entry.source === 'exchange' &&
        !this.inFlight.has(entry.address) &&
        (worst === undefined || entry.failures > worst.failures)
      )
        worst = entry
    return worst !== undefined && this.known.delete(worst.address)
  }
}

/** Returns the peer ID in a multiaddr. */
export function peerIn(address: string): string | undefined {
  return /\/p2p\/([^/]+)$/.exec(address)?.[1]
}

/** Returns the multiaddr of an anchor peer. */
export function addressOf({ host, port }: { readonly host: string; readonly port: number }): string {
  const kind = /^\d+\.\d+\.\d+\.\d+$/.test(host) ? 'ip4' : host.includes(':') ? 'ip6' : 'dns'
  return `/${kind}/${host}/tcp/${port}`
}
