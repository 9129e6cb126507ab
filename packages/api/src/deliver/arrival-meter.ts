import type { Clock } from '../ports/clock.ts'
import { MIN_STALL_TIMEOUT_MS } from './limits.ts'
import type { SourceRate } from './source-rate.ts'

/** Measures how fast the parts of the blocks of one stream arrive. The pauses between blocks do not count, because a channel may be idle. */
export class ArrivalMeter {
  private readonly clock: Clock
  private readonly rate: SourceRate
  private bytes = 0
  private elapsedMs = 0
  /** When the latest part of an incomplete block arrived. */
  private lastPartAt: number | undefined
  private earnedUntil = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, rate: SourceRate) {
    this.clock = clock
    this.rate = rate
  }

  /** Whether the source sends as fast as the links are known to allow. */
  get isKeepingUp(): boolean {
    return this.clock.monotonic() < this.earnedUntil
  }

  onPart(bytes: number): void {
    const now = this.clock.monotonic()
    if (this.lastPartAt !== undefined) {
      this.bytes += bytes
      this.elapsedMs += now - this.lastPartAt
    }
    this.lastPartAt = now
    // The cap keeps a source from saving up time for a later stall.
    this.earnedUntil = Math.min(now + MIN_STALL_TIMEOUT_MS, Math.max(now, this.earnedUntil) + bytes / this.rate.bytesPerMs)
  }

  onBlock(): void {
    this.lastPartAt = undefined
  }

  /** Reports to the `SourceRate` that the source is given up. */
  tooSlow(source: string, faults: number): void {
    this.rate.tooSlow(source, this.bytes, this.elapsedMs, faults)
  }
}
