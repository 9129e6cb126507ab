/** One fast transfer may owe its speed to a shaper's burst allowance, so it proves at most this multiple of its own size. */
const MAX_GROWTH = 4

/** The bounds of a `TransferWindow` and its first size, in bytes. */
export interface WindowSizes {
  readonly min: number
  readonly initial: number
  readonly max: number
}

/**
 * Estimates how many bytes a link carries within a target time, from the transfers that have finished. A sender that keeps no more than
 * this in flight fills the link without building a queue that looks like a failure.
 */
export class TransferWindow {
  /** The estimate, in bytes. */
  size: number
  private readonly sizes: WindowSizes

  constructor(sizes: WindowSizes) {
    this.sizes = sizes
    this.size = sizes.initial
  }

  /**
   * Records a finished transfer. One that was late at most halves the window, because a pause of a process looks the same.
   *
   * @param bytes its size, plus what was in flight ahead of it when it started
   */
  finished(bytes: number, elapsedMs: number, targetMs: number): void {
    const estimate = bytes * Math.min(MAX_GROWTH, targetMs / elapsedMs)
    const size = Math.max(estimate, elapsedMs > targetMs ? this.size / 2 : this.size)
    this.size = Math.floor(Math.min(this.sizes.max, Math.max(this.sizes.min, size)))
  }
}
