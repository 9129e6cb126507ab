import { AsyncLocalStorage } from 'node:async_hooks'

const deadlines = new AsyncLocalStorage<NodeJS.Timeout>()

/**
 * Rejects if a promise does not settle in time. The timeout only detects hangs: no conformance test depends on how long
 * something takes.
 *
 * @param what Completes the message "timed out waiting for ...".
 */
export function within<T>(milliseconds: number, promise: Promise<T>, what: string | (() => string)): Promise<T> {
  return unlessStalled(milliseconds, () => promise, what)
}

/** Like `within`, but the time starts again whenever the task calls `progress`. */
export async function unlessStalled<T>(milliseconds: number, task: () => Promise<T>, what: string | (() => string)): Promise<T> {
  const timeout = Promise.withResolvers<never>()
  const timer = setTimeout(
    () => timeout.reject(new Error(`timed out after ${milliseconds} ms waiting for ${typeof what === 'string' ? what : what()}`)),
    milliseconds,
  )
  try {
    return await Promise.race([deadlines.run(timer, task), timeout.promise])
  } finally {
    clearTimeout(timer)
  }
}

/** Restarts the deadline of the current rule, so that a rule of many calls does not fail on a distant server. */
export function progress(): void {
  deadlines.getStore()?.refresh()
}

/** Resolves as soon as the condition holds, and rejects if it does not hold in time. */
export async function until(milliseconds: number, condition: () => boolean, what: string | (() => string)): Promise<void> {
  const end = performance.now() + milliseconds
  while (!condition()) {
    if (performance.now() > end)
      throw new Error(`timed out after ${milliseconds} ms waiting for: ${typeof what === 'string' ? what : what()}`)
    await turn()
  }
}

/** Resolves after one turn of the event loop. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
