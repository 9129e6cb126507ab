import type { StateDB } from '@heddle/api'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { Steps } from '@heddle/api/internal/model/steps'
import {
  type ErasedValues,
  type Height,
  type IndexDefinition,
  isAbove,
  type KeyedValue,
  StateError,
  type StateIterator,
  type StateQueryIterator,
  type StateSnapshot,
  type StateWrite,
  type VersionedValue,
} from '@heddle/api/state-db'
import { BoundedMap, Mutex } from '@heddle/api/utilities'
import { nameEnd, nameKey, splitName } from '../../level/keys.ts'
import type { LevelBatch } from '../../level/level-batch.ts'
import { LevelFailure } from '../../level/level-failure.ts'
import { LevelStore } from '../../level/level-store.ts'
import type { StateEntry } from '../remote/remote-state-db.ts'
import { findInIndexes, type IndexedSource } from '../rich-query/find-in-indexes.ts'
import { openJsonQuery } from '../rich-query/open-json-query.ts'
import type { QuerySource } from '../rich-query/query-source.ts'
import { levelStateError } from './level-error.ts'
import { LevelIndexes } from './level-indexes.ts'
import { SharedSnapshot, SharedSnapshots } from './shared-snapshot.ts'
import { ValueCache } from './value-cache.ts'
import { decodeSavePoint, decodeValue, encodeSavePoint, encodeValue, SAVE_POINT_KEY } from './value-codec.ts'

/** A larger commit empties the cache instead of updating it. */
const MAX_CACHED_WRITES = 20_000
/** The work of adding one key to a batch, in steps. */
const PUT_STEPS = 3
const PUT_BYTES_PER_STEP = 512

/** The options of the built-in plugin `level`. */
export interface LevelStateOptions {
  /** The size of the cache of decoded current values. Default 32 MiB, the working set of most networks. */
  readonly cacheBytes?: number
  /** The size of LevelDB's cache of uncompressed blocks. Default 16 MiB. */
  readonly blockCacheBytes?: number
  /**
   * The size of LevelDB's write buffer; two are in memory. Default 16 MiB. All databases of a process share one
   * compaction thread, and commits stall if a buffer fills before that thread gets to it. A bulk load of a million keys
   * stalled 16 times with 4 MiB, for up to 17 seconds on a busy machine, and once with 16 MiB. A larger buffer only
   * slows down recovery, which replays it.
   */
  readonly writeBufferBytes?: number
  /** Whether table checksums are verified at startup, which takes about two seconds per gigabyte. Default: true. */
  readonly checkTables?: boolean
}

/** From this many keys on, reading in the thread pool costs the main thread less than reading synchronously. */
const MIN_ASYNC_READ_KEYS = 64
/**
 * A read in the thread pool cannot end at a size, so it takes only this many keys if values may be large. ALL_SMALL_KEY is present from the
 * first commit until a value with its metadata exceeds MAX_SMALL_BYTES. A state from release 0.4 lacks it.
 */
const MAX_ASYNC_LARGE_KEYS = 16
const MAX_SMALL_BYTES = 1 << 20
const ALL_SMALL_KEY = 'a'

const sizeOf = (entry?: Pick<StateWrite, 'value' | 'metadata'>): number =>
  (entry?.value?.length ?? 0) + (entry?.metadata?.length ?? 0)

/**
 * World state in LevelDB. Keys: ALL_SMALL_KEY, `p` for the save point, `s` NAMESPACE KEY for values, and those of {@link LevelIndexes}.
 *
 * Reads are synchronous, because getSync is about ten times cheaper than a trip through the thread pool. While a batch
 * is being written, readers see the previous state through a snapshot. They see the entire batch once `commit`
 * resolves.
 */
export class LevelStateDB implements StateDB {
  readonly capabilities = { snapshot: true, richQuery: true, durable: true }
  private readonly path: string
  private readonly options: Required<LevelStateOptions>
  private readonly cache: ValueCache
  private readonly prefixes = new BoundedMap<string, string>(10_000)
  private readonly writes = new Mutex()
  private store: LevelStore | undefined
  private indexes: LevelIndexes | undefined
  private isAllSmall = false
  private saved: Height | undefined
  /** The number of batches committed since the database was opened. */
  private batch = 0
  private readonly snapshots = new SharedSnapshots(
    () => new SharedSnapshot(this.openedStore().snapshot(), this.batch, this.saved),
  )

