import type { Clock } from '@heddle/api/utilities'

/** A signal that aborts after a timeout or when its parent aborts. */
export interface Deadline {
  readonly signal: AbortSignal
  /** Cancels the timer and detaches from the parent. */
  done(): void
}

export function deadline(clock: Clock, milliseconds: number, parent?: AbortSignal): Deadline {
  const controller = new AbortController()
  const end = (): void => controller.abort()
  const timer = clock.setTimer(milliseconds, end)
  if (parent?.aborted === true) end()
  parent?.addEventListener('abort', end, { once: true })
  return {
    signal: controller.signal,
    done() {
      timer.cancel()
      parent?.removeEventListener('abort', end)
    },
  }
}
