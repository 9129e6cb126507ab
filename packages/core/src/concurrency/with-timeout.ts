import type { Clock } from '@heddle/api/internal/ports/clock'

export interface TimeoutOptions {
  /** Aborts the work before the timeout. */
  readonly signal?: AbortSignal | undefined
  /** Whether the timer keeps the process alive; see `Clock.setTimer`. Default: false. */
  readonly hold?: boolean
}

/** Runs `work` with a signal that aborts after `timeoutMs`. It returns the outcome of `work`, which must honor the signal. */
export async function withTimeout<T>(
  clock: Clock,
  timeoutMs: number,
  work: (signal: AbortSignal) => Promise<T>,
  { signal, hold = false }: TimeoutOptions = {},
): Promise<T> {
  const bounded = new AbortController()
  const timer = clock.setTimer(timeoutMs, () => bounded.abort(), hold)
  const forward = (): void => bounded.abort(signal?.reason)
  if (signal?.aborted === true) forward()
  signal?.addEventListener('abort', forward)
  try {
    return await work(bounded.signal)
  } finally {
    timer.cancel()
    signal?.removeEventListener('abort', forward)
  }
}
