import type { HistoryStore, HistoryWrite } from '../../ports/history.ts'
import { type Height, isAbove } from '../../ports/state-db.ts'

/** In-memory key history, for networks whose blocks are in memory too. */
export class MemoryHistory implements HistoryStore {
  /** Heights are stored oldest first. Most keys are written only once and have a single height instead of a list. */
  private readonly namespaces = new Map<string, Map<string, Height | Height[]>>()
  private saved: number | undefined

  savePoint(): number | undefined {
    return this.saved
  }

  commit(blockNumber: number, writes: readonly HistoryWrite[]): void {
    let height: Height | undefined
    for (const { namespace, key, txNumber } of writes) {
      if (height?.txNumber !== txNumber) height = { blockNumber, txNumber }
      const keys = this.keysOf(namespace)
      const known = keys.get(key)
      if (known === undefined) keys.set(key, height)
      else if (Array.isArray(known)) {
        if (isAbove(height, known.at(-1)!)) known.push(height)
      } else if (isAbove(height, known)) keys.set(key, [known, height])
    }
    this.saved = blockNumber
  }

  writes(namespace: string, key: string, count: number, before?: Height): readonly Height[] {
    const known = this.namespaces.get(namespace)?.get(key) ?? []
    const heights = Array.isArray(known) ? known : [known]
    let end = heights.length
    if (before !== undefined) {
      let low = 0
      while (low < end) {
        const middle = (low + end) >> 1
        if (isAbove(before, heights[middle]!)) low = middle + 1
        else end = middle
      }
    }
    return heights.slice(Math.max(0, end - count), end).reverse()
  }

  async close(): Promise<void> {}

  private keysOf(namespace: string): Map<string, Height | Height[]> {
    let keys = this.namespaces.get(namespace)
    if (keys === undefined) {
      keys = new Map()
      this.namespaces.set(namespace, keys)
    }
    return keys
  }
}
