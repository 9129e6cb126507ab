import { type BuiltInErrors, ContractError } from '../errors.ts'
import { collect, compositeRange, type Entry } from '../invocation/stub.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { canonicalJson, parseJson } from '../values/json.ts'
import type { Awaitable } from '../values/schema.ts'
import { sha256 } from '../values/sha256.ts'
import type { Fields } from '../values/versions.ts'
import { IndexCatalog, type LiveIndex } from './index-catalog.ts'
import { AFTER, encodeValue, type KeyRange, rangeWithin } from './index-keys.ts'
import { normalized, normalizedBound, splitKey } from './keys.ts'
import { checkPageSize, type Records } from './records.ts'
import type { IndexDefinition } from './table.ts'

interface IndexEntry {
  readonly key: string
  readonly isUnique: boolean
}

/** Heddle's peers refuse a key of more than 64 KiB. An entry has two characters for each byte of its values and of its record's key. */
const MAX_ENTRY_CHARS = 64_000

const REBUILD = 'records have changed behind the index; append an upgrade to the table, and call fillIndexes() of a client'

/**
 * Maintains and queries the indexes of a public table in one transaction.
 *
 * An entry is an ordinary key, made of the indexed values and the record's key, and its value is the record's key. The entry of a unique index
 * is made of the values alone, so two transactions that claim the same values conflict. Entries are simple keys, because fabric-shim has
 * ranges only over those.
 */
export class TableIndexes {
  private readonly transaction: Transaction
  private readonly records: Records
  private readonly catalog: IndexCatalog
  /** The key policies that this transaction has set, by record. */
  private readonly policies = new Map<string, Uint8Array>()
  /** What all entries of the record that was indexed last have in common. */
  private lastRecord: { readonly key: string; readonly json: string; storedPolicy?: Uint8Array } | undefined

  constructor(transaction: Transaction, records: Records) {
    this.transaction = transaction
    this.records = records
    this.catalog = new IndexCatalog(transaction, records.table, records.definition)
  }

  /** Moves the entries of a record that is about to be replaced, or deleted if `record` is undefined. */
  async update(key: string, record: Fields | undefined): Promise<void> {
    const indexes = await this.catalog.update()
    const stored = await this.storedEntries(indexes, key)
    for (const [i, index] of indexes.entries()) {
      const [before, after] = [stored?.[i], record && this.entryOf(index, key, record)]
      // Until a unique index is complete, a record may have the values of another.
      const holder = before && (await this.recordAt(before.key))
      // Filling adds the entries that are missing. In a complete index, a write restores them.
      if (before?.key === after?.key && (holder === key || !index.isComplete)) continue
      if (holder === key) await this.transaction.store(before!.key, '')
      if (after === undefined) continue
      // New values cannot be checked against the records without entries. Only a record that blocks the filling may change.
      const isBlocking = stored === undefined || stored.includes(undefined) || (holder !== undefined && holder !== key)
      if (after.isUnique && !index.isComplete && !isBlocking) throw this.notReady(index.name)
      await this.add(index, key, after)
    }
  }

  /** Gives the entries of a record its new key policy. */
  async setPolicy(key: string, policy: Uint8Array): Promise<void> {
    this.policies.set(key, policy)
    for (const entry of (await this.storedEntries(await this.catalog.update(), key)) ?? [])
      if (entry !== undefined && (await this.recordAt(entry.key)) === key)
        await this.transaction.stub.setStateValidationParameter(entry.key, policy)
  }

  /** Returns the methods of `Index`. */
  open(name: string): object {
    const { transaction } = this
    const page = (where: Fields = {}, size = Number.POSITIVE_INFINITY, from?: string) => {
      if (size !== Number.POSITIVE_INFINITY) checkPageSize(size)
      const range = this.rangeOf(name, where)
      return transaction.read(() => this.query(name, range, size, from))
    }
    // No method is async, so that `guard` sees the error of a bad argument.
    return {
      page: (where: Fields, { size, from }: { size: number; from?: string }) => page(where, size ?? 0, from),
      list: (where?: Fields, { limit }: { limit?: number } = {}) => page(where, limit).then(({ values }) => values),
      first: (where?: Fields) => page(where, 1).then(({ values }) => values[0]),
    }
  }

