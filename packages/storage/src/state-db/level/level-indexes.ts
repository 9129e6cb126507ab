import { crc32 } from 'node:zlib'
import type { Steps } from '@heddle/api/internal/model/steps'
import { sha256 } from '@heddle/api/model'
import type { IndexDefinition, StateWrite, VersionedValue } from '@heddle/api/state-db'
import { Mutex } from '@heddle/api/utilities'
import type { Snapshot } from 'classic-level'
import type { ErasureTargets } from '../../level/erase-ranges.ts'
import { nameEnd, nameKey, splitName } from '../../level/keys.ts'
import type { LevelBatch } from '../../level/level-batch.ts'
import { LevelFailure } from '../../level/level-failure.ts'
import type { LevelStore } from '../../level/level-store.ts'
import { documentOf } from '../rich-query/document.ts'
import type { IndexScan } from '../rich-query/find-in-indexes.ts'
import type { IndexRange } from '../rich-query/index-plan.ts'
import { OrderedIndex } from '../rich-query/ordered-index.ts'
import { levelStateError } from './level-error.ts'
import { decodeValue, encodeValue } from './value-codec.ts'

/*
 * x NAMESPACE               the catalog of a namespace: its IndexRecords as JSON, encoded like a value
 * i NAMESPACE ID ENTRY KEY  a row: the length of ENTRY (u16), and a CRC-32 of the LevelDB key and that length (u32)
 * i NAMESPACE ID 0xff KEY   a note for an intricate value: a SHA-256 of the value's hash and its ENTRY, and that ENTRY if it has one
 */

interface IndexRecord {
  readonly id: string
  readonly definition: IndexDefinition
  readonly state: 'building' | 'ready' | 'dropping'
  /** While building, the last key that has been indexed. */
  readonly cursor?: string | undefined
}

/** The number of values that are indexed, or of rows that are deleted, while a commit may have to wait. */
const SLICE_ENTRIES = 512
const CATALOG_VERSION = { blockNumber: 0, txNumber: 0 }
const ROW_VALUE_BYTES = 6
/** Greater than the first byte of any entry. */
const AFTER_ENTRIES = Buffer.of(0xff)
/**
 * A value with more JSON elements or bytes is intricate, and has a note from which a commit learns its row. Otherwise a small transaction that
 * deletes such values would make the peer parse all of them.
 */
const MAX_PLAIN_ELEMENTS = 128
const MAX_PLAIN_BYTES = 4096
const HASH_BYTES = 32

/**
 * The secondary indexes of a LevelDB state.
 *
 * A commit updates the rows of its values in its own batch, also while an index is being built. The build adds the
 * existing values in slices between commits. Each slice stores its position in the same batch as its rows, so the build
 * resumes after a crash.
 */
export class LevelIndexes {
  private readonly store: LevelStore
  /** The mutex under which every batch of the store is filled and written. */
  private readonly writes: Mutex
  private readonly changes = new Mutex()
  /** The indexes that commits maintain, by namespace. */
  private readonly maintained = new Map<string, readonly OrderedIndex[]>()
  /** The namespaces whose files have no rows of an index that was dropped. The rows of such an index can no longer be computed. */
  private readonly erased = new Set<string>()
  private isClosed = false

  constructor(store: LevelStore, writes: Mutex) {
    this.store = store
    this.writes = writes
  }

  async open(): Promise<void> {
    for (const key of await this.store.scan({ gte: 'x', lt: 'y' }).keys()) {
      const { name } = splitName(key.slice(1))
      const records = this.catalog(name)
      // Commits cannot maintain an index that was built with another collation.
      const current = records.map((each) => (new OrderedIndex(each.definition).id === each.id ? each : dropping(each)))
      await this.save(name, current, this.store.batch())
    }
  }

  /** Interrupts a build after its current slice. */
  close(): void {
    this.isClosed = true
  }

  /** Returns the indexes that are complete in a snapshot. */
  ready(namespace: string, snapshot?: Snapshot): OrderedIndex[] {
    return this.catalog(namespace, snapshot).flatMap(({ state, definition }) =>
      state === 'ready' ? new OrderedIndex(definition) : [],
    )
  }

