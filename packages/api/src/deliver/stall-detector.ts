import { sleep } from '../concurrency/sleep.ts'
import type { Clock } from '../ports/clock.ts'
import { MAX_STALL_TIMEOUT_MS, MIN_STALL_TIMEOUT_MS, STALL_POLL_INTERVAL_MS } from './limits.ts'

/**
 * Detects a source that does not send a block that is known to exist. The source has hung or become unreachable, which the connection itself
 * would notice much later.
 *
 * A large block on a slow link looks the same until it arrives. The timeout therefore doubles after each failover, and after each block it
 * becomes twice the time that the block took.
 */
export class StallDetector {
  private readonly clock: Clock
  private readonly missing: () => number | undefined
  private timeout = MIN_STALL_TIMEOUT_MS

  /** @param missing returns the number of the awaited block if it is known to exist, otherwise undefined */
  constructor(clock: Clock, missing: () => number | undefined) {
    this.clock = clock
    this.missing = missing
  }

  /** Watches one stream. Resolves with true when it has stalled, or with false if the signal aborts first. */
  async waitForStall(signal: AbortSignal): Promise<boolean> {
    const { clock } = this
    let last: number | undefined
    let since = 0
    while (!signal.aborted) {
      const block = this.missing()
      const waited = clock.monotonic() - since
      if (block === undefined || block !== last) {
        if (last !== undefined) this.timeout = Math.min(MAX_STALL_TIMEOUT_MS, Math.max(MIN_STALL_TIMEOUT_MS, 2 * waited))
        last = block
        since = clock.monotonic()
      } else if (waited >= this.timeout) {
        this.timeout = Math.min(MAX_STALL_TIMEOUT_MS, 2 * this.timeout)
        return true
      }
      await sleep(clock, STALL_POLL_INTERVAL_MS, signal)
    }
    return false
  }
}
