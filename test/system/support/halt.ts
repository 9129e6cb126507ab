import { setTimeout as sleep } from 'node:timers/promises'

/** It only tells a halt from a slow machine: no step needs more than a few seconds. */
export const HALT_TIMEOUT_MS = Number(process.env.HEDDLE_HALT_TIMEOUT_MS ?? 90_000)
const RETRY_DELAY_MS = 100

/** A broken promise that ends the run. */
export class Halt extends Error {
  readonly checker: string

  constructor(checker: string, message: string) {
    super(message)
    this.checker = checker
  }
}

/**
 * Repeats some work until it succeeds.
 *
 * @throws Halt if it does not
 */
export async function eventually<T>(checker: string, failure: string, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(HALT_TIMEOUT_MS)
  const expired = new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(new Error('no response'))))
  expired.catch(() => {})
  let last: Error | undefined
  while (!signal.aborted) {
    try {
      return await Promise.race([work(signal), expired])
    } catch (error) {
      if (!signal.aborted || last === undefined) last = error as Error
      await sleep(RETRY_DELAY_MS)
    }
  }
  throw new Halt(checker, `${failure}: ${last?.message.slice(0, 500)}`)
}