  /** Adds the changes of rows to the batch of a commit. `previous` returns the value before the commit. */
  *update(
    batch: LevelBatch,
    writes: readonly StateWrite[],
    previous: (namespace: string, key: string) => VersionedValue | undefined,
  ): Steps {
    if (this.maintained.size === 0) return
    const seen = new Set<string>()
    // Of several writes to one key, the last counts.
    for (const { namespace, key, value } of writes.toReversed()) {
      const indexes = this.maintained.get(namespace)
      if (indexes === undefined || seen.has(nameKey(namespace) + key)) continue
      seen.add(nameKey(namespace) + key)
      const old = previous(namespace, key)?.value
      // Parsing JSON takes about a microsecond for 50 bytes.
      yield 5 * (1 + indexes.length) + ((old?.length ?? 0) + (value?.length ?? 0)) / 50
      if (old !== undefined && value !== undefined && Buffer.compare(old, value) === 0) continue
      const before = old && this.takeEntries(batch, namespace, indexes, key, old)
      const after = value && noteEntries(batch, namespace, indexes, key, value)
      for (const [i, index] of indexes.entries()) {
        const [removed, added] = [before?.[i], after?.[i]]
        if (removed !== undefined && added !== undefined && Buffer.compare(removed, added) === 0) continue
        if (removed !== undefined) batch.del(rowKey(prefixOf(namespace, index.id), removed, key))
        if (added !== undefined) putRow(batch, prefixOf(namespace, index.id), added, key)
      }
    }
  }

  scan(namespace: string, { id }: OrderedIndex, range: IndexRange, snapshot: Snapshot): IndexScan {
    const prefix = prefixOf(namespace, id)
    let gte = Buffer.concat([prefix, range.from])
    let lt: Buffer = Buffer.concat([prefix, range.to])
    if (range.after !== undefined) {
      const last = rowKey(prefix, range.after.entry, range.after.key)
      if (range.descending && last.compare(lt) < 0) lt = last
      if (!range.descending && last.compare(gte) >= 0) gte = Buffer.concat([last, Buffer.of(0)])
    }
    const rows = this.store.scan({ gte, lt, reverse: range.descending, snapshot })
    const keyOf = ([row, value]: [Buffer, Buffer]): { key: string } => {
      if (value.length !== ROW_VALUE_BYTES || !value.equals(rowValue(row, value.readUInt16LE())))
        throw new LevelFailure('corrupt', `an index of ${namespace} does not match its checksums`)
      return { key: row.toString('utf8', prefix.length + value.readUInt16LE()) }
    }
    return {
      next: (count) =>
        rows
          .next(count)
          .then((page) => page.map(keyOf))
          .catch((error: unknown) => Promise.reject(levelStateError(this.store.path, this.store.fail(error)))),
      close: () => rows.close(),
    }
  }

  /** Returns the rows and notes that earlier values had. The caller must erase them, or call `mayHaveOtherRows`. */
  rowsToErase(namespace: string, values: readonly { key: string; value: Uint8Array }[] | undefined): ErasureTargets {
    const within = prefixOf(namespace, '')
    const isKnown = this.erased.has(namespace)
    this.erased.add(namespace)
    if (!isKnown) return { within }
    const indexes = this.maintained.get(namespace) ?? []
    const rowsOf = ({ key, value }: { key: string; value: Uint8Array }): Buffer[] =>
      entriesOf(indexes, key, value).flatMap((entry, i) =>
        [entry ?? [], isIntricate(value) ? AFTER_ENTRIES : []]
          .flat()
          .map((each) => rowKey(prefixOf(namespace, indexes[i]!.id), each, key)),
      )
    return { within, keys: indexes.length === 0 ? values && [] : values?.flatMap(rowsOf) }
  }

  mayHaveOtherRows(namespace: string): void {
    this.erased.delete(namespace)
  }

