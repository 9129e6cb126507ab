import { type Clock, microtask } from '@heddle/api/utilities'
import { ALWAYS_REPEATED_IDS, PROPOSAL_WINDOW_BYTES } from '../limits.ts'
import { type BftTimeouts, repeatInterval } from '../options.ts'
import { type EnvelopePool, isOnlyHere, type PoolEntry } from './envelope-pool.ts'

export interface PoolMonitorDeps {
  readonly pool: EnvelopePool
  readonly clock: Clock
  readonly timeouts: () => BftTimeouts
  readonly hasDistantOthers: () => boolean
  /** Tells other consenters that this one has these envelopes. */
  readonly announce: (entries: readonly PoolEntry[], audience: Audience) => void
}

/** `near` is the neighbors and the leader. `idle` is all consenters whose links are not busy. */
export type Audience = 'near' | 'all' | 'idle'

/** Watches the envelopes that wait: it announces them, gives up on those that do not advance, and notices a leader that leaves them out. */
export class PoolMonitor {
  private readonly deps: PoolMonitorDeps
  private fresh: PoolEntry[] = []
  private freshBytes = 0
  /** The envelopes that only some consenters were told of, and that have not been repeated yet. */
  private probed: PoolEntry[] = []
  private isScheduled = false
  private incumbent: number | undefined
  private incumbentSince = 0
  /** For how long the incumbent has had an envelope that was late, in all. */
  private lateMs = 0
  private isCensoring = false

  constructor(deps: PoolMonitorDeps) {
    this.deps = deps
  }

  /** An envelope is announced at the next tick, by when most are ordered, unless the leader needs to know sooner. */
  added(entry: PoolEntry): void {
    const { length } = entry.envelope.bytes
    this.fresh.push(entry)
    this.freshBytes += length
    // A leader proposes that much of its own clients' envelopes without waiting to hear who has them.
    const fitsProposal = length < PROPOSAL_WINDOW_BYTES.initial && this.freshBytes < PROPOSAL_WINDOW_BYTES.max
    if (this.isScheduled || (entry.waiters.length > 0 && fitsProposal)) return
    this.isScheduled = true
    microtask(() => this.announceFresh('all'))
  }

  /** Returns whether the consenter that proposed the tip keeps leaving out envelopes. Only a block of another one clears it. */
  isCensor(incumbent: number): boolean {
    if (incumbent !== this.incumbent)
      [this.incumbent, this.incumbentSince, this.lateMs, this.isCensoring] = [incumbent, this.deps.clock.monotonic(), 0, false]
    return this.isCensoring
  }

  tick(): void {
    const { pool, clock, announce } = this.deps
    const { roundTimeout, heartbeat, censorshipTimeout } = this.deps.timeouts()
    const [now, period] = [clock.monotonic(), repeatInterval(this.deps.timeouts())]
    const repeated: PoolEntry[] = []
    let [position, longestWait, isLate] = [0, 0, false]
    if (this.probed.length > 0) this.widen(now - period)
    this.announceFresh(this.isScheduled || !this.deps.hasDistantOthers() ? 'all' : 'near')
    for (const entry of pool.queue) {
      const age = now - entry.arrivedAt
      if (age < period) break
      if (this.expire(entry, now)) continue
      const wait = now - Math.max(entry.availableAt ?? now, this.incumbentSince)
      longestWait = Math.max(longestWait, wait)
      isLate ||= wait >= censorshipTimeout / 2 && pool.busyUpTo > entry.arrivedAt + roundTimeout
      // Each repetition waits as long as all before it, so that a backlog does not fill the links with ids.
      const sinceLast = now - entry.announcedAt!
      if (sinceLast < (position++ < ALWAYS_REPEATED_IDS ? 0 : age / 2) || sinceLast < period) continue
      entry.announcedAt = now
      repeated.push(entry)
      if (pool.isStale(entry)) void pool.recheck(entry)
    }
    announce(repeated, 'idle')
    // Orderers refuse what would wait for half of the timeout. A leader that stayed just within the whole could so throttle all clients.
    if (isLate) this.lateMs += heartbeat
    this.isCensoring = longestWait >= censorshipTimeout || (isLate && this.lateMs >= censorshipTimeout / 2)
  }

  /** A neighbor that fetches an envelope shows that its client has not sent it to all. */
  private widen(oldest: number): void {
    const waiting = this.probed.filter(({ handle, announcedAt }) => handle !== undefined && announcedAt! > oldest)
    this.probed = waiting.filter(({ sharedAt }) => sharedAt === undefined)
    this.deps.announce(
      waiting.filter(({ sharedAt }) => sharedAt !== undefined),
      'all',
    )
  }

  private announceFresh(audience: Audience): void {
    const waiting = this.fresh.filter(({ handle }) => handle !== undefined)
    const now = this.deps.clock.monotonic()
    for (const entry of waiting) entry.announcedAt = now
    this.fresh = []
    this.freshBytes = 0
    this.isScheduled = false
    if (audience === 'near') this.probed = [...this.probed, ...waiting]
    this.deps.announce(waiting, audience)
  }

  /** Drops an envelope that has not advanced for too long, and returns whether it did. One whose bytes are still leaving may take any time. */
  private expire(entry: PoolEntry, now: number): boolean {
    const { outcomeTimeout } = this.deps.timeouts()
    // A refusal comes early enough for the client to try again.
    const limit = isOnlyHere(entry) ? Math.ceil(outcomeTimeout / 3) : outcomeTimeout
    if (now - Math.max(entry.availableAt ?? entry.arrivedAt, entry.sharedAt ?? entry.arrivedAt) < limit) return false
    const reason = isOnlyHere(entry)
      ? `no other consenter has fetched the envelope within ${limit} ms, because the links are busy or down; send it again later`
      : `the envelope was not ordered within ${limit} ms`
    this.deps.pool.abandon(entry, reason, 'ORDERER_OVERLOADED')
    return true
  }
}
