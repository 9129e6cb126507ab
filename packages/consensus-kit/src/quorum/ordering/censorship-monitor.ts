import type { Envelopes } from '../agreement/types.ts'
import { FORWARD_BYTES_PER_TICK } from '../limits.ts'
import type { BftTimeouts } from '../options.ts'
import type { EnvelopePool } from './envelope-pool.ts'

/** What a consenter must do about the envelopes that are waiting. */
export interface Escalation {
  readonly toLeader: Envelopes
  readonly toAll: Envelopes
  /** Whether the incumbent leader has left out an envelope for longer than the censorship timeout. */
  readonly isCensored: boolean
}

/**
 * Escalates an envelope that waits: it goes to the leader, then to all consenters so that their timers run too, and then
 * this consenter complains. Clients normally send to all consenters, so an envelope that is merely queued behind older
 * ones is not forwarded early; that would multiply the traffic of a loaded channel.
 */
export class CensorshipMonitor {
  private readonly pool: EnvelopePool
  private incumbent: number | undefined
  private incumbentSince = 0
  private lastActive = Number.NEGATIVE_INFINITY

  constructor(pool: EnvelopePool) {
    this.pool = pool
  }

  /** Records that a block is being decided. */
  active(now: number): void {
    this.lastActive = now
  }

  /** Drops the envelopes that have expired, and returns what to do about the others. */
  check(now: number, incumbent: number, timeouts: BftTimeouts): Escalation {
    const { forwardDelay, roundTimeout, censorshipTimeout, outcomeTimeout } = timeouts
    if (incumbent !== this.incumbent) this.incumbentSince = now
    this.incumbent = incumbent
    const isIdle = now - this.lastActive >= forwardDelay
    const toLeader: Uint8Array[] = []
    const toAll: Uint8Array[] = []
    let isCensored = false
    let budget = FORWARD_BYTES_PER_TICK
    for (const entry of this.pool.queue) {
      const waited = now - entry.arrivedAt
      if (waited < forwardDelay) break
      if (waited >= outcomeTimeout) {
        this.pool.abandon(entry, `the envelope was not ordered within ${outcomeTimeout} ms`)
        continue
      }
      isCensored ||= Math.min(waited, now - this.incumbentSince) >= censorshipTimeout
      const isPassedOver = isIdle || this.pool.newestOrdered - entry.arrivedAt >= forwardDelay
      // Each repetition waits twice as long, so that an outage does not fill the network with copies.
      const shareAfter =
        (Math.min(isPassedOver ? roundTimeout : Infinity, censorshipTimeout) / 2) * 2 ** Math.max(entry.forwards - 1, 0)
      const target = waited >= shareAfter ? toAll : isPassedOver && entry.forwards === 0 ? toLeader : undefined
      if (target === undefined || budget <= 0) continue
      entry.forwards = target === toAll ? Math.max(entry.forwards, 1) + 1 : 1
      target.push(entry.submission.envelope.bytes)
      budget -= entry.submission.size
    }
    return { toLeader, toAll, isCensored }
  }
}