  /** Checks that each value has its row in every complete index, one slice in each step. Queries notice the other kinds of damage. */
  async *verify(): AsyncIterable<void> {
    for (const namespace of [...this.maintained.keys()])
      for (let cursor: string | undefined, isDone = false; !isDone; )
        yield await this.slice(async () => {
          const indexes = this.ready(namespace)
          const page = await this.valuesAfter(namespace, cursor)
          for (const { key, value } of page)
            for (const [i, entry] of entriesOf(indexes, key, value).entries()) {
              const row = entry && rowKey(prefixOf(namespace, indexes[i]!.id), entry, key)
              if (row && this.store.get(row) === undefined)
                throw new LevelFailure('corrupt', `an index of ${namespace} lacks a row`)
            }
          cursor = page.at(-1)?.key
          isDone = cursor === undefined
        })
  }

  /** See `StateDB.setIndexes`. */
  set(namespace: string, definitions: readonly IndexDefinition[]): Promise<void> {
    // Definitions with the same fields share one index, under the first name.
    const wanted = new Map(definitions.toReversed().map((each) => [new OrderedIndex(each).id, each]))
    const change = (records: readonly IndexRecord[]): Promise<void> =>
      this.slice(() => this.save(namespace, records, this.store.batch()))
    return this.changes.run(async () => {
      if (wanted.size === 0 && !this.isClosed && this.catalog(namespace).length === 0) return
      const marked = this.catalog(namespace).map((each) => (wanted.has(each.id) ? each : dropping(each)))
      await change(marked)
      for (const { id } of marked.filter(({ state }) => state === 'dropping')) {
        await this.deleteRows(prefixOf(namespace, id))
        this.mayHaveOtherRows(namespace)
      }
      const kept = (id: string) => marked.find((each) => each.id === id && each.state !== 'dropping')
      await change([...wanted].reverse().map(([id, definition]) => ({ id, state: 'building', ...kept(id), definition })))
      while (await this.slice(() => this.buildSlice(namespace)));
    })
  }

  /** Returns the entries of a stored value, and deletes its notes. A value from release 0.4 has none, and is parsed. */
  private takeEntries(batch: LevelBatch, namespace: string, indexes: readonly OrderedIndex[], key: string, value: Uint8Array) {
    if (!isIntricate(value)) return entriesOf(indexes, key, value)
    const hash = sha256(value)
    let parsed: (Uint8Array | undefined)[] | undefined
    return indexes.map((index, i) => {
      const at = rowKey(prefixOf(namespace, index.id), AFTER_ENTRIES, key)
      const note = this.store.get(at)
      batch.del(at)
      const entry = note?.subarray(HASH_BYTES)
      if (entry && note!.subarray(0, HASH_BYTES).equals(sha256(hash, entry))) return entry.length > 0 ? entry : undefined
      parsed ??= entriesOf(indexes, key, value)
      return parsed[i]
    })
  }

  private slice<T>(work: () => Promise<T>): Promise<T> {
    return this.writes.run(() => {
      if (this.isClosed) throw new LevelFailure('closed', 'the state database is closed')
      return work()
    })
  }

  /** Indexes the next values for the first unfinished index. Returns false if there is none. */
  private async buildSlice(namespace: string): Promise<boolean> {
    const records = this.catalog(namespace)
    const record = records.find(({ state }) => state === 'building')
    if (record === undefined) return false
    const index = new OrderedIndex(record.definition)
    const rows = prefixOf(namespace, index.id)
    const page = await this.valuesAfter(namespace, record.cursor)
    const batch = this.store.batch()
    for (const { key, value } of page) {
      const [entry] = noteEntries(batch, namespace, [index], key, value)
      if (entry !== undefined) putRow(batch, rows, entry, key)
    }
    const cursor = page.at(-1)?.key
    const next: IndexRecord = { ...record, state: cursor === undefined ? 'ready' : 'building', cursor }
    await this.save(namespace, records.with(records.indexOf(record), next), batch)
    return true
  }