  constructor(path: string, options: LevelStateOptions = {}) {
    this.path = path
    const sizes = { cacheBytes: 32 << 20, blockCacheBytes: 16 << 20, writeBufferBytes: 16 << 20 }
    this.options = { ...sizes, checkTables: true, ...options }
    this.cache = new ValueCache(this.options.cacheBytes)
  }

  async open(): Promise<void> {
    if (this.store !== undefined) return
    try {
      this.store = await LevelStore.open(this.path, {
        contents: 'a world state',
        format: '2',
        cacheBytes: this.options.blockCacheBytes,
        writeBufferBytes: this.options.writeBufferBytes,
        // A large value shares its block with the small ones before it. Each read of those, and each seek, would decompress all of it.
        compression: false,
        checkTables: this.options.checkTables,
      })
      const savePoint = this.store.get(SAVE_POINT_KEY)
      this.saved = savePoint && decodeSavePoint(savePoint)
      this.isAllSmall = savePoint === undefined || this.store.get(ALL_SMALL_KEY) !== undefined
      this.indexes = new LevelIndexes(this.store, this.writes)
      await this.indexes.open()
    } catch (error) {
      const converted = this.error(error)
      await this.close()
      throw converted
    }
  }

  async close(): Promise<void> {
    const store = this.store
    this.store = undefined
    this.indexes?.close()
    await this.writes.idle()
    this.cache.clear()
    await store?.close()
  }

  get damage(): string | undefined {
    return this.store?.damage?.message
  }

  async *verify(): AsyncIterable<void> {
    yield* this.store?.verify((error) => this.error(error)) ?? []
    try {
      yield* this.indexes?.verify() ?? []
    } catch (error) {
      throw this.error(error)
    }
  }

  savePoint(): Height | undefined {
    return this.saved
  }

  get(namespace: string, key: string): VersionedValue | undefined {
    const cached = this.cache.get(namespace, key)
    if (cached !== undefined) return cached.value
    const value = this.load(namespace, key, this.snapshots.beforeCommit)
    // The cache copies small values into slabs, because a separate buffer per value is expensive for the garbage
    // collector.
    this.cache.store(namespace, key, value, this.batch)
    return value
  }

  getMany(
    namespace: string,
    keys: readonly string[],
    maxBytes = Number.POSITIVE_INFINITY,
  ): readonly (VersionedValue | undefined)[] | Promise<readonly (VersionedValue | undefined)[]> {
    const values = new Array<VersionedValue | undefined>(keys.length)
    let missing: number[] | undefined
    for (let i = 0; i < keys.length; i++) {
      const cached = this.cache.get(namespace, keys[i]!)
      if (cached !== undefined) values[i] = cached.value
      else if (missing === undefined) missing = [i]
      else missing.push(i)
    }
    if (missing === undefined) return values
    if (missing.length < MIN_ASYNC_READ_KEYS) {
      let bytes = 0
      for (const i of missing) {
        if (bytes > maxBytes) return values.slice(0, i)
        values[i] = this.get(namespace, keys[i]!)
        bytes += sizeOf(values[i])
      }
      return values
    }
    if (Number.isFinite(maxBytes) && !this.isAllSmall) values.length = missing.splice(MAX_ASYNC_LARGE_KEYS)[0]!
    const shared = this.snapshots.acquire()
    return this.loadMany(namespace, keys, missing, values, shared).finally(() => this.snapshots.release(shared))
  }

  range(namespace: string, start: string, end: string): StateIterator {
    const shared = this.snapshots.acquire()
    return this.iterate(namespace, start, end, shared, () => this.snapshots.release(shared))
  }

  snapshot(): StateSnapshot {
    const shared = this.snapshots.acquire()
    let released = false
    const check = (): void => {
      if (released) throw new StateError('STATE_SNAPSHOT_RELEASED', 'the snapshot was released')
    }
    const snapshot: StateSnapshot = {
      height: shared.height,
      get: (namespace, key) => {
        check()
        return this.getAt(namespace, key, shared)
      },
      getMany: (namespace, keys) => {
        check()
        return keys.map((key) => this.getAt(namespace, key, shared))
      },
      range: (namespace, start, end) => {
        check()
        shared.hold()
        return this.iterate(namespace, start, end, shared, () => this.snapshots.drop(shared))
      },
      query: (namespace, query, page) => {
        check()
        shared.hold()
        return openJsonQuery(
          this.querySource(namespace, shared, () => this.snapshots.drop(shared)),
          query,
          page,
        )
      },
      allEntries: () => {
        check()
        return this.entriesAt(shared)
      },
      release: () => {
        if (released) return
        released = true
        this.snapshots.release(shared)
      },
    }
    return snapshot
  }

