import { builtInError } from '../errors.ts'
import { collect, dateOf, type Entry, type Stub } from '../invocation/stub.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { canonicalJson, textOf } from '../values/json.ts'
import { type Fields, jsonOf, versionOf } from '../values/versions.ts'
import { endorsementPolicy } from './endorsement-policy.ts'
import { storedJson } from './record-json.ts'
import { checkPageSize, Records, sha256 } from './records.ts'
import type { Change, TableDefinition } from './table.ts'
import { TableIndexes } from './table-indexes.ts'

/** The start of the name of an organization's implicit collection, before its MSP ID. */
const IMPLICIT = '_implicit_org_'

/** Implements `Table` for one transaction. */
export class LedgerTable {
  private readonly transaction: Transaction
  private readonly stub: Stub
  private readonly records: Records
  private readonly collection: string | undefined
  /** Undefined for a private table, and in a contract without indexes. */
  private readonly indexes: TableIndexes | undefined

  constructor(transaction: Transaction, name: string, definition: TableDefinition, hasCatalog: boolean) {
    this.transaction = transaction
    this.stub = transaction.stub
    this.records = new Records(transaction, name, definition)
    this.collection = definition.collection
    this.indexes = hasCatalog && this.collection === undefined ? new TableIndexes(transaction, this.records) : undefined
  }

  in(collection: string): LedgerTable {
    this.requireKind('private', 'in')
    if (!collection) throw new TypeError('in() needs the name of a collection')
    const { transaction, records } = this
    return transaction.guard(new LedgerTable(transaction, records.table, { ...records.definition, collection }, false))
  }

  index(name: string): object {
    this.requireKind('public', 'index')
    const { table, definition } = this.records
    if (!Object.hasOwn(definition.indexes ?? {}, name)) throw new TypeError(`table ${table} has no index ${name}`)
    return this.transaction.guard(this.indexes!.open(name))
  }

  get(fields: Fields): Promise<unknown> {
    return this.find(fields, false)
  }

  require(fields: Fields): Promise<unknown> {
    return this.find(fields, true)
  }

  has(fields: Fields): Promise<boolean> {
    const key = this.records.keyOf(fields)
    return this.transaction.read(() => this.exists(key))
  }

  hash(fields: Fields): Promise<string | undefined> {
    const key = this.records.keyOf(fields)
    return this.transaction.read(() => this.loadHash(key))
  }

  matches(value: unknown): Promise<boolean> {
    const { records, transaction } = this
    transaction.hasSecrets ||= this.collection !== undefined
    // The contract may change its object before the operations ahead of this one have ended.
    const encoded = (async () => records.encode(value))()
    encoded.catch(() => {})
    return transaction.read(async () => {
      const { key, json, record } = await encoded
      const hash = await this.loadHash(key)
      if (hash === undefined || hash === sha256(json)) return hash !== undefined
      const stored = await this.olderForm(key, hash, record)
      return (
        stored !== undefined && canonicalJson(await records.decode(key, stored, transaction.hasSecrets)) === jsonOf(record, 1)
      )
    })
  }

  list(prefix: Fields = {}): Promise<unknown[]> {
    const { stub, records, collection, transaction } = this
    const parts = records.prefixOf(prefix)
    this.beforeReadingValues()
    return transaction.read(async () => {
      const query =
        collection === undefined
          ? stub.getStateByPartialCompositeKey(records.table, parts)
          : stub.getPrivateDataByPartialCompositeKey(collection, records.table, parts)
      const start = records.join(parts)
      return await this.decodeAll(await transaction.scan(query, (key) => key.startsWith(start), { collection }))
    })
  }

  page({ prefix = {}, size, from }: { prefix?: Fields; size: number; from?: Fields }): Promise<object> {
    const { records, transaction } = this
    this.requireKind('public', 'page')
    checkPageSize(size)
    const parts = records.prefixOf(prefix)
    // The bookmark of a range is its first key. Fabric does not check that it lies in the range.
    const bookmark = from === undefined ? '' : records.keyOf(from)
    if (from !== undefined && !bookmark.startsWith(records.join(parts)))
      throw transaction.error('InvalidPageToken', { table: records.table })
    return transaction.read(async () => {
      const query = this.stub.getStateByPartialCompositeKeyWithPagination(records.table, parts, size + 1, bookmark)
      const entries = await collect(query)
      if (entries.length <= size) await transaction.checkWhole(entries)
      const values = await this.decodeAll(entries)
      const [next] = values.splice(size) as Fields[]
      return { values, ...(next && { next: Object.fromEntries(records.definition.key.map((field) => [field, next[field]])) }) }
    })
  }

  history(fields: Fields, { acceptPartial = false } = {}): Promise<Change<unknown>[]> {
    const { records, transaction } = this
    this.requireKind('public', 'history')
    const key = records.keyOf(fields)
    return transaction.read(async () => {
      const peer = await transaction.join()
      const incomplete = () => transaction.fail(builtInError('IncompleteHistory', { table: records.table }))
      if (!acceptPartial && peer?.hasWholeHistory === false) throw incomplete()
      transaction.uncheckedRead ??= `the history of table ${records.table}`
      const changes: Change<unknown>[] = []
      for await (const { txId, timestamp, isDelete, value } of this.stub.getHistoryForKey(key))
        changes.push({
          transactionId: txId,
          time: dateOf(timestamp),
          value: await records.decode(key, isDelete ? '' : textOf(value), transaction.hasSecrets),
        })
      await transaction.checkWhole(changes)
      // Other peers do not say what they lack, but a record without any history shows it.
      if (!acceptPartial && peer === undefined && changes.length === 0 && (await this.exists(key))) throw incomplete()
      return changes
    })
  }

