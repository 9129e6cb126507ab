const ROUNDING_MS = 0.01

/**
 * The core's clock. It advances only by the forward steps of the driver's clock, so a backward jump does not postpone
 * elections. A forward jump fires timers early, which costs at most one election. Safety never depends on time.
 */
export class MonotonicClock {
  private driverTime: number
  private elapsedTime = 0

  constructor(now: number) {
    this.driverTime = Number.isFinite(now) ? now : 0
  }

  get elapsed(): number {
    return this.elapsedTime
  }

  /** Whether a deadline has passed. Allows for floating-point error, so a timer that fires exactly on time is not early. */
  isDue(elapsed: number): boolean {
    return this.elapsedTime >= elapsed - ROUNDING_MS
  }

  advance(now: number): void {
    if (!Number.isFinite(now)) return
    if (now > this.driverTime) this.elapsedTime += now - this.driverTime
    this.driverTime = now
  }

  /** Converts a core time to the driver's clock. */
  toDriverTime(elapsed: number): number {
    return this.driverTime + (elapsed - this.elapsedTime)
  }
}