  /** Adds the entries of up to `size` older records to the incomplete indexes, and returns their number. Undefined if all are complete. */
  async fill(size: number): Promise<number | undefined> {
    const { transaction, records, catalog } = this
    const indexes = (await catalog.update()).filter(({ isComplete }) => !isComplete)
    if (indexes.length === 0) return undefined
    // The cursor has a key of its own, because all writes would conflict with each step if it were in the catalog.
    const cursorKey = `heddle/cursor/${records.table}`
    const prefixes = indexes.map(({ prefix }) => prefix).join()
    const cursor = parseJson(await transaction.load(cursorKey)) as { prefixes: string; next: string[] } | undefined
    const start = records.join(cursor?.prefixes === prefixes ? cursor.next : [])
    const rows = await collect(compositeRange(transaction.stub, start, `${records.join([])}\u{10ffff}`), size + 1)
    let count = 0
    for (; count < Math.min(size, rows.length); count++) {
      const [key, json] = rows[count]!
      try {
        const record = (await records.decode(key, json, false)) as Fields
        for (const index of indexes) {
          const entry = await this.unless('InvalidKey', () => this.entryOf(index, key, record))
          if (entry === undefined)
            throw records.invalidRecord(key, false, [{ path: [], message: `has a value that index ${index.name} cannot hold` }])
          if ((await this.recordAt(entry.key)) !== key) await this.add(index, key, entry)
        }
      } catch (error) {
        // The records before a bad one are committed first, so that the next step fails only for that one.
        if (count === 0 || !transaction.refusals.delete(error)) throw error
        break
      }
    }
    const next = rows[count]
    await transaction.store(cursorKey, next ? canonicalJson({ prefixes, next: splitKey(next[0]) }) : '')
    if (next === undefined) await catalog.markComplete()
    return count
  }

  /** Removes up to `size` entries of a dropped index, and returns their number. Undefined if there is no such index. */
  async removeDropped(size: number): Promise<number | undefined> {
    const { catalog } = this
    const prefix = await catalog.nextDropped()
    if (prefix === undefined) return undefined
    const entries = await this.entries({ start: prefix, end: prefix + AFTER }, size)
    for (const [key] of entries) await this.transaction.store(key, '')
    if (entries.length < size) await catalog.forgetNextDropped()
    return entries.length
  }

  /** @param range relative to the index's prefix */
  private async query(name: string, range: KeyRange, size: number, from: string | undefined) {
    const { records, transaction } = this
    const index = await this.catalog.find(name)
    if (index === undefined && (await this.catalog.isTableEmpty())) return { values: [] }
    if (index?.isComplete !== true) throw this.notReady(name)
    const { prefix } = index
    // A token is the position of the next entry, after a fingerprint of its query.
    const fingerprint = `${sha256(`${prefix} ${range.start} ${range.end}`).slice(0, 16)}:`
    let start = from === undefined ? range.start : String(from).slice(fingerprint.length)
    const isOwnToken =
      String(from).startsWith(fingerprint) && /^[0-9a-fz./~]+$/.test(start) && start >= range.start && start < range.end
    if (from !== undefined && !isOwnToken) throw transaction.error('InvalidPageToken', { table: records.table })
    const values: unknown[] = []
    for (;;) {
      const wanted = size - values.length
      const entries = await this.entries({ start: prefix + start, end: prefix + range.end }, wanted + 1)
      const [next] = entries.splice(wanted)
      const keys = entries.map(([, json]) => this.recordKeyIn(json))
      for (const [i, json] of (await Promise.all(keys.map((key) => transaction.load(key)))).entries()) {
        const record = (await records.decode(keys[i]!, json, transaction.hasSecrets)) as Fields | undefined
        if (record === undefined) continue
        const { key } = this.entryOf(index, keys[i]!, record)
        if (key === entries[i]![0]) values.push(record)
        // A record that was replaced while it was invalid has a stale entry beside its right one. Without that, the index misses records.
        else if ((await this.recordAt(key)) !== keys[i]) throw this.notReady(name, REBUILD)
      }
      if (next === undefined) return { values }
      start = next[0].slice(prefix.length)
      if (values.length === size) return { values, next: fingerprint + start }
    }
  }

  /** Values must be given for the first fields of the index, and the last of them may be a range. Anything else would have to scan. */
  private rangeOf(name: string, where: Fields): KeyRange {
    const { definition } = this.records
    const index = definition.indexes![name]!
    const given = Object.keys(where)
    const fields = index.fields.slice(0, given.length)
    const unserved = given.find((field) => !fields.includes(field))
    if (unserved !== undefined)
      throw new TypeError(`index ${name} cannot select by ${unserved} here; give its fields in order: ${index.fields.join(', ')}`)
    let prefix = ''
    for (const field of fields) {
      const value = where[field]
      // A field that is present but undefined is an error. Ignoring it would list the records of everyone.
      if (value === undefined) throw this.records.invalidKey(field)
      if (typeof value !== 'object' || value === null || field !== fields.at(-1)) {
        prefix += this.encode(index, field, normalized(definition, field, value))
        continue
      }
      const bounds = Object.entries(value).map(([operator, bound]) => [operator, normalizedBound(definition, field, bound)])
      const range = rangeWithin(prefix, Object.fromEntries(bounds), index.order?.[field] === 'desc')
      if (range === undefined) throw this.records.invalidKey(field)
      return range
    }
    return { start: prefix, end: prefix + AFTER }
  }

