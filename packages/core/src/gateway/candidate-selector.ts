import type { Membership } from '@heddle/api/identity'
import type { Clock, Timer } from '@heddle/api/utilities'
import type { EndorserEndpoint } from '../node/directory.ts'
import { farBehindAmong } from '../node/far-behind.ts'
import type { Candidate } from './endorsement-plan.ts'
import { upToDateFirst } from './lagging-peers.ts'
import { AVOID_ORGANIZATION_MS } from './limits.ts'

/** Selects and orders the peers that a gateway may call. */
export class CandidateSelector {
  private readonly mspId: string
  private rotation = 0
  private readonly avoided = new Map<string, Timer>()
  /** The remote peers with a height request in flight. */
  private readonly refreshing = new Set<EndorserEndpoint>()
  /** The previous result, which is reused while the same peers are alive. */
  private cached:
    | {
        readonly membership: Membership
        readonly endpoints: readonly EndorserEndpoint[]
        readonly candidates: readonly Candidate[]
      }
    | undefined

  /** @param mspId the client's organization, whose peers come first */
  constructor(mspId: string) {
    this.mspId = mspId
  }

  /** Puts the peers of another organization last for a while, because it has delayed a call or endorsed something else. */
  avoid(mspId: string, clock: Clock): void {
    if (mspId === this.mspId) return
    this.avoided.get(mspId)?.cancel()
    this.avoided.set(
      mspId,
      clock.setTimer(AVOID_ORGANIZATION_MS, () => this.avoided.delete(mspId)),
    )
  }

  /**
   * Returns the live peers with valid identities. The client's organization comes first, and the up-to-date peers of
   * each organization are used round-robin. Peers that were recently unresponsive or are far behind come last, because
   * they would delay the call.
   *
   * @param keepOrgOrder whether to demote such peers only within their organization
   */
  of(membership: Membership, endpoints: readonly EndorserEndpoint[], keepOrgOrder: boolean): readonly Candidate[] {
    const { cached } = this
    const isFarBehind = farBehindAmong(endpoints)
    const isLast = (endpoint: EndorserEndpoint): boolean => {
      if (endpoint.isUnresponsive === true) return true
      const isFar = isFarBehind(endpoint)
      this.refresh(endpoint, isFar)
      return isFar
    }
    if (this.avoided.size === 0 && cached?.membership === membership && isAlive(cached.endpoints, endpoints, isLast))
      return cached.candidates
    const own: Candidate[] = []
    const others: Candidate[] = []
    for (const endpoint of endpoints) {
      if (!endpoint.alive) continue
      try {
        membership.screen?.(endpoint.identity, 'ledger')
        const candidate = { endpoint, identity: membership.identity(endpoint.identity) }
        if (endpoint.mspId === this.mspId) own.push(candidate)
        else others.push(candidate)
      } catch {
        // The identity is revoked, not in the channel or too expensive to check, so its endorsement would be useless.
      }
    }
    const rotation = this.rotation++
    const roundRobin = [...rotated(own, rotation), ...rotated(others, rotation)]
    const last = new Set(roundRobin.filter(({ endpoint }) => isLast(endpoint)))
    const ordered = last.size > 0 ? putLast(roundRobin, last, keepOrgOrder) : roundRobin
    const isAvoided = ({ endpoint }: Candidate): number => Number(this.avoided.has(endpoint.mspId))
    const candidates = ordered.toSorted((a, b) => isAvoided(a) - isAvoided(b))
    // With several peers in one organization, round-robin changes the order on every call, so it cannot be cached.
    const isFixed = new Set(candidates.map(({ endpoint }) => endpoint.mspId)).size === candidates.length
    this.cached =
      isFixed && last.size + this.avoided.size === 0 && candidates.length === endpoints.length
        ? { membership, endpoints, candidates }
        : undefined
    return candidates
  }

  /** Asks a remote peer for its height if that is unknown or seems far behind. */
  private refresh(endpoint: EndorserEndpoint, isFar: boolean): void {
    if ((isFar || endpoint.height === undefined) && !endpoint.isHeightLive && endpoint.alive && !this.refreshing.has(endpoint)) {
      // The height is unknown, or may be stale because the peer has not been called recently.
      this.refreshing.add(endpoint)
      const done = () => this.refreshing.delete(endpoint)
      endpoint.reach(0).then(done, done)
    }
  }

  /** Returns whether this is the cached list, which stays valid until a peer comes or goes. */
  isCached(candidates: readonly Candidate[]): boolean {
    return candidates === this.cached?.candidates
  }
}

function isAlive(
  cached: readonly EndorserEndpoint[],
  now: readonly EndorserEndpoint[],
  isLast: (endpoint: EndorserEndpoint) => boolean,
): boolean {
  if (cached.length !== now.length) return false
  for (let i = 0; i < now.length; i++) if (now[i] !== cached[i] || !now[i]!.alive || isLast(now[i]!)) return false
  return true
}

function putLast(candidates: readonly Candidate[], last: ReadonlySet<Candidate>, keepOrgOrder: boolean): readonly Candidate[] {
  const groups = keepOrgOrder ? [...Map.groupBy(candidates, ({ endpoint }) => endpoint.mspId).values()] : [candidates]
  return groups.flatMap((group) => group.toSorted((a, b) => Number(last.has(a)) - Number(last.has(b))))
}

function rotated(list: readonly Candidate[], rotation: number): readonly Candidate[] {
  if (list.length < 2) return list
  // Rotate peers only within an organization. The order of organizations is unchanged.
  const byMsp = Map.groupBy(list, ({ endpoint }) => endpoint.mspId)
  if (byMsp.size === list.length) return list
  return [...byMsp.values()].flatMap((peers) => {
    const roundRobin = peers.map((_, index) => peers[(index + rotation) % peers.length]!)
    return upToDateFirst(roundRobin, ({ endpoint }) => endpoint)
  })
}
