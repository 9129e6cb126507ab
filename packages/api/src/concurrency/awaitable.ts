import type { Awaitable } from '../ports/lifecycle.ts'

/** Like `then`, but continues synchronously with a plain value, so that reads from a synchronous store allocate no promise. */
export function andThen<T, R>(value: Awaitable<T>, next: (value: T) => Awaitable<R>): Awaitable<R> {
  return value instanceof Promise ? value.then(next) : next(value)
}

/** Releases a resource of a store without waiting. A failure is ignored, because what was read remains valid. */
export function releaseQuietly(release: () => Awaitable<void>): void {
  try {
    const done = release()
    if (done instanceof Promise) done.catch(() => {})
  } catch {
    // Ignored like a rejection.
  }
}
