import type { Clock } from '@heddle/api/utilities'
import { awaitAll } from '@heddle/core/internal/concurrency/await-all'
import { FAILED_START_GRACE_MS } from '../limits.ts'

/**
 * Starts nodes concurrently, because a consenter may not finish starting until a quorum runs. If one fails, this waits
 * for the others before it rejects: files that they opened after being stopped would stay open, and the data folder
 * would stay locked.
 */
export async function startAll(nodes: Iterable<{ start(): Promise<void> }>, clock: Clock): Promise<void> {
  const starting = [...nodes].map((node) => node.start())
  try {
    await Promise.all(starting)
  } catch (error) {
    await new Promise<void>((resolve) => {
      // A node that waits for the failed one would never finish.
      const timer = clock.setTimer(FAILED_START_GRACE_MS, resolve, true)
      void Promise.allSettled(starting).then(() => {
        timer.cancel()
        resolve()
      })
    })
    throw error
  }
}

/** Stops all nodes concurrently, even if some of them fail. */
export function stopAll(nodes: Iterable<{ stop(): Promise<void> }>): Promise<void> {
  return awaitAll([...nodes].map((node) => node.stop()))
}
