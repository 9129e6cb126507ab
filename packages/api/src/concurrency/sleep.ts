import type { Clock } from '../ports/clock.ts'

/**
 * Resolves after `delay` milliseconds, or as soon as the signal aborts. It never rejects.
 *
 * @param hold see `Clock.setTimer`
 */
export function sleep(clock: Clock, delay: number, signal: AbortSignal, hold = false): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise((resolve) => {
    const done = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', done)
      resolve()
    }
    const timer = clock.setTimer(delay, done, hold)
    signal.addEventListener('abort', done)
  })
}
