import type { KVWrite } from '../../model/messages/kv-rwset.ts'
import { hashedNamespace, isLocalNamespace } from '../../model/namespace.ts'
import { SMALL_METADATA_BYTES } from '../../model/protocol-limits.ts'
import type { NsRwSet, TxRwSet } from '../../model/rwset-view.ts'
import { type Namespace, STATE_PAGE_BYTES, type StateReader, type VersionedValue } from '../../ports/state-db.ts'
import type { KeyInfo, LargeValueCache } from './large-value-cache.ts'

/** Returns the hex form of a key hash, which is its key in a hashed namespace. It sorts like the bytes. */
export function keyOfHash(keyHash: Uint8Array): string {
  return Buffer.from(keyHash.buffer, keyHash.byteOffset, keyHash.byteLength).toString('hex')
}

/**
 * Whether a namespace in a read-write set can name a chaincode's public state. Any other reads as empty: validation must
 * not depend on which private values a peer has.
 */
export function isPublicNamespace(namespace: string): boolean {
  return !namespace.includes('\u0000') && !isLocalNamespace(namespace)
}

/** The number of keys read in one call. Their values are in memory at the same time. */
const READ_BATCH_KEYS = 128
const NONE: ReadonlySet<string> = new Set()

type RetainedKey = readonly [namespace: Namespace, key: string]
const NO_KEYS: readonly RetainedKey[] = []

/**
 * The committed state that the transactions of a block touch, loaded in batches instead of key by key. Every key that
 * validation looks up appears in a read-write set, so lookups are synchronous.
 */
export class BlockState {
  private readonly reader: StateReader
  private readonly known = new Map<Namespace, Map<string, KeyInfo | undefined>>()
  /**
   * The committed values that may be retained: those of keys whose metadata is written, or that one transaction writes
   * twice.
   */
  private readonly values = new Map<Namespace, Map<string, Uint8Array | undefined>>()

  private readonly retainedByRwSet = new Map<TxRwSet, readonly RetainedKey[]>()

  private readonly large: LargeValueCache | undefined
  private metadataLeft: number

  /**
   * @param large the cache that earlier blocks filled; without it every key is read from the state
   * @param metadataBudget the bytes of large metadata that may be loaded; keys whose metadata no longer fits are marked
   * `isMetadataSkipped`
   */
  constructor(reader: StateReader, large?: LargeValueCache, metadataBudget = Number.POSITIVE_INFINITY) {
    this.reader = reader
    this.large = large
    this.metadataLeft = metadataBudget
  }

  /** Loads the metadata of all keys that the transactions write, which holds their key-level policies. */
  loadWritten(rwsets: Iterable<TxRwSet>): Promise<void> {
    const pending = new PendingKeys(this.known)
    for (const { namespace, kv, collections } of publicNamespaces(rwsets)) {
      // Allocate nothing for a namespace without keys, because one transaction can name thousands of them.
      for (const { key } of kv.writes) pending.in(namespace).add(key)
      for (const { key } of kv.metadataWrites) pending.in(namespace).add(key)
      for (const { name, hashed } of collections) {
        if (hashed.hashedWrites.length + hashed.metadataWrites.length === 0) continue
        const hashes = pending.in(hashedNamespace(namespace, name))
        for (const { keyHash } of hashed.hashedWrites) hashes.add(keyOfHash(keyHash))
        for (const { keyHash } of hashed.metadataWrites) hashes.add(keyOfHash(keyHash))
      }
    }
    return this.loadKeyInfo(pending)
  }

