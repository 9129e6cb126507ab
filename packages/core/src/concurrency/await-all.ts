import type { Awaitable } from '@heddle/api/internal/ports/lifecycle'

/** Waits until all promises have settled, and then throws the error of the first one in the list that rejected. */
export async function awaitAll(work: Iterable<Awaitable<unknown>>): Promise<void> {
  for (const outcome of await Promise.allSettled(work)) if (outcome.status === 'rejected') throw outcome.reason
}
