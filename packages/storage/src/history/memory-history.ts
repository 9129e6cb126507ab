import type { HistoryKey, HistoryStore, HistoryWrite } from '@heddle/api/internal/ports/history'
import { compareUtf8 } from '@heddle/api/ledger'
import { type Height, isAbove } from '@heddle/api/state-db'
import { partitionPoint } from '../partition-point.ts'

/** In-memory key history, for networks whose blocks are in memory too. */
export class MemoryHistory implements HistoryStore {
  /** Heights are stored oldest first. Most keys are written only once and have a single height instead of a list. */
  private readonly namespaces = new Map<string, Map<string, Height | Height[]>>()
  /** The keys of the namespaces in which a range has been read. Those that were added since the last read are not sorted yet. */
  private readonly ordered = new Map<string, { readonly keys: string[]; sorted: number }>()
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
      if (known === undefined) {
        keys.set(key, height)
        this.ordered.get(namespace)?.keys.push(key)
      } else if (Array.isArray(known)) {
        if (isAbove(height, known.at(-1)!)) known.push(height)
      } else if (isAbove(height, known)) keys.set(key, [known, height])
    }
    this.saved = blockNumber
  }

  writes(namespace: string, key: string, count: number, before?: Height): readonly Height[] {
    const heights = this.heightsOf(namespace, key)
    const end = before === undefined ? heights.length : countBelow(heights, before)
    return heights.slice(Math.max(0, end - count), end).reverse()
  }

  writesAfter(namespace: string, key: string, count: number, after: Height): readonly Height[] {
    const heights = this.heightsOf(namespace, key)
    const start = countBelow(heights, { ...after, txNumber: after.txNumber + 1 })
    return heights.slice(start, start + count)
  }

  keys(namespace: string, start: string, end: string, count: number): readonly HistoryKey[] {
    const ordered = this.ordered.get(namespace) ?? { keys: [...this.keysOf(namespace).keys()], sorted: 0 }
    this.ordered.set(namespace, ordered)
    if (ordered.sorted < ordered.keys.length) ordered.sorted = ordered.keys.sort(compareUtf8).length
    const from = partitionPoint(ordered.keys, (key) => compareUtf8(key, start) < 0)
    return ordered.keys
      .slice(from, from + count)
      .filter((key) => end === '' || compareUtf8(key, end) < 0)
      .map((key) => ({ key, lastBlock: this.heightsOf(namespace, key).at(-1)!.blockNumber }))
  }

  async close(): Promise<void> {}

  private heightsOf(namespace: string, key: string): readonly Height[] {
    const known = this.namespaces.get(namespace)?.get(key) ?? []
    return Array.isArray(known) ? known : [known]
  }

  private keysOf(namespace: string): Map<string, Height | Height[]> {
    let keys = this.namespaces.get(namespace)
    if (keys === undefined) {
      keys = new Map()
      this.namespaces.set(namespace, keys)
    }
    return keys
  }
}

function countBelow(heights: readonly Height[], limit: Height): number {
  return partitionPoint(heights, (height) => isAbove(limit, height))
}
