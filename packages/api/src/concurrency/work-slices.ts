import type { Steps } from '../model/steps.ts'
import type { Awaitable } from '../ports/lifecycle.ts'
import { yieldToEventLoop } from './yield.ts'

/** About 20 ms of work. No stage of an ordinary block reaches it. */
const SLICE_STEPS = 20_000

/**
 * Divides long work into slices, between which the event loop runs. It counts steps instead of reading a clock, so that it behaves the same in
 * every run of a simulation. Short work stays synchronous.
 */
export class WorkSlices {
  private spent = 0

  /** Records work, in roughly microseconds. Returns a promise, which the caller must await, if the slice is over. */
  spend(steps: number): Promise<void> | undefined {
    this.spent += steps
    if (this.spent < SLICE_STEPS) return undefined
    this.spent = 0
    return yieldToEventLoop()
  }

  /** Runs the work to its end. It returns or throws synchronously if the work fits into the current slice. */
  run<T>(steps: Steps<T>): Awaitable<T> {
    for (;;) {
      const step = steps.next()
      if (step.done === true) return step.value
      const pause = this.spend(step.value)
      if (pause !== undefined) return pause.then(() => this.run(steps))
    }
  }
}

/** Runs one piece of work in slices of its own. */
export function inSlices<T>(steps: Steps<T>): Awaitable<T> {
  return new WorkSlices().run(steps)
}
