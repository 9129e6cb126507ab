import { setTimeout as pause } from 'node:timers/promises'

const WAIT_TIMEOUT_MS = 120_000
const POLL_INTERVAL_MS = 25

/** Returns the first result that is not false. An error counts as false until the timeout. */
export async function eventually<T>(what: string, attempt: () => Promise<T | false>): Promise<T> {
  let cause: unknown
  for (const end = performance.now() + WAIT_TIMEOUT_MS; performance.now() < end; await pause(POLL_INTERVAL_MS)) {
    const result = await attempt().catch((error: unknown) => {
      cause = error
      return false as const
    })
    if (result !== false) return result
  }
  throw new Error(`timed out waiting until ${what}${cause === undefined ? '' : `: ${cause}`}`)
}