  /** Loads the versions of the keys that endorsed transactions read. */
  loadRead(rwsets: Iterable<TxRwSet>): Promise<void> {
    const pending = new PendingKeys(this.known)
    for (const { namespace, kv, collections } of publicNamespaces(rwsets)) {
      const keys = pending.in(namespace)
      for (let i = 0; i < kv.reads.length; i++) keys.add(kv.reads[i]!.key)
      for (const { itrExhausted, endKey } of kv.rangeQueriesInfo) if (!itrExhausted) keys.add(endKey)
      for (const { name, hashed } of collections) {
        if (hashed.hashedReads.length === 0) continue
        const hashes = pending.in(hashedNamespace(namespace, name))
        for (const { keyHash } of hashed.hashedReads) hashes.add(keyOfHash(keyHash))
      }
    }
    return this.loadKeyInfo(pending)
  }

  /** Loads the values that endorsed transactions may retain. */
  loadRetained(rwsets: Iterable<TxRwSet>): Promise<void> {
    const pending = new PendingKeys(this.values)
    for (const rwset of rwsets) for (const [namespace, key] of this.retainedKeys(rwset)) pending.in(namespace).add(key)
    return this.load(pending, ({ value }) => value)
  }

  /** Returns the size of the values that `loadRetained` would load for a transaction. Call `loadWritten` first. */
  retainedBytes(rwset: TxRwSet): number {
    let length = 0
    for (const [namespace, key] of this.retainedKeys(rwset)) length += this.get(namespace, key)?.length ?? 0
    return length
  }

  private retainedKeys(rwset: TxRwSet): readonly RetainedKey[] {
    if (rwset.namespaces.every(isSimple)) return NO_KEYS
    let keys = this.retainedByRwSet.get(rwset)
    if (keys === undefined) {
      keys = [...retainedKeys(rwset)]
      this.retainedByRwSet.set(rwset, keys)
    }
    return keys
  }

  get(namespace: Namespace, key: string): KeyInfo | undefined {
    return this.known.get(namespace)?.get(key)
  }

  /** Returns a value that `loadRetained` loaded. */
  retainedValue(namespace: Namespace, key: string): Uint8Array | undefined {
    return this.values.get(namespace)?.get(key)
  }

  /** The underlying committed state, for range queries. */
  get committed(): StateReader {
    return this.reader
  }

  private loadKeyInfo(pending: PendingKeys<KeyInfo>): Promise<void> {
    const { large } = this
    for (const { namespace, keys, entries } of pending.namespaces()) large?.resolve(namespace, keys, entries)
    return this.load(pending, (found, namespace, key) => {
      if (!this.chargeMetadata(found.metadata))
        return { version: found.version, metadata: undefined, length: found.value.length, isMetadataSkipped: true }
      const known = keyInfoOf(found)
      // Hashes of private data are not cached: they expire, and expiry does not appear in a block's updates.
      if (isPublicNamespace(namespace)) large?.add(namespace, key, found, known)
      return known
    })
  }

  /**
   * Charges metadata to the budget. Every peer gets the same result, because keys arrive in block order and keys with
   * large metadata are never cached from an earlier block.
   */
  private chargeMetadata(metadata: Uint8Array | undefined): boolean {
    if (metadata === undefined || metadata.length <= SMALL_METADATA_BYTES) return true
    if (metadata.length > this.metadataLeft) return false
    this.metadataLeft -= metadata.length
    return true
  }

  private async load<T>(
    pending: PendingKeys<T>,
    select: (found: VersionedValue, namespace: Namespace, key: string) => T,
  ): Promise<void> {
    for (const { namespace, keys, entries } of pending.namespaces()) {
      for (let from = 0; from < keys.length; ) {
        const batch = keys.slice(from, from + READ_BATCH_KEYS)
        const values = await this.reader.getMany(namespace, batch, STATE_PAGE_BYTES)
        for (let i = 0; i < values.length; i++) {
          const value = values[i]
          if (value !== undefined) entries.set(batch[i]!, select(value, namespace, batch[i]!))
        }
        from += values.length
      }
    }
  }
}

function keyInfoOf({ value, version, metadata }: VersionedValue): KeyInfo {
  // Copy the metadata, because the store may return it in the same buffer as the value.
  return { version, metadata: metadata && new Uint8Array(metadata), length: value.length }
}

