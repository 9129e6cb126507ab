import { setTimeout as sleep } from 'node:timers/promises'
import { getHeapStatistics } from 'node:v8'
import { expect, it } from 'vitest'
import { bufferCollector } from './buffer-collector.ts'
import { COLLECTION, Collection } from './protocol.ts'

it('collects when the buffers have grown, but not again for those that stay in use', async () => {
  const progress = new Int32Array(COLLECTION + 1)
  const collect = bufferCollector(progress)
  const kept = Buffer.alloc((32 << 20) + getHeapStatistics().used_heap_size)
  collect()
  expect(Atomics.exchange(progress, COLLECTION, Collection.NONE)).toBe(Collection.FINISHED)
  // The collector ignores calls that follow each other within 10 ms.
  await sleep(20)
  collect()
  expect([progress[COLLECTION], kept[0]]).toEqual([Collection.NONE, 0])
})
