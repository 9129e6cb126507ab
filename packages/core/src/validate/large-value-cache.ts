import { MAX_HASHED_CHARS } from '@heddle/api/internal/model/transaction-cost'
import type { Height, Namespace, VersionedValue } from '@heddle/api/state-db'
import type { UpdateBatch } from './update-batch.ts'

/** What validation needs to know about a committed key. It omits the value, which can be large and which any member can name. */
export interface KeyInfo {
  readonly version: Height
  readonly metadata: Uint8Array | undefined
  /** The size of the value in bytes. */
  readonly length: number
  /** Set if the key's metadata was not loaded. Its policy is then unknown, so no transaction of this block may write it. */
  readonly isMetadataSkipped?: true
}

/** The smallest value whose key is cached. Smaller values are cheap to read again. */
const LARGE_VALUE_BYTES = 4096
/** The capacity of the cache in keys and in characters of keys, together about 30 MB. */
const MAX_CACHED_KEYS = 100_000
const MAX_CACHED_KEY_CHARS = 10_000_000
/**
 * The largest metadata that is cached. It must not exceed SMALL_METADATA_BYTES, or validation results would depend on
 * the cache.
 */
const MAX_CACHED_METADATA_BYTES = 100

/**
 * Caches the versions of keys with large values across blocks. A store reads the whole value to return its version, and
 * a few kilobytes of read set can name gigabytes of values; with this cache they are read once and not for every block.
 */
export class LargeValueCache {
  private readonly known = new Map<Namespace, Map<string, KeyInfo>>()
  private keys = 0
  private characters = 0

  /** Moves the cached keys from `keys` to `entries`, leaving those that must be read from the state. */
  resolve(namespace: Namespace, keys: string[], entries: Map<string, KeyInfo | undefined>): void {
    const versions = this.known.get(namespace)
    if (versions === undefined || versions.size === 0) return
    let left = 0
    for (const key of keys) {
      const known = versions.get(key)
      if (known === undefined) keys[left++] = key
      else entries.set(key, known)
    }
    keys.length = left
  }

  /** Caches a key that was read from the committed state, if its value is large. */
  add(namespace: Namespace, key: string, { value }: VersionedValue, known: KeyInfo): void {
    if (value.length < LARGE_VALUE_BYTES || (known.metadata?.length ?? 0) > MAX_CACHED_METADATA_BYTES) return
    if (key.length > MAX_HASHED_CHARS) return
    if (this.keys >= MAX_CACHED_KEYS || this.characters >= MAX_CACHED_KEY_CHARS) {
      this.known.clear()
      this.keys = 0
      this.characters = 0
    }
    let keys = this.known.get(namespace)
    if (keys === undefined) {
      keys = new Map()
      this.known.set(namespace, keys)
    }
    keys.set(key, known)
    this.keys++
    this.characters += key.length
  }

  /** Evicts what a block's updates change. Call it before the next block is validated. */
  invalidate(updates: UpdateBatch): void {
    for (const [namespace, keys] of this.known) for (const key of updates.keys(namespace)) keys.delete(key)
  }
}
