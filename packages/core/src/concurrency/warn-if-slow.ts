import type { Timer } from '@heddle/api/internal/ports/clock'
import type { Environment } from '@heddle/api/internal/ports/environment'

/** The delay before the first warning, and between warnings. */
const WARN_INTERVAL_MS = 10_000

/** The clock and logger for warnings about slow operations. */
export type SlowWarningDeps = Pick<Environment, 'clock' | 'logger'>

/**
 * Awaits `work` and periodically logs a warning while it is pending, so that a component that hangs on start or stop
 * does not block the network silently. There is no timeout, because recovering a store can take arbitrarily long.
 */
export async function warnIfSlow<T>({ clock, logger }: SlowWarningDeps, what: string, work: T | PromiseLike<T>): Promise<T> {
  const start = clock.monotonic()
  let timer: Timer
  const wait = (): void => {
    timer = clock.setTimer(WARN_INTERVAL_MS, () => {
      logger.warn({ waitingFor: what, seconds: Math.round((clock.monotonic() - start) / 1000) }, 'still waiting for a component')
      wait()
    })
  }
  wait()
  try {
    return await work
  } finally {
    timer!.cancel()
  }
}
