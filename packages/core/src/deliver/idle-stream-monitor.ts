import type { Clock, Timer } from '@heddle/api/utilities'
import { IDLE_CHECK_INTERVAL_MS } from './limits.ts'

export interface IdleStreamMonitorDeps {
  readonly clock: Clock
  /** Returns the number of durable blocks. */
  readonly height: () => number
  /** Returns why the orderer is not creating or receiving blocks, or undefined if it is ready. */
  readonly notReadyReason: () => string | undefined
}

/**
 * Ends the stream of a reader that has caught up with an orderer that is no longer receiving blocks, for example
 * because it is partitioned. Other orderers may have more blocks, and the reader would never find out. A brief leader
 * election does not trigger it. Fabric's orderers also end such streams (common/deliver, `Errored`).
 */
export class IdleStreamMonitor {
  /** Aborts when the stream must end, or when the caller's signal aborts. */
  readonly signal: AbortSignal
  /** Why the monitor ended the stream. */
  reason: string | undefined
  private readonly deps: IdleStreamMonitorDeps
  private readonly abort = new AbortController()
  private timer: Timer | undefined
  private next: number
  /** The height at the last check, if the orderer was not ready then. */
  private stalledHeight: number | undefined

  /** @param next the number of the reader's next block */
  constructor(deps: IdleStreamMonitorDeps, next: number, signal: AbortSignal) {
    this.deps = deps
    this.next = next
    this.signal = AbortSignal.any([signal, this.abort.signal])
    this.scheduleCheck()
  }

  /** Records that a block was delivered to the reader. */
  delivered(number: number): void {
    this.next = number + 1
  }

  stop(): void {
    this.timer?.cancel()
  }

  private scheduleCheck(): void {
    this.timer = this.deps.clock.setTimer(IDLE_CHECK_INTERVAL_MS, () => {
      const notReadyReason = this.deps.notReadyReason()
      const height = this.deps.height()
      if (notReadyReason !== undefined && height === this.stalledHeight && this.next >= height) {
        this.reason = notReadyReason
        this.abort.abort()
        return
      }
      this.stalledHeight = notReadyReason === undefined ? undefined : height
      this.scheduleCheck()
    })
  }
}
