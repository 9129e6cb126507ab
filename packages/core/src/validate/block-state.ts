import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import { SMALL_METADATA_BYTES } from '@heddle/api/internal/model/protocol-limits'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { NsRwSet, TxRwSet } from '@heddle/api/ledger'
import { isLocalNamespace } from '@heddle/api/ledger'
import { type Namespace, STATE_PAGE_BYTES, type StateReader, type VersionedValue } from '@heddle/api/state-db'
import type { KeyInfo, LargeValueCache } from './large-value-cache.ts'
import { hasFewDistinctKeys, repeatedKeys, repeatedWrites } from './repeated-keys.ts'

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
const LOAD_STEPS = 2
const LOADED_BYTES_PER_STEP = 512
const NONE: ReadonlySet<string> = new Set()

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

  private readonly jumps = new Map<Namespace, Map<string, string>>()
  /** The slices of all work on this state. */
  readonly slices = new WorkSlices()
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
  async loadWritten(rwsets: Iterable<TxRwSet>): Promise<void> {
    const pending = new PendingKeys(this.known)
    await this.slices.run(addWritten(rwsets, pending))
    return this.loadKeyInfo(pending)
  }

  /** Loads the versions of the keys that endorsed transactions read. */
  async loadRead(rwsets: Iterable<TxRwSet>): Promise<void> {
    const pending = new PendingKeys(this.known)
    await this.slices.run(addRead(rwsets, pending))
    return this.loadKeyInfo(pending)
  }

  /** Loads the values that endorsed transactions may retain. */
  async loadRetained(rwsets: Iterable<TxRwSet>): Promise<void> {
    const pending = new PendingKeys(this.values)
    await this.slices.run(visitRetained(rwsets, (namespace, key) => pending.in(namespace).add(key)))
    return this.load(pending, ({ value }) => value)
  }

  /** Returns the size of the values that `loadRetained` would load for a transaction. Call `loadWritten` first. */
  *retainedBytes(rwset: TxRwSet): Steps<number> {
    let length = 0
    yield* visitRetained([rwset], (namespace, key) => {
      length += this.get(namespace, key)?.length ?? 0
    })
    return length
  }

  get(namespace: Namespace, key: string): KeyInfo | undefined {
    return this.known.get(namespace)?.get(key)
  }

  /** Returns a value that `loadRetained` loaded. */
  retainedValue(namespace: Namespace, key: string): Uint8Array | undefined {
    return this.values.get(namespace)?.get(key)
  }

  /** Returns what the range queries of the block have learned about a namespace; see `CommittedRange`. */
  jumpsIn(namespace: Namespace): Map<string, string> {
    const jumps = this.jumps.get(namespace) ?? new Map<string, string>()
    this.jumps.set(namespace, jumps)
    return jumps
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
        let bytes = 0
        for (let i = 0; i < values.length; i++) {
          const value = values[i]
          if (value === undefined) continue
          entries.set(batch[i]!, select(value, namespace, batch[i]!))
          bytes += value.value.length + (value.metadata?.length ?? 0)
        }
        from += values.length
        await this.slices.spend(LOAD_STEPS * values.length + bytes / LOADED_BYTES_PER_STEP)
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

function* addWritten(rwsets: Iterable<TxRwSet>, pending: PendingKeys<KeyInfo>): Steps {
  for (const { namespace, kv, collections } of publicNamespaces(rwsets)) {
    // Allocate nothing for a namespace without keys, because one transaction can name thousands of them.
    for (const writes of [kv.writes, kv.metadataWrites]) for (const { key } of writes) yield pending.in(namespace).add(key)
    for (const { name, hashed } of collections) {
      if (hashed.hashedWrites.length + hashed.metadataWrites.length === 0) continue
      const hashes = pending.in(hashedNamespace(namespace, name))
      for (const writes of [hashed.hashedWrites, hashed.metadataWrites])
        for (const { keyHash } of writes) yield hashes.add(keyOfHash(keyHash))
    }
  }
}

function* addRead(rwsets: Iterable<TxRwSet>, pending: PendingKeys<KeyInfo>): Steps {
  for (const { namespace, kv, collections } of publicNamespaces(rwsets)) {
    const keys = pending.in(namespace)
    for (const { key } of kv.reads) yield keys.add(key)
    for (const { itrExhausted, endKey } of kv.rangeQueriesInfo) yield itrExhausted ? 1 : keys.add(endKey)
    for (const { name, hashed } of collections) {
      if (hashed.hashedReads.length === 0) continue
      const hashes = pending.in(hashedNamespace(namespace, name))
      for (const { keyHash } of hashed.hashedReads) yield hashes.add(keyOfHash(keyHash))
    }
  }
}

type Visit = (namespace: Namespace, key: string) => unknown

function* visitAll<T>(visit: Visit, namespace: Namespace, items: Iterable<T>, keyOf: (item: T) => string | undefined): Steps {
  for (const item of items) {
    const key = keyOf(item)
    if (key !== undefined) visit(namespace, key)
    yield 1
  }
}

/** Visits the keys whose committed values the transactions may retain. */
function* visitRetained(rwsets: Iterable<TxRwSet>, visit: Visit): Steps {
  for (const nsRwSet of publicNamespaces(rwsets)) {
    if (isSimple(nsRwSet)) continue
    const { namespace, kv, collections } = nsRwSet
    if (kv.metadataWrites.length > 0) {
      // A transaction that also writes the value retains nothing, unless it writes the key more than once.
      const written = new Set<string>()
      for (const { key, isDelete, value } of kv.writes) {
        if (!isDelete && value.length > 0) written.add(key)
        yield 1
      }
      const again = yield* repeatedKeys(kv.metadataWrites, publicKey)
      yield* visitAll(visit, namespace, kv.metadataWrites, ({ key }) => (!written.has(key) || again.has(key) ? key : undefined))
    }
    yield* visitAll(visit, namespace, yield* repeatedWrites(kv), String)
    const twice = collections.length > 1 ? yield* repeatedKeys(collections, ({ name }) => name) : NONE
    for (const { name, hashed } of collections) {
      const inCollection = hashedNamespace(namespace, name)
      yield* visitAll(visit, inCollection, hashed.metadataWrites, hashedKey)
      // If a collection occurs twice, treat all its keys as retained; their values are only hashes.
      if (twice.has(name)) yield* visitAll(visit, inCollection, hashed.hashedWrites, hashedKey)
      else yield* visitAll(visit, inCollection, yield* repeatedKeys(hashed.hashedWrites, hashedKey), String)
    }
  }
}

const publicKey = ({ key }: { readonly key: string }): string => key
const hashedKey = ({ keyHash }: { readonly keyHash: Uint8Array }): string => keyOfHash(keyHash)

/** The keys of one namespace that are not loaded yet. */
class NamespaceKeys<T> {
  readonly namespace: Namespace
  readonly entries: Map<string, T | undefined>
  readonly keys: string[] = []

  constructor(namespace: Namespace, entries: Map<string, T | undefined>) {
    this.namespace = namespace
    this.entries = entries
  }

  /** Returns the work, in steps. */
  add(key: string): number {
    if (this.entries.has(key)) return 1
    this.entries.set(key, undefined)
    this.keys.push(key)
    return 2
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
