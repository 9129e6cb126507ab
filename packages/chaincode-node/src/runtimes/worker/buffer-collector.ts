import { getHeapStatistics } from 'node:v8'
import { collectGarbage } from '@heddle/api/internal/environment/garbage-collector'
import { COLLECTION, Collection } from './protocol.ts'

const CHECK_INTERVAL_MS = 10
/** Garbage is collected when the buffers have grown by this much, and by a quarter of the heap, whose size determines the cost. */
const GROWTH_BYTES = 24 << 20

/**
 * Returns a function for the thread to call between its steps. With the V8 flags of the `heddle` command, unused buffers are collected late,
 * so a caller's large reads would otherwise fill the thread with garbage until it is terminated.
 *
 * @param publish is called when `progress` has changed
 */
export function bufferCollector(progress: Int32Array, publish = () => {}): () => void {
  let checkedAt = 0
  let least = 0
  return () => {
    if (performance.now() - checkedAt < CHECK_INTERVAL_MS) return
    checkedAt = performance.now()
    const { external_memory: buffers, used_heap_size: heap } = getHeapStatistics()
    least = Math.min(least, buffers)
    if (buffers - least <= Math.max(GROWTH_BYTES, heap / 4)) return
    Atomics.store(progress, COLLECTION, Collection.RUNNING)
    publish()
    collectGarbage()
    Atomics.store(progress, COLLECTION, Collection.FINISHED)
    publish()
    least = getHeapStatistics().external_memory
  }
}
