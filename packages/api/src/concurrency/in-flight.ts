/**
 * Collections for short-lived entries that are added and removed at a high rate.
 *
 * A plain Map or Set performs badly here. When V8 rehashes its table, which a few deletions can trigger, the old table
 * keeps pointing to the new one and to its own entries. Once one such table has been promoted to the old generation,
 * the young-generation collector treats all later tables, and every entry ever added, as live. That would copy a third
 * of a transaction's allocations twice and collect them late.
 */

/** Identifies an entry of an {@link InFlightSet}, and is needed to delete it. */
export interface InFlightHandle<T> {
  readonly entry: T
  /** @internal */
  previous: InFlightHandle<T> | undefined
  /** @internal */
  next: InFlightHandle<T> | undefined
  /** @internal */
  isLinked: boolean
}

/** An insertion-ordered collection, implemented as a linked list. The same object may be added several times. */
export class InFlightSet<T> {
  private first: InFlightHandle<T> | undefined
  private last: InFlightHandle<T> | undefined
  private count = 0

  get size(): number {
    return this.count
  }

  add(entry: T): InFlightHandle<T> {
    const handle: InFlightHandle<T> = { entry, previous: this.last, next: undefined, isLinked: true }
    if (this.last === undefined) this.first = handle
    else this.last.next = handle
    this.last = handle
    this.count++
    return handle
  }

  /** Removes an entry, and returns whether it was still present. */
  delete(handle: InFlightHandle<T>): boolean {
    if (!handle.isLinked) return false
    const { previous, next } = handle
    if (previous === undefined) this.first = next
    else previous.next = next
    if (next === undefined) this.last = previous
    else next.previous = previous
    // A retained handle must not keep other entries alive.
    handle.previous = undefined
    handle.next = undefined
    handle.isLinked = false
    this.count--
    return true
  }

  /** The entry that was added first. */
  get oldest(): InFlightHandle<T> | undefined {
    return this.first
  }

  /** Iterates in insertion order. The current entry and earlier ones may be deleted during iteration. */
  *[Symbol.iterator](): Generator<T, void, undefined> {
    for (let handle = this.first; handle !== undefined; ) {
      const { next } = handle
      yield handle.entry
      handle = next ?? handle.next
    }
  }

  /** Returns a snapshot of the entries. */
  all(): readonly T[] {
    const entries: T[] = []
    for (let handle = this.first; handle !== undefined; handle = handle.next) entries.push(handle.entry)
    return entries
  }
}

interface Holder<V> {
  value: V | undefined
}

/** A map that releases deleted values promptly. Keys should be small, because they may outlive their entries. */
export class InFlightMap<K, V extends object> {
  private holders = new Map<K, Holder<V>>()

  get size(): number {
    return this.holders.size
  }

  has(key: K): boolean {
    return this.holders.has(key)
  }

  get(key: K): V | undefined {
    return this.holders.get(key)?.value
  }

  set(key: K, value: V): void {
    const holder = this.holders.get(key)
    if (holder === undefined) this.holders.set(key, { value })
    else holder.value = value
  }

  /** Removes an entry, and returns whether it was present. */
  delete(key: K): boolean {
    const holder = this.holders.get(key)
    if (holder === undefined) return false
    holder.value = undefined
    return this.holders.delete(key)
  }

  clear(): void {
    for (const holder of this.holders.values()) holder.value = undefined
    this.holders = new Map()
  }

  /** Returns the keys in insertion order. */
  keys(): IterableIterator<K> {
    return this.holders.keys()
  }

  /** Returns a snapshot of the values. */
  values(): readonly V[] {
    return Array.from(this.holders.values(), ({ value }) => value!)
  }
}
