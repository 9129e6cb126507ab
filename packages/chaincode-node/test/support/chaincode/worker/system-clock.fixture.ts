import type { Clock, Timer } from '@heddle/api/utilities'

/** A clock in real time, in which threads run. */
export class SystemClock implements Clock {
  now(): number {
    return Date.now()
  }

  monotonic(): number {
    return performance.now()
  }

  setTimer(delay: number, task: () => void): Timer {
    const timer = setTimeout(task, delay)
    return { cancel: () => clearTimeout(timer) }
  }
}