  query(namespace: string, query: string, page?: { readonly size: number; readonly bookmark: string }): StateQueryIterator {
    const shared = this.snapshots.acquire()
    return openJsonQuery(
      this.querySource(namespace, shared, () => this.snapshots.release(shared)),
      query,
      page,
    )
  }

  async setIndexes(namespace: string, definitions: readonly IndexDefinition[]): Promise<void> {
    this.openedStore()
    await this.indexes!.set(namespace, definitions).catch((error: unknown) => Promise.reject(this.error(error)))
    this.snapshots.renew()
  }

  async commit(writes: readonly StateWrite[], savePoint: Height): Promise<void> {
    const store = this.openedStore()
    const last = this.saved
    if (this.snapshots.beforeCommit !== undefined || (last !== undefined && !isAbove(savePoint, last))) {
      const data = { savePoint, last }
      throw new StateError(
        'STATE_DB_NOT_ASCENDING',
        `cannot commit block ${savePoint.blockNumber}: the state is at block ${last?.blockNumber}`,
        data,
      )
    }
    this.snapshots.beginCommit()
    try {
      await this.writes.run(async () => {
        const filling = inSlices(this.fill(store.batch(), writes))
        const batch = filling instanceof Promise ? await filling : filling
        return store.write(batch.put(SAVE_POINT_KEY, encodeSavePoint(savePoint)))
      })
      this.batch++
      this.saved = savePoint
      // The cache must change together with the save point, and updating it for this much would block the event loop.
      const isCached =
        writes.length <= MAX_CACHED_WRITES && writes.reduce((sum, each) => sum + sizeOf(each), 0) <= this.options.cacheBytes
      if (!isCached) this.cache.clear()
      for (let i = 0; isCached && i < writes.length; i++) {
        const { namespace, key, value, metadata, version } = writes[i]!
        this.cache.store(namespace, key, value && { value, metadata, version }, this.batch)
      }
    } catch (error) {
      throw this.error(error)
    } finally {
      this.snapshots.endCommit()
    }
  }

  async erase(namespaces: readonly string[], values?: ErasedValues): Promise<void> {
    const store = this.openedStore()
    const targets = namespaces.flatMap((namespace) => {
      const [prefix, erased] = [this.prefix(namespace), values?.get(namespace)]
      const keys = erased?.map(({ key }) => Buffer.from(prefix + key))
      return [{ within: Buffer.from(prefix), keys }, this.indexes!.rowsToErase(namespace, erased)]
    })
    await store
      .erase(targets, () => this.snapshots.readersEnded())
      .catch((error) => {
        for (const namespace of namespaces) this.indexes!.mayHaveOtherRows(namespace)
        throw this.error(error)
      })
  }

  async *entries(): AsyncIterable<StateEntry> {
    const snapshot = this.snapshot()
    try {
      yield* snapshot.allEntries!()
    } finally {
      await snapshot.release()
    }
  }

  private async *entriesAt(shared: SharedSnapshot): AsyncIterable<StateEntry> {
    const scan = this.openedStore().scan({ gte: 's', lt: 't', snapshot: shared.level, pageBytes: 1 << 20 })
    try {
      for await (const page of scan.pages()) {
        for (const [stored, bytes] of page) {
          const { name, rest } = splitName(stored.slice(1))
          yield { namespace: name, key: rest, ...this.decode(name, rest, bytes) }
        }
      }
    } catch (error) {
      throw this.error(error)
    }
  }

  private *fill(batch: LevelBatch, writes: readonly StateWrite[]): Steps<LevelBatch> {
    if (this.saved === undefined) batch.put(ALL_SMALL_KEY, '1')
    yield* this.indexes!.update(batch, writes, (namespace, key) => this.get(namespace, key))
    for (let i = 0; i < writes.length; i++) {
      const write = writes[i]!
      const key = this.prefix(write.namespace) + write.key
      if (write.value === undefined) batch.del(key)
      else batch.put(key, encodeValue(write.namespace, write.key, write.value, write.metadata, write.version))
      if (sizeOf(write) > MAX_SMALL_BYTES) {
        this.isAllSmall = false
        batch.del(ALL_SMALL_KEY)
      }
      yield PUT_STEPS + sizeOf(write) / PUT_BYTES_PER_STEP
    }
    return batch
  }

