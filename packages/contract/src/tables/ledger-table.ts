import { builtInError } from '../errors.ts'
import { collect, dateOf, type Entry, type Stub } from '../invocation/stub.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { canonicalJson, textOf } from '../values/json.ts'
import { sha256 } from '../values/sha256.ts'
import { type Fields, jsonOf } from '../values/versions.ts'
import { endorsementPolicy } from './endorsement-policy.ts'
import { isPrivate } from './private/private-record.ts'
import { checkPageSize, Records } from './records.ts'
import type { Change, TableDefinition } from './table.ts'
import { TableIndexes } from './table-indexes.ts'

/** Implements `Table` for one transaction, on the public state. The private tables replace its protected methods. */
export class LedgerTable {
  protected readonly transaction: Transaction
  protected readonly stub: Stub
  protected readonly records: Records
  /** Undefined for a private table, and in a contract without indexes. */
  private readonly indexes: TableIndexes | undefined

  constructor(transaction: Transaction, name: string, definition: TableDefinition, hasCatalog: boolean) {
    this.transaction = transaction
    this.stub = transaction.stub
    this.records = new Records(transaction, name, definition)
    this.indexes = hasCatalog ? new TableIndexes(transaction, this.records) : undefined
  }

  in(_collection: string): LedgerTable {
    throw this.wrongKind('private', 'in')
  }

  disclose(_fields: Fields): Promise<string> {
    throw this.wrongKind('private', 'disclose')
  }

  verify(_disclosure: string): Promise<unknown> {
    throw this.wrongKind('private', 'verify')
  }

  index(name: string): object {
    this.requirePublic('index')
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
    // The contract may change its object before the operations ahead of this one have ended.
    const encoded = (async () => records.encode(value))()
    encoded.catch(() => {})
    return transaction.read(async () => {
      const { key, json, record } = await encoded
      const hash = await this.hashFor(key, record)
      if (hash === undefined) await this.checkSalt(record)
      if (hash === undefined || hash === sha256(json)) return hash !== undefined
      const stored = await this.storedForm(key, hash, record)
      return (
        stored !== undefined && canonicalJson(await records.decode(key, stored, transaction.hasSecrets)) === jsonOf(record, 1)
      )
    })
  }

  list(prefix: Fields = {}): Promise<unknown[]> {
    const parts = this.records.prefixOf(prefix)
    this.beforeReadingValues()
    return this.transaction.read(async () => this.decodeAll(await this.scan(parts)))
  }

  page({ prefix = {}, size, from }: { prefix?: Fields; size: number; from?: Fields }): Promise<object> {
    const { records, transaction } = this
    this.requirePublic('page')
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
    this.requirePublic('history')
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
    return this.writeKey(fields, () => Promise.reject(this.wrongKind('private', 'purge')))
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
    const { records, transaction } = this
    const key = records.keyOf(fields)
    // A key that was chosen before any private data was read cannot derive from it.
    const { hasSecrets } = transaction
    this.beforeReadingValues()
    return transaction.read(async () => {
      const record = await records.decode(key, await this.load(key), hasSecrets)
      if (record === undefined && isRequired) throw transaction.error('NotFound', records.describe(key, hasSecrets))
      return record
    })
  }

  protected get collection(): string | undefined {
    return this.records.definition.collection
  }

  /** Returns the stored JSON of a record whose hash is not that of the expected one, if a read may still turn it into that. */
  protected storedForm(key: string, _hash: string, _expected: Fields): Promise<string | undefined> {
    return this.load(key)
  }

  protected beforeReadingValues(): void {}

  /** Refuses a record that could never match, so that `false` always means other values or none. */
  protected async checkSalt(_record: Fields): Promise<void> {}

  protected writeKey(fields: Fields, store: (key: string) => Promise<void>): Promise<void> {
    return this.transaction.write(() => this.records.keyOf(fields), store)
  }

  protected load(key: string): Promise<string> {
    return this.transaction.load(key, this.collection)
  }

  /** Returns the stored records whose keys start with some parts. */
  protected scan(parts: string[]): Promise<Entry[]> {
    const { stub, records, collection } = this
    const query =
      collection === undefined
        ? stub.getStateByPartialCompositeKey(records.table, parts)
        : stub.getPrivateDataByPartialCompositeKey(collection, records.table, parts)
    const start = records.join(parts)
    return this.transaction.scan(query, (key) => key.startsWith(start), { collection })
  }

  protected async loadHash(key: string): Promise<string | undefined> {
    const json = await this.load(key)
    return json === '' ? undefined : sha256(json)
  }

  /** Returns the hash with which to compare a record that a client has shown. */
  protected hashFor(key: string, _record: Fields): Promise<string | undefined> {
    return this.loadHash(key)
  }

  protected async exists(key: string): Promise<boolean> {
    return (await this.load(key)) !== ''
  }

  protected async store(key: string, json: string, record: Fields | undefined): Promise<void> {
    await this.indexes?.update(key, record)
    await this.transaction.store(key, json)
  }

  private async decodeAll(entries: readonly Entry[]): Promise<unknown[]> {
    const values: unknown[] = []
    for (const [key, json] of entries) values.push(await this.records.decode(key, json, this.transaction.hasSecrets))
    return values
  }

  private requirePublic(method: string): void {
    if (isPrivate(this.records.definition)) throw this.wrongKind('public', method)
  }

  private wrongKind(kind: 'public' | 'private', method: string): TypeError {
    return new TypeError(`${method}() needs a ${kind} table, and ${this.records.table} is not one`)
  }
}
