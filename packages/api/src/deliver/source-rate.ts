import type { Clock } from '../ports/clock.ts'
import { MIN_SOURCE_BYTES_PER_MS, SOURCE_RATE_MEMORY_MS } from './limits.ts'

/**
 * Learns that the links to the sources of blocks are slow. A source that trickles on purpose looks like a correct one on a slow link, so
 * arriving bytes earn no time at first. Once more sources have been too slow than can be faulty, a correct one is among them. For a while,
 * a source may then go on as long as it sends half as fast as the best of them did.
 */
export class SourceRate {
  private readonly clock: Clock
  /** The bytes per millisecond of each source that was too slow for the current rate. */
  private readonly measured = new Map<string, number>()
  private learned = { bytesPerMs: 0, until: Number.NEGATIVE_INFINITY }

  constructor(clock: Clock) {
    this.clock = clock
  }

  /** Whether the links are known to be slow. */
  get isSlow(): boolean {
    return this.clock.monotonic() < this.learned.until
  }

  /** The bytes that earn a source one millisecond. It is infinite unless the links are known to be slow. */
  get bytesPerMs(): number {
    return this.isSlow ? this.learned.bytesPerMs : Number.POSITIVE_INFINITY
  }

  /**
   * Records what a source sent before it was given up. One that sent nothing says nothing about the links.
   *
   * @param faults how many sources may be faulty
   */
  tooSlow(source: string, bytes: number, elapsedMs: number, faults: number): void {
    if (bytes === 0) return
    this.measured.set(source, bytes / elapsedMs)
    if (this.measured.size <= faults) return
    // A faulty source may have been the fastest, so the rate at least halves each time.
    const bytesPerMs = Math.max(MIN_SOURCE_BYTES_PER_MS, Math.min(this.bytesPerMs, Math.max(...this.measured.values())) / 2)
    this.learned = { bytesPerMs, until: this.clock.monotonic() + SOURCE_RATE_MEMORY_MS }
    this.measured.clear()
  }
}
