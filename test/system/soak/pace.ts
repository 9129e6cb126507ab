import { setTimeout as pause } from 'node:timers/promises'

/**
 * Starts calls at a fixed rate until the signal aborts, however slowly they are answered. Then it waits for the answers.
 *
 * @param call Must not reject.
 * @returns the number of calls
 */
export async function pace(perSecond: number, signal: AbortSignal, call: (index: number) => Promise<void>): Promise<number> {
  const startedAt = performance.now()
  const inFlight = new Set<Promise<void>>()
  let started = 0
  while (!signal.aborted) {
    // A burst is limited to a tenth of a second's calls, so that a generator that has fallen behind still reads its answers.
    const due = Math.min(((performance.now() - startedAt) / 1000) * perSecond, started + Math.ceil(perSecond / 10))
    while (started < due) {
      const running: Promise<void> = call(started++).finally(() => inFlight.delete(running))
      inFlight.add(running)
    }
    await pause(Math.max(1, startedAt + (started / perSecond) * 1000 - performance.now()))
  }
  await Promise.all(inFlight)
  return started
}
