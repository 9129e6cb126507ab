import { AsyncLocalStorage } from 'node:async_hooks'

/** Completes the message "timed out waiting for ...". */
type Description = string | (() => string)

const deadlines = new AsyncLocalStorage<NodeJS.Timeout>()
/** What the current rule is waiting for, oldest first. */
const waits = new AsyncLocalStorage<Set<{ readonly what: Description }>>()
const MAX_LISTED_WAITS = 5

const textOf = (what: Description): string => (typeof what === 'string' ? what : what())

/** Runs a rule, with its setup and cleanup. `awaited` returns what it is waiting for at that moment, or undefined if nothing says. */
export function withWaits<T>(task: (awaited: () => string | undefined) => Promise<T>): Promise<T> {
  const pending = new Set<{ readonly what: Description }>()
  const awaited = () =>
    [...new Set([...pending].reverse().map(({ what }) => textOf(what)))].slice(0, MAX_LISTED_WAITS).join('; and for ') ||
    undefined
  return waits.run(pending, task, awaited)
}

/** Says what a promise stands for, so that a rule that times out while it is pending can name that. */
export function awaiting<T>(what: Description, promise: Promise<T>): Promise<T> {
  const [pending, wait] = [waits.getStore(), { what }]
  pending?.add(wait)
  const end = (): void => void pending?.delete(wait)
  promise.then(end, end)
  return promise
}

/**
 * Rejects if a promise does not settle in time. The timeout only detects hangs: no conformance test depends on how long
 * something takes.
 *
 * @param what Completes the message "timed out waiting for ...".
 */
export function within<T>(milliseconds: number, promise: Promise<T>, what: string | (() => string)): Promise<T> {
  return awaiting(
    what,
    unlessStalled(milliseconds, () => promise, what),
  )
}

/** Like `within`, but the time starts again whenever the task calls `progress`. */
export async function unlessStalled<T>(milliseconds: number, task: () => Promise<T>, what: Description): Promise<T> {
  const timeout = Promise.withResolvers<never>()
  const timer = setTimeout(
    () => timeout.reject(new Error(`timed out after ${milliseconds} ms waiting for ${textOf(what)}`)),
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
    if (performance.now() > end) throw new Error(`timed out after ${milliseconds} ms waiting for: ${textOf(what)}`)
    await awaiting(what, turn())
  }
}

/** Resolves after one turn of the event loop. */
export function turn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
