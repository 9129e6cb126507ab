/** A pending timer. */
export interface Timer {
  cancel(): void
  /**
   * Changes whether the timer keeps the process alive, like `ref` and `unref` in Node.js. See the `hold` argument of
   * `setTimer`.
   */
  hold?(on: boolean): void
}

/** A node's source of time and timers. Tests and the simulator replace it with a virtual clock. */
export interface Clock {
  /** True if time advances only when a test moves it. Code must then not wait on a timer merely to build larger batches. */
  readonly manual?: boolean
  /** Returns the wall-clock time in milliseconds since the Unix epoch. The value may jump. */
  now(): number
  /** Returns fractional milliseconds since an arbitrary origin. The value never decreases; use it to measure durations. */
  monotonic(): number
  /**
   * Runs `task` once, after `delay` milliseconds.
   *
   * @param hold whether the pending timer keeps the process alive. Set it when a caller is waiting for a result that
   * depends on the timer. Default: false.
   */
  setTimer(delay: number, task: () => void, hold?: boolean): Timer
}

/** The longest delay of a Node.js timer, about 25 days. Node.js treats a longer delay as 1 ms. */
export const MAX_TIMER_MS = 2 ** 31 - 1