  private async valuesAfter(namespace: string, cursor: string | undefined): Promise<{ key: string; value: Uint8Array }[]> {
    const prefix = `s${nameKey(namespace)}`
    const start = cursor === undefined ? prefix : `${prefix}${cursor}\0`
    const values = this.store.scan({ gte: start, lt: `s${nameEnd(namespace)}`, pageBytes: 1 << 20 })
    const page = await values.next(SLICE_ENTRIES).finally(() => values.close())
    return page.map(([stored, bytes]) => {
      const key = stored.slice(prefix.length)
      return { key, value: decodeValue(namespace, key, bytes).value }
    })
  }

  private async deleteRows(prefix: Buffer): Promise<void> {
    const lt = Buffer.concat([prefix, AFTER_ENTRIES, AFTER_ENTRIES])
    // The last row of a slice is gone when the next slice starts at it.
    for (let last: Buffer | undefined = prefix; last !== undefined; ) {
      const gte: Buffer = last
      last = await this.slice(async () => {
        const rows = await this.store.scan({ gte, lt }).keys(SLICE_ENTRIES)
        const batch = this.store.batch()
        for (const row of rows) batch.del(row)
        await this.store.write(batch)
        return rows.at(-1)
      })
    }
  }

  private catalog(namespace: string, snapshot?: Snapshot): readonly IndexRecord[] {
    const key = `x${nameKey(namespace)}`
    const bytes = this.store.get(key, snapshot)
    return bytes === undefined ? [] : JSON.parse(Buffer.from(decodeValue('', key, bytes).value).toString())
  }

  /** Writes a batch together with a namespace's catalog. */
  private async save(namespace: string, records: readonly IndexRecord[], batch: LevelBatch): Promise<void> {
    const key = `x${nameKey(namespace)}`
    if (records.length === 0) batch.del(key)
    else batch.put(key, encodeValue('', key, Buffer.from(JSON.stringify(records)), undefined, CATALOG_VERSION))
    await this.store.write(batch)
    const indexes = records.flatMap(({ state, definition }) => (state === 'dropping' ? [] : new OrderedIndex(definition)))
    if (indexes.length === 0) this.maintained.delete(namespace)
    else this.maintained.set(namespace, indexes)
  }
}

function entriesOf(indexes: readonly OrderedIndex[], key: string, value: Uint8Array): (Uint8Array | undefined)[] {
  const document = documentOf(key, value)
  return indexes.map((index) => index.entry(document))
}

/** Returns the entries of a new value, and writes its notes. */
function noteEntries(batch: LevelBatch, namespace: string, indexes: readonly OrderedIndex[], key: string, value: Uint8Array) {
  const entries = entriesOf(indexes, key, value)
  if (!isIntricate(value)) return entries
  const hash = sha256(value)
  for (const [i, entry = new Uint8Array(0)] of entries.entries())
    batch.put(rowKey(prefixOf(namespace, indexes[i]!.id), AFTER_ENTRIES, key), Buffer.concat([sha256(hash, entry), entry]))
  return entries
}

/** It counts commas and opening brackets as elements, also those in strings. */
function isIntricate(value: Uint8Array): boolean {
  if (value.length > MAX_PLAIN_BYTES) return true
  let elements = 0
  for (let i = 0; i < value.length; i++) if (value[i] === 0x2c || value[i] === 0x5b || value[i] === 0x7b) elements++
  return elements > MAX_PLAIN_ELEMENTS
}

function dropping(record: IndexRecord): IndexRecord {
  return { ...record, state: 'dropping', cursor: undefined }
}

function prefixOf(namespace: string, id: string): Buffer {
  return Buffer.from(`i${nameKey(namespace)}${id}`)
}

function rowKey(prefix: Buffer, entry: Uint8Array, key: string): Buffer {
  return Buffer.concat([prefix, entry, Buffer.from(key)])
}

function rowValue(row: Buffer, entryLength: number): Buffer {
  const value = Buffer.allocUnsafe(ROW_VALUE_BYTES)
  value.writeUInt16LE(entryLength)
  value.writeUInt32LE(crc32(row, entryLength), 2)
  return value
}

function putRow(batch: LevelBatch, prefix: Buffer, entry: Uint8Array, key: string): void {
  const row = rowKey(prefix, entry, key)
  batch.put(row, rowValue(row, entry.length))
}
