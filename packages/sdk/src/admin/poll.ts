import { backoffDelay, realClock, sleep } from '@heddle/api/utilities'
import type { ChannelConnection } from './connection.ts'
import { INITIAL_POLL_BACKOFF_MS, MAX_POLL_BACKOFF_MS } from './limits.ts'

/**
 * Reads from the network until the result is not undefined, at least once and for about `waitMs`. A failed read counts as undefined:
 * the caller wants to learn what became of its own request, and has an error of that to report.
 */
export async function poll<T>(
  connection: Pick<ChannelConnection, 'clock' | 'closed'>,
  waitMs: number,
  read: () => Promise<T | undefined>,
): Promise<T | undefined> {
  const clock = realClock(connection.clock)
  const deadline = clock.monotonic() + waitMs
  for (let retry = 0; ; retry++) {
    const found = await read().catch(() => undefined)
    if (found !== undefined || connection.closed.aborted || clock.monotonic() >= deadline) return found
    await sleep(clock, backoffDelay(retry, INITIAL_POLL_BACKOFF_MS, MAX_POLL_BACKOFF_MS), connection.closed, true)
  }
}
