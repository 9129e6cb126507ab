import { type Deadline, Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import type { Clock, Tenant } from '@heddle/api/utilities'
import { BoundedMap, FairPool, InFlightMap, type Lease } from '@heddle/api/utilities'
import { DelayQuota } from './delay-quota.ts'
import { type Footprint, footprintBytes, NO_FOOTPRINT } from './footprint.ts'
import { type Access, FootprintIndex, type Indexed } from './footprint-index.ts'
import {
  CLAIM_BYTES,
  COMMIT_LEASES,
  ENDORSE_LEASES,
  MAX_ABANDONED_HOLDS,
  MAX_CLAIM_BYTES,
  MAX_CLAIM_STEPS,
  MAX_NARROW_READS,
  MAX_OWN_ABANDONED_HOLDS,
  MAX_QUOTAS,
  SHORT_LEASES,
} from './limits.ts'

/** The steps of a transaction during which it holds its keys. Each has its own lease. */
type Stage = 'endorsing' | 'signing' | 'ordering'

/** Why a claim has ended. It is `abandoned` if its client was given a transaction and did not get it ordered in time, or made it invalid. */
export type ClaimEnd = 'committed' | 'abandoned' | 'withdrawn'

/** One transaction's claim to its keys. Only the table changes it. */
export interface KeyClaim extends Indexed {
  readonly id: string
  readonly client: Tenant
  readonly quota: DelayQuota
  /** Claims are numbered in order of arrival. */
  readonly number: number
  state: 'waiting' | Stage | ClaimEnd
  /** Whether it waits only for younger claims. No further ones may then pass it. */
  isNext: boolean
  /** Whether a waiter has ever waited for it. */
  hasBlocked: boolean
  /** The holds in front of it that other clients have abandoned, and those that its own has abandoned since the last commit. */
  abandonedHolds: number
  ownAbandonedHolds: number
  grantedAt: number
  submittedAt: number | undefined
  /** The transaction that the client was given. */
  payload: Uint8Array | undefined
  memory: Lease | undefined
  lease: Deadline | undefined
}

/** A conflict with a claim that goes first. */
interface Conflict {
  readonly rival: KeyClaim
  readonly access: Access
  readonly key: string
  readonly since: number
}

interface Wait {
  conflict: Conflict
  isReported: boolean
  readonly slot: Lease
  readonly resolve: () => void
}

export interface HoldTableOptions {
  /** It must advance by itself. */
  readonly clock: Clock
  readonly maxWaiters: number
  /** The time that a client has from the endorsement to its submission. */
  readonly leaseMs: number
  /** Called once for each wait, with a key that it waited for, when a write of that key is in a block. */
  readonly onContended: (key: string) => void
}

/**
 * Orders the transactions in flight that would invalidate each other.
 *
 * A claim holds all of its keys or none, and waits only for holders and for older claims, so there is no deadlock. A younger claim may
 * pass a waiter, since a strict queue for each key would spread the wait for a hot key to every key that is used with it. It may not pass
 * one that has outlasted all of its older rivals, so none starves. Where that leaves a choice, the client that has gone longest without a
 * turn is first.
 */
export class HoldTable {
  private readonly options: HoldTableOptions
  private readonly claims = new InFlightMap<string, KeyClaim>()
  private readonly index = new FootprintIndex<KeyClaim>()
  private readonly waits = new Map<KeyClaim, Wait>()
  private readonly quotas = new BoundedMap<string, DelayQuota>(MAX_QUOTAS)
  private readonly memory = new FairPool(MAX_CLAIM_BYTES)
  private readonly slots: FairPool
  private readonly leases: Readonly<Record<Stage | 'short', Deadlines>>
  /** The claims whose waiters must look again. */
  private changed = new Set<KeyClaim>()
  private sequence = 0

  constructor(options: HoldTableOptions) {
    const { clock, leaseMs, maxWaiters } = options
    this.options = options
    this.slots = new FairPool(maxWaiters)
    this.leases = {
      endorsing: new Deadlines(clock, ENDORSE_LEASES * leaseMs),
      signing: new Deadlines(clock, leaseMs),
      short: new Deadlines(clock, SHORT_LEASES * leaseMs),
      ordering: new Deadlines(clock, COMMIT_LEASES * leaseMs),
    }
  }

  get size(): number {
    return this.claims.size
  }

  get(transactionId: string): KeyClaim | undefined {
    return this.claims.get(transactionId)
  }

  /** Returns a claim, on which `acquire` must be called at once, or undefined if the transaction has one. */
  open(id: string, client: Tenant): KeyClaim | undefined {
    if (this.claims.has(id)) return undefined
    const quota = this.quotas.get(client.id) ?? new DelayQuota(this.options.leaseMs)
    if (!this.quotas.has(client.id)) this.quotas.set(client.id, quota)
    const claim: KeyClaim = {
      id,
      client,
      quota,
      number: ++this.sequence,
      state: 'waiting',
      footprint: NO_FOOTPRINT,
      steps: MAX_CLAIM_STEPS,
      isNext: false,
      hasBlocked: false,
      abandonedHolds: 0,
      ownAbandonedHolds: 0,
      grantedAt: 0,
      submittedAt: undefined,
      payload: undefined,
      memory: undefined,
      lease: undefined,
    }
    this.claims.set(id, claim)
    return claim
  }

  /**
   * Claims the keys of a simulation, in place of those of an earlier one. The claim is then `endorsing`, or has ended because of a limit.
   *
   * @param bytes the memory that the transaction takes
   * @returns a promise if that takes a wait. It never rejects.
   */
  acquire(claim: KeyClaim, footprint: Footprint, bytes: number): Promise<void> | undefined {
    if (!this.has(claim)) return undefined
    claim.memory?.release()
    claim.memory = this.memory.take(claim.client, CLAIM_BYTES + bytes + footprintBytes(footprint))
    this.index.set(claim, footprint)
    if (claim.hasBlocked) this.changed.add(claim)
    const conflict = this.conflictOf(claim)
    const slot = conflict && claim.memory && this.slots.take(claim.client)
    let waiting: Promise<void> | undefined
    if (conflict !== undefined && slot !== undefined) {
      this.enter(claim, 'waiting')
      waiting = new Promise((resolve) => this.waits.set(claim, { conflict, isReported: false, slot, resolve }))
    } else if (conflict !== undefined || claim.memory === undefined || claim.steps < 0) this.remove(claim, 'withdrawn')
    // Simulating again does not renew the lease.
    else if (claim.state === 'waiting') this.enter(claim, 'endorsing')
    this.wake()
    return waiting
  }

  /** Records that the client has been given its transaction. */
  endorsed(claim: KeyClaim, payload: Uint8Array): void {
    if (claim.state !== 'endorsing') return
    claim.payload = payload
    this.enter(claim, 'signing')
  }

  /** Records a submission, and returns its claim. Anyone can name a transaction ID, so the payload must be the endorsed one. */
  submitted(transactionId: string, payload: Uint8Array): KeyClaim | undefined {
    const claim = this.claims.get(transactionId)
    if (claim?.state !== 'signing' || Buffer.compare(claim.payload!, payload) !== 0) return undefined
    claim.payload = undefined
    claim.submittedAt = this.options.clock.monotonic()
    this.enter(claim, 'ordering')
    return claim
  }

  /** Ends claims, and then gives their keys to waiters. Those that have ended already are ignored. */
  end(claims: Iterable<KeyClaim | undefined>, reason: ClaimEnd): void {
    for (const claim of claims) if (claim !== undefined && this.has(claim)) this.remove(claim, reason)
    this.wake()
  }

  clear(): void {
    this.end(this.claims.values(), 'withdrawn')
  }

  private has(claim: KeyClaim): boolean {
    return this.claims.get(claim.id) === claim
  }

  private remove(claim: KeyClaim, reason: ClaimEnd): void {
    if (reason === 'committed' && isStage(claim.state)) claim.quota.committed(this.options.clock.monotonic() - claim.grantedAt)
    this.enter(claim, reason)
    if (claim.hasBlocked) this.changed.add(claim)
    this.charge(claim)
    this.claims.delete(claim.id)
    this.index.set(claim, NO_FOOTPRINT)
    claim.memory?.release()
    claim.payload = undefined
  }

  /** Ends the claim's wait or lease, and starts the lease of its new state. */
  private enter(claim: KeyClaim, state: KeyClaim['state']): void {
    const wait = this.waits.get(claim)
    this.waits.delete(claim)
    wait?.slot.release()
    wait?.resolve()
    this.leasesOf(claim)?.cancel(claim.lease!)
    claim.state = state
    claim.lease = this.leasesOf(claim)?.set({ expire: () => this.end([claim], 'abandoned') })
    if (state === 'endorsing') claim.grantedAt = this.options.clock.monotonic()
  }

  private leasesOf({ state, ownAbandonedHolds }: KeyClaim): Deadlines | undefined {
    if (state === 'signing' && ownAbandonedHolds >= MAX_ABANDONED_HOLDS) return this.leases.short
    return isStage(state) ? this.leases[state] : undefined
  }

  /** Charges a claim's client for the longest time that another client has waited for it, beyond what an honest one needs. */
  private charge(claim: KeyClaim): void {
    if (!claim.hasBlocked) return
    const { quota, footprint, state } = claim
    const now = this.options.clock.monotonic()
    const isWide = footprint.ranges.length > 0 || footprint.reads.length > MAX_NARROW_READS
    const longestMs = { read: 0, write: 0 }
    const byClient = new Map<DelayQuota, typeof longestMs>()
    for (const [waiter, { conflict }] of this.waits) {
      const { rival, access, since } = conflict
      if (rival !== claim || waiter.quota === quota) continue
      const isExcused = state !== 'abandoned' && !(access === 'read' && isWide)
      const until = isExcused ? (claim.submittedAt ?? now) - waiter.quota.excusedMs(access) : now
      if (until <= since) continue
      if (!byClient.has(waiter.quota)) byClient.set(waiter.quota, { read: 0, write: 0 })
      for (const delayMs of [longestMs, byClient.get(waiter.quota)!]) delayMs[access] = Math.max(delayMs[access], until - since)
    }
    for (const [{ suffered }, delayMs] of byClient) suffered.charge(delayMs, now)
    quota.caused.charge(longestMs, now)
    if (quota.caused.isExceeded('read', now))
      for (const [waiter, { conflict }] of this.waits)
        if (conflict.rival.quota === quota && waiter.quota !== quota) this.changed.add(conflict.rival)
  }

  private wake(): void {
    while (this.changed.size > 0) {
      const { changed } = this
      this.changed = new Set()
      const woken = [...this.waits.keys()].filter((claim) => changed.has(this.waits.get(claim)!.conflict.rival))
      for (const claim of woken.sort((a, b) => a.quota.lastTurn - b.quota.lastTurn || a.number - b.number))
        this.reconsider(claim, this.waits.get(claim)!)
    }
  }

  private reconsider(claim: KeyClaim, wait: Wait): void {
    const { rival, access, key } = wait.conflict
    if (rival.state === 'abandoned') claim[rival.quota === claim.quota ? 'ownAbandonedHolds' : 'abandonedHolds']++
    if (rival.state === 'committed') claim.ownAbandonedHolds = 0
    if (rival.state === 'committed' && access === 'write' && !wait.isReported) {
      wait.isReported = true
      this.options.onContended(key)
    }
    const conflict = this.conflictOf(claim)
    const isInVain = claim.ownAbandonedHolds >= MAX_OWN_ABANDONED_HOLDS
    if (claim.steps < 0 || (conflict !== undefined && isInVain)) this.remove(claim, 'withdrawn')
    else if (conflict === undefined) {
      claim.quota.lastTurn = ++this.sequence
      this.enter(claim, 'endorsing')
    } else if (conflict.rival !== rival) wait.conflict = conflict
  }

  /** Returns what a claim has to wait for, and updates its `isNext`. */
  private conflictOf(claim: KeyClaim): Conflict | undefined {
    const now = this.options.clock.monotonic()
    let found: Conflict | undefined
    claim.isNext = true
    this.index.search(claim, (rival, access, key) => {
      if (!respects(claim, rival, access, now)) return false
      const isOlder = rival.number < claim.number
      if (isOlder) claim.isNext = false
      if (isStage(rival.state) || (isOlder && rival.isNext && claim.state === 'waiting'))
        found ??= { rival, access, key, since: now }
      return found !== undefined && !claim.isNext
    })
    if (found !== undefined) found.rival.hasBlocked = true
    return found
  }
}

/** Whether a claim would wait for a rival. A submitted write would invalidate it, whoever sent that. */
function respects(claim: KeyClaim, rival: KeyClaim, access: Access, now: number): boolean {
  if (rival.quota === claim.quota || (access === 'write' && rival.state === 'ordering')) return true
  if (claim.abandonedHolds >= MAX_ABANDONED_HOLDS) return false
  return !rival.quota.caused.isExceeded(access, now) && !claim.quota.suffered.isExceeded(access, now)
}

function isStage(state: KeyClaim['state']): state is Stage {
  return state === 'endorsing' || state === 'signing' || state === 'ordering'
}