  private querySource(namespace: string, shared: SharedSnapshot, close: () => void): QuerySource {
    const indexes = this.indexes!
    const range = (start: string): StateIterator => this.iterate(namespace, start, '', shared, () => {})
    const getMany: IndexedSource['getMany'] = (keys, maxBytes) => {
      const values: (VersionedValue | undefined)[] = []
      for (let bytes = 0; values.length < keys.length && bytes < maxBytes; ) {
        const found = this.load(namespace, keys[values.length]!, shared)
        values.push(found)
        bytes += sizeOf(found)
      }
      return values
    }
    return {
      range,
      find: (query, after) => {
        const scan: IndexedSource['scan'] = (index, rows) => this.read(() => indexes.scan(namespace, index, rows, shared.level))
        const ready = this.read(() => indexes.ready(namespace, shared.level))
        return findInIndexes({ range, getMany, scan, indexes: ready }, query, after)
      },
      close,
    }
  }

  private getAt(namespace: string, key: string, shared: SharedSnapshot): VersionedValue | undefined {
    const cached = this.cache.get(namespace, key)
    if (cached !== undefined && cached.since <= shared.batch) return cached.value
    const value = this.load(namespace, key, shared)
    if (shared.batch === this.batch) this.cache.store(namespace, key, value, shared.batch)
    return value
  }

  private load(namespace: string, key: string, shared: SharedSnapshot | undefined): VersionedValue | undefined {
    const bytes = this.read((store) => store.get(this.prefix(namespace) + key, shared?.level))
    return bytes && this.decode(namespace, key, bytes)
  }

  private async loadMany(
    namespace: string,
    keys: readonly string[],
    missing: readonly number[],
    values: (VersionedValue | undefined)[],
    shared: SharedSnapshot,
  ): Promise<(VersionedValue | undefined)[]> {
    const prefix = this.prefix(namespace)
    let found: (Buffer | undefined)[]
    try {
      found = await this.openedStore().getMany(
        missing.map((i) => prefix + keys[i]!),
        { snapshot: shared.level },
      )
    } catch (error) {
      throw this.error(error)
    }
    for (let j = 0; j < missing.length; j++) {
      const i = missing[j]!
      const bytes = found[j]
      values[i] = bytes && this.decode(namespace, keys[i]!, bytes)
      // If a commit happened meanwhile, the value may be stale and must not be cached.
      if (shared.batch === this.batch) this.cache.store(namespace, keys[i]!, values[i], shared.batch)
    }
    return values
  }

  private iterate(namespace: string, start: string, end: string, shared: SharedSnapshot, done: () => void): StateIterator {
    const prefix = this.prefix(namespace)
    const limit = end === '' ? `s${nameEnd(namespace)}` : prefix + end
    const scan = this.openedStore().scan({ gte: prefix + start, lt: limit, snapshot: shared.level })
    let closed = false
    const close = async (): Promise<void> => {
      if (closed) return
      closed = true
      await scan.close()
      done()
    }
    return {
      next: async (count: number): Promise<readonly KeyedValue[]> => {
        if (closed || count <= 0) return []
        let page: [string, Buffer][]
        try {
          page = await scan.next(count)
        } catch (error) {
          throw this.error(error)
        }
        // An exhausted iterator closes itself.
        if (page.length === 0) await close()
        return page.map(([stored, bytes]) => {
          const key = stored.slice(prefix.length)
          const { value, metadata, version } = this.decode(namespace, key, bytes)
          return { key, value, metadata, version }
        })
      },
      close,
    }
  }

  private prefix(namespace: string): string {
    let prefix = this.prefixes.get(namespace)
    if (prefix === undefined) {
      prefix = `s${nameKey(namespace)}`
      this.prefixes.set(namespace, prefix)
    }
    return prefix
  }

  private openedStore(): LevelStore {
    if (this.store === undefined) throw new StateError('STATE_DB_CLOSED', 'the state database is not open')
    if (this.store.damage !== undefined) throw this.error(this.store.damage)
    return this.store
  }

  private read<T>(read: (store: LevelStore) => T): T {
    try {
      return read(this.openedStore())
    } catch (error) {
      throw this.error(error)
    }
  }

  private decode(namespace: string, key: string, bytes: Buffer): VersionedValue {
    try {
      return decodeValue(namespace, key, bytes)
    } catch (error) {
      throw this.error(error)
    }
  }

  /** One damaged value makes all others doubtful, so the store then answers every read with the error. */
  private error(error: unknown): StateError {
    const converted = levelStateError(this.path, error)
    if (converted.code === 'STATE_DB_CORRUPT' && this.store !== undefined) {
      this.store.fail(new LevelFailure('corrupt', converted.message))
      this.cache.clear()
    }
    return converted
  }
}
