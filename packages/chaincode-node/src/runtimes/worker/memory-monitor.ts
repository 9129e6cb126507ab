import type { Clock, Timer } from '@heddle/api/utilities'

/** The interval between checks. */
const CHECK_INTERVAL_MS = 50

/** Monitors the memory of a thread or process while it is busy. */
export class MemoryMonitor {
  private readonly measure: () => Promise<number>
  private readonly limit: number
  private readonly clock: Clock
  private readonly exceeded: (megabytes: number) => void
  private timer: Timer | undefined
  private isBusy = false
  private isChecking = false
  private checkedAt = Number.NEGATIVE_INFINITY

  /** @param measure returns the megabytes that count against the limit */
  constructor(measure: () => Promise<number>, limitMegabytes: number, clock: Clock, exceeded: (megabytes: number) => void) {
    this.measure = measure
    this.limit = limitMegabytes
    this.clock = clock
    this.exceeded = exceeded
  }

  /** Starts monitoring. An overdue check runs immediately, because garbage from many short invocations also adds up. */
  start(): void {
    this.isBusy = true
    if (this.isChecking || this.timer !== undefined) return
    const wait = this.checkedAt + CHECK_INTERVAL_MS - this.clock.monotonic()
    if (wait > 0) this.timer = this.clock.setTimer(wait, () => void this.check())
    else void this.check()
  }

  stop(): void {
    this.isBusy = false
    this.timer?.cancel()
    this.timer = undefined
  }

  private async check(): Promise<void> {
    this.timer = undefined
    this.isChecking = true
    let used: number
    try {
      used = await this.measure()
    } catch {
      // It has exited, which its owner handles.
      return
    }
    this.isChecking = false
    this.checkedAt = this.clock.monotonic()
    if (used > this.limit) this.exceeded(Math.ceil(used))
    else if (this.isBusy) this.start()
  }
}
