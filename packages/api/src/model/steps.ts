/**
 * Work that can be interrupted, and its result. Each yielded number is the work since the previous one, in roughly microseconds. Whatever
 * grows with the size of a block is written this way, so that a `WorkSlices` can let the event loop run in between.
 */
export type Steps<T = void> = Generator<number, T, void>

/** Does all the work without interruption. */
export function finish<T>(steps: Steps<T>): T {
  for (;;) {
    const step = steps.next()
    if (step.done === true) return step.value
  }
}
