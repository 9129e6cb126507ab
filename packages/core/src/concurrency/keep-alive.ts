import { type Clock, MAX_TIMER_MS } from '@heddle/api/internal/ports/clock'

/**
 * Keeps the process alive until `work` settles. Nodes wait on timers that do not hold the event loop (such as election
 * timers), so an otherwise idle program would exit in the middle of an `await`.
 */
export async function keepAlive<T>(clock: Clock, work: Promise<T>): Promise<T> {
  const timer = clock.setTimer(MAX_TIMER_MS, () => {}, true)
  try {
    return await work
  } finally {
    timer.cancel()
  }
}