function publicNamespaces(rwsets: Iterable<TxRwSet>): readonly NsRwSet[] {
  const found: NsRwSet[] = []
  for (const { namespaces } of rwsets) for (const each of namespaces) if (isPublicNamespace(each.namespace)) found.push(each)
  return found
}

/** Whether a read-write set writes only public values, and no key twice. Most transactions do. */
export function isSimple({ kv, collections }: NsRwSet): boolean {
  return kv.metadataWrites.length === 0 && collections.length === 0 && hasFewDistinctKeys(kv.writes)
}

/** Yields the keys whose committed values a transaction may retain. */
function* retainedKeys(rwset: TxRwSet): Iterable<RetainedKey> {
  for (const { namespace, kv, collections } of publicNamespaces([rwset])) {
    if (kv.metadataWrites.length > 0) {
      // A transaction that also writes the value retains nothing, unless it writes the key more than once.
      const written = new Set(kv.writes.filter(({ isDelete, value }) => !isDelete && value.length > 0).map(({ key }) => key))
      const again = duplicates(kv.metadataWrites.map(({ key }) => key))
      for (const { key } of kv.metadataWrites) if (!written.has(key) || again.has(key)) yield [namespace, key]
    }
    if (!hasFewDistinctKeys(kv.writes)) for (const key of duplicates(kv.writes.map((write) => write.key))) yield [namespace, key]
    const twice = collections.length > 1 ? duplicates(collections.map(({ name }) => name)) : NONE
    for (const { name, hashed } of collections) {
      const inCollection = hashedNamespace(namespace, name)
      for (const { keyHash } of hashed.metadataWrites) yield [inCollection, keyOfHash(keyHash)]
      const keys = hashed.hashedWrites.map(({ keyHash }) => keyOfHash(keyHash))
      // If a collection occurs twice, treat all its keys as retained; their values are only hashes.
      for (const key of twice.has(name) ? keys : duplicates(keys)) yield [inCollection, key]
    }
  }
}

/** Whether there are at most eight writes, each to a different key. */
function hasFewDistinctKeys(writes: readonly KVWrite[]): boolean {
  if (writes.length > 8) return false
  for (let i = 1; i < writes.length; i++) {
    for (let j = 0; j < i; j++) if (writes[i]!.key === writes[j]!.key) return false
  }
  return true
}

/** Returns the keys that occur more than once. */
function duplicates(keys: readonly string[]): ReadonlySet<string> {
  const seen = new Set<string>()
  const again = new Set<string>()
  for (const key of keys) {
    if (seen.has(key)) again.add(key)
    else seen.add(key)
  }
  return again
}

/** The keys of one namespace that are not loaded yet. */
class NamespaceKeys<T> {
  readonly namespace: Namespace
  readonly entries: Map<string, T | undefined>
  readonly keys: string[] = []

  constructor(namespace: Namespace, entries: Map<string, T | undefined>) {
    this.namespace = namespace
    this.entries = entries
  }

  add(key: string): void {
    if (this.entries.has(key)) return
    this.entries.set(key, undefined)
    this.keys.push(key)
  }
}

class PendingKeys<T> {
  private readonly loaded: Map<Namespace, Map<string, T | undefined>>
  private readonly pending = new Map<Namespace, NamespaceKeys<T>>()

  constructor(loaded: Map<Namespace, Map<string, T | undefined>>) {
    this.loaded = loaded
  }

  in(namespace: Namespace): NamespaceKeys<T> {
    let keys = this.pending.get(namespace)
    if (keys === undefined) {
      let entries = this.loaded.get(namespace)
      if (entries === undefined) {
        entries = new Map()
        this.loaded.set(namespace, entries)
      }
      keys = new NamespaceKeys(namespace, entries)
      this.pending.set(namespace, keys)
    }
    return keys
  }

  namespaces(): Iterable<NamespaceKeys<T>> {
    return this.pending.values()
  }
}
