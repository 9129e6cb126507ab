import type { Worker } from 'node:worker_threads'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { expect, it, vi } from 'vitest'
import { MemoryMonitor } from './memory-monitor.ts'

/** Returns the sizes of buffers, in megabytes, at which the thread is asked to collect its garbage. */
async function collectionsAt(heap: number, sizes: readonly number[]): Promise<number[]> {
  const asked: number[] = []
  let buffers = 0
  const worker = {
    getHeapStatistics: async () => ({ used_heap_size: heap << 20, external_memory: buffers << 20 }),
    postMessage: () => asked.push(buffers),
  }
  const clock = new ManualClock()
  new MemoryMonitor(worker as unknown as Worker, 256, clock, vi.fn()).start()
  for (buffers of sizes) {
    await new Promise(setImmediate)
    await clock.advance(50)
    await new Promise(setImmediate)
  }
  return asked
}

it('asks for a collection whenever the buffers have grown, but not for those that stay', async () => {
  expect(await collectionsAt(8, [10, 40, 40, 60, 5, 20, 30])).toEqual([40, 30])
})

it('asks less often if a large heap makes a collection expensive', async () => {
  expect(await collectionsAt(100, [40, 90, 110, 150])).toEqual([110])
})
