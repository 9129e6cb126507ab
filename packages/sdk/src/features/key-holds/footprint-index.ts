import { compareUtf8 } from '@heddle/api/ledger'
import type { Footprint } from './footprint.ts'
import { CHARS_PER_STEP } from './limits.ts'

/** What a rival does with a key: it writes one that the transaction reads, or reads one that the transaction writes. */
export type Access = 'write' | 'read'

export interface Indexed {
  footprint: Footprint
  /** The comparisons that searches for this item may still make. */
  steps: number
}

/** Finds the transactions that conflict with a given one. Two writes of a key do not conflict unless one of them also reads it. */
export class FootprintIndex<T extends Indexed> {
  private readonly readers = new Map<string, Set<T>>()
  private readonly writers = new Map<string, Set<T>>()
  private readonly rangeReaders = new Set<T>()

  /** Replaces an item's footprint. It keeps its place among the users of a key that stays, so that searches meet old items first. */
  set(item: T, footprint: Footprint): void {
    replace(this.readers, item, item.footprint.reads, footprint.reads)
    replace(this.writers, item, item.footprint.writes, footprint.writes)
    if (footprint.ranges.length > 0) this.rangeReaders.add(item)
    else this.rangeReaders.delete(item)
    item.footprint = footprint
  }

  /** Visits an item's conflicts, writers first, until `visit` returns true or the item's steps are used up. */
  search(item: T, visit: (rival: T, access: Access, key: string) => boolean): void {
    const { reads, writes, ranges } = item.footprint
    const isDone = (rivals: Iterable<T> | undefined, access: Access, key: string): boolean => {
      if (rivals !== undefined)
        for (const rival of rivals) if (--item.steps < 0 || (rival !== item && visit(rival, access, key))) return true
      return --item.steps < 0
    }
    const contains = (range: Footprint['ranges'][number], key: string): boolean => {
      item.steps -= Math.floor(Math.min(key.length, Math.max(range[0].length, range[1].length)) / CHARS_PER_STEP)
      return compareUtf8(range[0], key) <= 0 && compareUtf8(key, range[1]) < 0
    }
    for (const key of reads) if (isDone(this.writers.get(key), 'write', key)) return
    for (const range of ranges)
      for (const [key, rivals] of this.writers) if (isDone(contains(range, key) ? rivals : undefined, 'write', key)) return
    for (const key of writes) {
      if (isDone(this.readers.get(key), 'read', key)) return
      for (const rival of this.rangeReaders)
        for (const range of rival.footprint.ranges) if (isDone(contains(range, key) ? [rival] : undefined, 'read', key)) return
    }
  }
}

function replace<T>(users: Map<string, Set<T>>, item: T, before: readonly string[], after: readonly string[]): void {
  const kept = before.length > 0 && after.length > 0 ? new Set(after) : undefined
  for (const key of before) {
    const items = kept?.has(key) ? undefined : users.get(key)
    if (items?.delete(item) && items.size === 0) users.delete(key)
  }
  for (const key of after) users.set(key, (users.get(key) ?? new Set<T>()).add(item))
}
