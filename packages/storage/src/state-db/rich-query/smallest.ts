import { partitionPoint } from '../../partition-point.ts'
import { MAX_PASS_BYTES } from './limits.ts'

/**
 * Keeps the smallest of the items that are added: at most `limit`, and beyond the first no more than MAX_PASS_BYTES. Each is
 * inserted in its place, because sorting them all at once would block the event loop.
 */
export class Smallest<T> {
  private readonly limit: number
  private readonly compare: (a: T, b: T) => number
  private readonly bytesOf: (item: T) => number
  private items: T[] = []
  private bytes = 0
  /** The smallest item that was dropped. */
  private dropped: T | undefined

  constructor(limit: number, compare: (a: T, b: T) => number, bytesOf: (item: T) => number) {
    this.limit = limit
    this.compare = compare
    this.bytesOf = bytesOf
  }

  add(item: T): void {
    if (this.dropped !== undefined && this.compare(item, this.dropped) >= 0) return
    const items = this.items
    const at = partitionPoint(items, (each) => this.compare(each, item) < 0)
    items.splice(at, 0, item)
    this.bytes += this.bytesOf(item)
    while (items.length > this.limit || (this.bytes > MAX_PASS_BYTES && items.length > 1)) {
      this.dropped = items.pop()!
      this.bytes -= this.bytesOf(this.dropped)
    }
  }

  /** Removes the items and returns them in ascending order. `isComplete` is false if any was dropped. */
  take(): { readonly items: readonly T[]; readonly isComplete: boolean } {
    const taken = { items: this.items, isComplete: this.dropped === undefined }
    this.items = []
    this.bytes = 0
    this.dropped = undefined
    return taken
  }
}
