import { MAX_HASHED_CHARS } from '@heddle/api/internal/model/transaction-cost'
import type { VersionedValue } from '@heddle/api/state-db'
import { ValuePool } from '../memory/value-pool.ts'

/** A key's committed value, or the fact that it has none. */
export interface CachedValue {
  readonly value: VersionedValue | undefined
  /** The number of a batch since which the value has not changed. */
  readonly since: number
}

/** The estimated size of an entry without its key and value. */
const ENTRY_OVERHEAD_BYTES = 160

type Generation = Map<string, Map<string, CachedValue>>

/**
 * A size-bounded cache of current values with two generations. Used entries move to the young generation. When that is
 * full, it replaces the old one, whose entries are evicted. Unlike in an LRU list, a hit needs no reordering.
 */
export class ValueCache {
  private readonly limit: number
  private young: Generation = new Map()
  private old: Generation = new Map()
  private bytes = 0
  /** Values of one generation share slabs and are freed together. */
  private readonly pool = new ValuePool()

  /** `bytes` is the limit for both generations together. */
  constructor(bytes: number) {
    this.limit = bytes / 2
  }

  get(namespace: string, key: string): CachedValue | undefined {
    const young = this.young.get(namespace)?.get(key)
    if (young !== undefined) return young
    const old = this.old.get(namespace)?.get(key)
    if (old !== undefined) this.store(namespace, key, old.value, old.since)
    return old
  }

  /** Stores a copy of the value, because the argument may be a view of a larger buffer. */
  store(namespace: string, key: string, value: VersionedValue | undefined, since: number): void {
    if (Math.max(namespace.length, key.length) > MAX_HASHED_CHARS) return
    this.insert(namespace, key, value && this.copy(value), since)
  }

  private insert(namespace: string, key: string, value: VersionedValue | undefined, since: number): void {
    let keys = this.young.get(namespace)
    if (keys === undefined) {
      keys = new Map()
      this.young.set(namespace, keys)
      this.bytes += ENTRY_OVERHEAD_BYTES + namespace.length
    }
    // An overwritten entry is counted twice, which only ends the generation a little early.
    this.bytes +=
      ENTRY_OVERHEAD_BYTES + key.length + (value === undefined ? 0 : value.value.length + (value.metadata?.length ?? 0))
    keys.set(key, { value, since })
    if (this.bytes < this.limit) return
    this.old = this.young
    this.young = new Map()
    this.bytes = 0
  }

  private copy({ value, metadata, version }: VersionedValue): VersionedValue {
    return { value: this.pool.copy(value), metadata: metadata && this.pool.copy(metadata), version }
  }

  clear(): void {
    this.young.clear()
    this.old.clear()
    this.bytes = 0
  }
}
