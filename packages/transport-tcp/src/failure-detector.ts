import type { Clock } from '@heddle/api/utilities'
import { PING_AFTER_INTERVALS, UNRESPONSIVE_AFTER_INTERVALS } from './limits.ts'

export interface FailureDetectorDeps {
  readonly clock: Clock
  /** The interval between checks, in milliseconds. */
  readonly interval: number
  /** Returns whether a caller is waiting for a response. */
  readonly isAwaited: () => boolean
  /** Returns whether a large write is in progress, behind which a ping would be delayed. */
  readonly isSending: () => boolean
  /** Sends a ping. */
  readonly ping: () => void
  /** Notifies the waiting callers. */
  readonly notify: () => void
}

/**
 * Detects early that the remote side of a connection is unresponsive while a caller is waiting. Only silence counts: a
 * node that is slow to respond still answers pings. Detection fails no call, but lets callers try other nodes
 * meanwhile.
 */
export class FailureDetector {
  private readonly deps: FailureDetectorDeps
  private silentIntervals = 0
  private isChecking = false

  constructor(deps: FailureDetectorDeps) {
    this.deps = deps
  }

  /** Whether the remote side has not answered a ping and has sent nothing since. */
  get isUnresponsive(): boolean {
    return this.silentIntervals >= UNRESPONSIVE_AFTER_INTERVALS
  }

  /** Records that data was received. */
  onData(): void {
    this.silentIntervals = 0
  }

  /** Starts checking, because a caller is now waiting. */
  startChecking(): void {
    if (!this.isChecking) this.scheduleCheck()
  }

  private scheduleCheck(): void {
    const { clock, interval } = this.deps
    this.isChecking = true
    const due = clock.monotonic() + interval
    clock.setTimer(interval, () => {
      this.isChecking = false
      const { isAwaited, isSending, ping, notify } = this.deps
      if (!isAwaited()) return
      // After a pause of this process, timers run before the data that arrived meanwhile is read.
      const wasPaused = clock.monotonic() - due > interval / 2
      if (!wasPaused && !isSending() && this.silentIntervals < UNRESPONSIVE_AFTER_INTERVALS) {
        this.silentIntervals++
        if (this.silentIntervals === PING_AFTER_INTERVALS) ping()
        else if (this.silentIntervals === UNRESPONSIVE_AFTER_INTERVALS) notify()
      }
      this.scheduleCheck()
    })
  }
}