  private async add(index: LiveIndex, key: string, entry: IndexEntry): Promise<void> {
    const { transaction, records } = this
    const holder = entry.isUnique ? await this.recordAt(entry.key) : undefined
    if (holder !== undefined && holder !== key) {
      const held = await this.storedEntries([index], holder)
      // A record that fails its schema keeps its values, because another version of the contract may accept it again.
      if (held === undefined || held[0]?.key === entry.key) {
        // During a filling, either record may be the wrong one. At other times, the key of another's record is none of the caller's business.
        const other = index.isComplete ? {} : { otherKey: records.describe(holder, transaction.hasSecrets).key }
        throw transaction.error('NotUnique', { ...records.describe(key, transaction.hasSecrets), index: index.name, ...other })
      }
    }
    // The entry may take the place of another record's, whose key policy would otherwise stay on the key.
    const mayHavePolicy =
      holder !== undefined || transaction.written().has(entry.key) || (entry.isUnique && transaction.peer?.hasEarlierWrites)
    if (this.lastRecord?.key !== key) this.lastRecord = { key, json: canonicalJson({ heddleRecord: splitKey(key) }) }
    const shared = this.lastRecord
    await transaction.store(entry.key, shared.json)
    if (!this.policies.has(key))
      shared.storedPolicy ??= (await transaction.stub.getStateValidationParameter(key)) ?? Buffer.alloc(0)
    const policy = this.policies.get(key) ?? shared.storedPolicy!
    if (policy.length > 0 || mayHavePolicy) await transaction.stub.setStateValidationParameter(entry.key, policy)
  }

  /** As in SQL, records that lack a value never violate a unique index. */
  private entryOf(index: LiveIndex, key: string, record: Fields): IndexEntry {
    const values = index.prefix + index.fields.map((field) => this.encode(index, field, record[field])).join('')
    const isUnique = index.unique === true && index.fields.every((field) => (record[field] ?? null) !== null)
    const parts = isUnique ? [] : splitKey(key).map((part) => encodeValue(part, false))
    const entry = `${values}/${parts.join('')}`
    if (entry.length > MAX_ENTRY_CHARS) throw this.records.invalidKey(index.fields.join(', '))
    return { key: entry, isUnique }
  }

  private encode({ order }: IndexDefinition, field: string, value: unknown): string {
    const encoded = encodeValue(value, order?.[field] === 'desc')
    if (encoded === undefined) throw this.records.invalidKey(field)
    return encoded
  }

  /**
   * Returns the entries that a stored record should have, in the order of the indexes. An index that cannot hold its values has none.
   * Returns an empty list if the record is absent, and undefined if it fails its schema. Neither is an error, so that a contract can repair it.
   */
  private async storedEntries(indexes: readonly LiveIndex[], key: string): Promise<(IndexEntry | undefined)[] | undefined> {
    if (indexes.length === 0) return []
    const { transaction } = this
    const json = await transaction.load(key)
    if (json === '') return []
    const record = await this.unless('InvalidRecord', () => this.records.decode(key, json, transaction.hasSecrets))
    if (record === undefined) return undefined
    return Promise.all(indexes.map((index) => this.unless('InvalidKey', () => this.entryOf(index, key, record as Fields))))
  }

  /** Returns undefined in place of one built-in error. */
  private async unless<T>(name: keyof BuiltInErrors, operation: () => Awaitable<T>): Promise<T | undefined> {
    try {
      return await operation()
    } catch (error) {
      if (!(error instanceof ContractError) || error.reason.name !== name) throw error
      this.transaction.refusals.delete(error)
      return undefined
    }
  }

  /** Returns the key of the record to which an entry points, if the entry exists. */
  private async recordAt(entry: string): Promise<string | undefined> {
    const json = await this.transaction.load(entry)
    return json === '' ? undefined : this.recordKeyIn(json)
  }

  private recordKeyIn(json: string): string {
    return this.records.join((parseJson(json) as { heddleRecord: string[] }).heddleRecord)
  }

  private async entries({ start, end }: KeyRange, limit: number): Promise<Entry[]> {
    if (start >= end) return []
    return this.transaction.scan(this.transaction.stub.getStateByRange(start, end), (key) => key >= start && key < end, { limit })
  }

  private notReady(index: string, advice = 'call fillIndexes() of a client'): ContractError {
    return this.transaction.error('IndexNotReady', { table: this.records.table, index, advice })
  }
}