  put(value: unknown): Promise<void> {
    return this.transaction.write(
      () => this.records.encode(value),
      ({ key, json, record }) => this.store(key, json, record),
    )
  }

  insert(value: unknown): Promise<void> {
    const { records, transaction } = this
    const { hasSecrets } = transaction
    return transaction.write(
      () => records.encode(value),
      async ({ key, json, record }) => {
        if (await this.exists(key)) throw transaction.error('AlreadyExists', records.describe(key, hasSecrets))
        await this.store(key, json, record)
      },
    )
  }

  delete(fields: Fields): Promise<void> {
    return this.writeKey(fields, (key) => this.store(key, '', undefined))
  }

  purge(fields: Fields): Promise<void> {
    return this.writeKey(fields, (key) => {
      this.requireKind('private', 'purge')
      this.transaction.noteWrite(key, '', this.collection, true)
      return this.stub.purgePrivateData(this.collection!, key)
    })
  }

  setEndorsers(fields: Fields, mspIds: readonly string[]): Promise<void> {
    const { stub, collection, transaction, records } = this
    const { hasSecrets } = transaction
    if (!Array.isArray(mspIds)) throw new TypeError('setEndorsers() needs a list of MSP IDs')
    const policy = endorsementPolicy(mspIds)
    return this.writeKey(fields, async (key) => {
      transaction.notePolicy(key, collection, () => builtInError('NotFound', records.describe(key, hasSecrets)))
      if (collection !== undefined) return await stub.setPrivateDataValidationParameter(collection, key, policy)
      await stub.setStateValidationParameter(key, policy)
      await this.indexes?.setPolicy(key, policy)
    })
  }

  private find(fields: Fields, isRequired: boolean): Promise<unknown> {
    const { records, transaction, collection } = this
    const key = records.keyOf(fields)
    // A key that was chosen before any private data was read cannot derive from it.
    const { hasSecrets } = transaction
    this.beforeReadingValues()
    return transaction.read(async () => {
      const record = await records.decode(key, await transaction.load(key, collection), hasSecrets)
      if (record === undefined && isRequired) throw transaction.error('NotFound', records.describe(key, hasSecrets))
      return record
    })
  }

  /**
   * Returns the stored JSON of a record whose hash is not that of the expected one, if a read may still turn it into that. An upgrade cannot
   * be inverted, so a peer that cannot read a private record knows its JSON only if no more than the version differs.
   */
  private async olderForm(key: string, hash: string, expected: Fields): Promise<string | undefined> {
    const { records, transaction, collection } = this
    if (collection === undefined) return transaction.load(key)
    const older = Array.from({ length: versionOf(records.definition) - 1 }, (_, i) => storedJson(jsonOf(expected, i + 1)))
    if (older.length === 0) return undefined
    const json = older.find((each) => sha256(each) === hash) ?? (await transaction.load(key, collection).catch(() => ''))
    if (json !== '') return json
    const message = 'differs or has an older version, which its hash cannot show; only a member of the collection can tell'
    throw records.invalidRecord(key, true, [{ path: [], message }])
  }

  /** An implicit collection has no `memberOnlyRead`, so the table does that check itself. */
  private beforeReadingValues(): void {
    const { collection, transaction } = this
    transaction.hasSecrets ||= collection !== undefined
    transaction.disclosure.hasRead ||= collection !== undefined
    if (collection?.startsWith(IMPLICIT) && collection !== IMPLICIT + transaction.caller.mspId)
      throw new Error(`only clients of its own organization may read table ${this.records.table} in an implicit collection`)
  }

  private writeKey(fields: Fields, store: (key: string) => Promise<void>): Promise<void> {
    return this.transaction.write(() => this.records.keyOf(fields), store)
  }

  private async loadHash(key: string): Promise<string | undefined> {
    const { stub, collection } = this
    if (this.transaction.isWrittenByStub(key, collection)) throw this.transaction.mixedAccess()
    if (collection !== undefined && !this.transaction.written(collection).has(key))
      return Buffer.from(await stub.getPrivateDataHash(collection, key)).toString('hex') || undefined
    const json = await this.transaction.load(key, collection)
    return json === '' ? undefined : sha256(json)
  }

  private async exists(key: string): Promise<boolean> {
    return Boolean(await (this.collection === undefined ? this.transaction.load(key) : this.loadHash(key)))
  }

  private async store(key: string, json: string, record: Fields | undefined): Promise<void> {
    await this.indexes?.update(key, record)
    await this.transaction.store(key, json, this.collection)
  }

  private async decodeAll(entries: readonly Entry[]): Promise<unknown[]> {
    const values: unknown[] = []
    for (const [key, json] of entries) values.push(await this.records.decode(key, json, this.transaction.hasSecrets))
    return values
  }

  private requireKind(kind: 'public' | 'private', method: string): void {
    if ((kind === 'public') !== (this.collection === undefined))
      throw new TypeError(`${method}() needs a ${kind} table, and ${this.records.table} is not one`)
  }
}
