import { createHash } from 'node:crypto'
import { endorsementPolicy } from './endorsement-policy.ts'
import { builtInError, type KeyDescription } from './errors.ts'
import { parseJson, textOf } from './json.ts'
import { type Awaitable, andThen, decode, encode, MAX_NAME_CHARS } from './schema.ts'
import { dateOf, type Stub } from './stub.ts'
import type { Change, TableDefinition } from './table.ts'
import type { Transaction } from './transaction.ts'

type Fields = Readonly<Record<string, unknown>>

/** The digits of `Number.MAX_SAFE_INTEGER`. Padded integers sort by their value. */
const INTEGER_DIGITS = 16
/** fabric-shim accepts any text, so a client could reach into the range of another key. */
const KEY_PART = /^[^\0\u{10ffff}\p{Surrogate}]+$/u

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')

/** Implements `Table` for one transaction. */
export class LedgerTable {
  private readonly transaction: Transaction
  private readonly stub: Stub
  private readonly name: string
  private readonly definition: TableDefinition
  private readonly collection: string | undefined

  constructor(transaction: Transaction, name: string, definition: TableDefinition, collection = definition.collection) {
    this.transaction = transaction
    this.stub = transaction.stub
    this.name = name
    this.definition = definition
    this.collection = collection
  }

  in(collection: string): LedgerTable {
    this.requireKind('private', 'in')
    if (!collection) throw new TypeError('in() needs the name of a collection')
    return new LedgerTable(this.transaction, this.name, this.definition, collection)
  }

  get(fields: Fields): Promise<unknown> {
    const key = this.keyOf(fields)
    return this.transaction.read(async () => await this.decode(key, await this.load(key)))
  }

  async require(fields: Fields): Promise<unknown> {
    const value = await this.get(fields)
    if (value === undefined) throw builtInError('NotFound', this.describe(this.keyOf(fields)))
    return value
  }

  has(fields: Fields): Promise<boolean> {
    const key = this.keyOf(fields)
    return this.transaction.read(() => this.exists(key))
  }

  hash(fields: Fields): Promise<string | undefined> {
    const key = this.keyOf(fields)
    return this.transaction.read(() => this.loadHash(key))
  }

  list(prefix: Fields = {}): Promise<unknown[]> {
    const { stub, name, collection } = this
    const parts = this.prefixOf(prefix)
    return this.transaction.read(async () => {
      const records = await collect(
        collection === undefined
          ? stub.getStateByPartialCompositeKey(name, parts)
          : stub.getPrivateDataByPartialCompositeKey(collection, name, parts),
      )
      const start = this.join(parts)
      const own = [...this.transaction.written(collection)].filter(([key]) => key.startsWith(start))
      if (own.length === 0) return await this.decodeAll(records)
      const merged = [...new Map([...records, ...own])].filter(([, json]) => json !== '')
      return await this.decodeAll(merged.sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b))))
    })
  }

  page({ prefix = {}, size, from }: { prefix?: Fields; size: number; from?: Fields }): Promise<object> {
    this.requireKind('public', 'page')
    if (!Number.isInteger(size) || size < 1) throw new RangeError('the size of a page must be a positive integer')
    const parts = this.prefixOf(prefix)
    // The bookmark of a range is its first key. Fabric does not check that it lies in the range.
    const bookmark = from === undefined ? '' : this.keyOf(from)
    if (from !== undefined && !bookmark.startsWith(this.join(parts))) throw new RangeError('a page must start within its prefix')
    return this.transaction.read(async () => {
      const query = this.stub.getStateByPartialCompositeKeyWithPagination(this.name, parts, size + 1, bookmark)
      const values = await this.decodeAll(await collect(query))
      const [next] = values.splice(size) as Fields[]
      return { values, ...(next && { next: Object.fromEntries(this.definition.key.map((field) => [field, next[field]])) }) }
    })
  }

  history(fields: Fields): Promise<Change<unknown>[]> {
    this.requireKind('public', 'history')
    const key = this.keyOf(fields)
    return this.transaction.read(async () => {
      const changes: Change<unknown>[] = []
      for await (const { txId, timestamp, isDelete, value } of this.stub.getHistoryForKey(key))
        changes.push({
          transactionId: txId,
          time: dateOf(timestamp),
          value: await this.decode(key, isDelete ? '' : textOf(value)),
        })
      return changes
    })
  }

  put(value: unknown): Promise<void> {
    return this.transaction.write(
      () => this.encode(value),
      ([key, json]) => this.store(key, json),
    )
  }

  insert(value: unknown): Promise<void> {
    return this.transaction.write(
      () => this.encode(value),
      async ([key, json]) => {
        if (await this.exists(key)) throw builtInError('AlreadyExists', this.describe(key))
        await this.store(key, json)
      },
    )
  }

  delete(fields: Fields): Promise<void> {
    return this.writeKey(fields, (key) => this.store(key, ''))
  }

  purge(fields: Fields): Promise<void> {
    return this.writeKey(fields, (key) => {
      this.requireKind('private', 'purge')
      this.transaction.written(this.collection).set(key, '')
      return this.stub.purgePrivateData(this.collection!, key)
    })
  }

  setEndorsers(fields: Fields, mspIds: readonly string[]): Promise<void> {
    const { stub, collection } = this
    const policy = endorsementPolicy(mspIds)
    return this.writeKey(fields, (key) =>
      collection === undefined
        ? stub.setStateValidationParameter(key, policy)
        : stub.setPrivateDataValidationParameter(collection, key, policy),
    )
  }

  private writeKey(fields: Fields, store: (key: string) => Promise<void>): Promise<void> {
    return this.transaction.write(() => this.keyOf(fields), store)
  }

  /** Returns the JSON of a record, or an empty text. */
  private async load(key: string): Promise<string> {
    const { stub, collection } = this
    const own = this.transaction.written(collection).get(key)
    return own ?? textOf(await (collection === undefined ? stub.getState(key) : stub.getPrivateData(collection, key)))
  }

  private async loadHash(key: string): Promise<string | undefined> {
    const { stub, collection } = this
    if (collection !== undefined && !this.transaction.written(collection).has(key))
      return Buffer.from(await stub.getPrivateDataHash(collection, key)).toString('hex') || undefined
    const json = await this.load(key)
    return json === '' ? undefined : sha256(json)
  }

  private async exists(key: string): Promise<boolean> {
    return Boolean(await (this.collection === undefined ? this.load(key) : this.loadHash(key)))
  }

  private store(key: string, json: string): Promise<void> {
    const { stub, collection } = this
    this.transaction.written(collection).set(key, json)
    if (collection === undefined) return json === '' ? stub.deleteState(key) : stub.putState(key, Buffer.from(json))
    return json === '' ? stub.deletePrivateData(collection, key) : stub.putPrivateData(collection, key, Buffer.from(json))
  }

  private encode(value: unknown): Awaitable<[key: string, json: string]> {
    const [schema, of] = [this.definition.value, `table ${this.name}`]
    return andThen(encode(schema, value, of), (json) => {
      const record = parseJson(json) as Fields
      // Reading applies the schema again, so a transformation would damage the record or make it unreadable.
      return andThen(encode(schema, record, of), (again): [string, string] => {
        if (again === json) return [this.keyOf(record), json]
        throw builtInError('InvalidOutput', { of, issues: [{ path: [], message: 'the schema changes its own output' }] })
      })
    })
  }

  private decode(key: string, json: string): Awaitable<unknown> {
    if (json === '') return undefined
    return decode(this.definition.value, json, this.collection !== undefined, (issues) =>
      builtInError('InvalidRecord', { ...this.describe(key), issues }),
    )
  }

  private async decodeAll(records: readonly (readonly [string, string])[]): Promise<unknown[]> {
    const values: unknown[] = []
    for (const [key, json] of records) values.push(await this.decode(key, json))
    return values
  }

  private keyOf(fields: Fields): string {
    return this.join(this.definition.key.map((field) => this.partOf(fields, field)))
  }

  /** A field that is present but undefined is an error. Ignoring it would list the records of everyone. */
  private prefixOf(fields: Fields): string[] {
    return this.definition.key.slice(0, Object.keys(fields).length).map((field) => this.partOf(fields, field))
  }

  private partOf(fields: Fields, field: string): string {
    const part = fields?.[field]
    if (typeof part === 'string' && KEY_PART.test(part)) return part
    if (Number.isSafeInteger(part) && (part as number) >= 0) return String(part).padStart(INTEGER_DIGITS, '0')
    throw builtInError('InvalidKey', { table: this.name, field })
  }

  private join(parts: string[]): string {
    return this.stub.createCompositeKey(this.name, parts)
  }

  private describe(key: string): KeyDescription {
    const parts = key.split('\0').slice(2, -1)
    const isSecret = this.collection !== undefined || this.transaction.hasSecrets
    const isPublic = (part: string) => !isSecret || this.stub.getStringArgs()[1]?.includes(JSON.stringify(part))
    const shown = parts.map((part) => (isPublic(part) ? part.slice(0, MAX_NAME_CHARS) : '*'))
    return { table: this.name, key: shown, ...(this.collection !== undefined && { keyHash: sha256(key) }) }
  }

  private requireKind(kind: 'public' | 'private', method: string): void {
    if ((kind === 'public') !== (this.collection === undefined))
      throw new TypeError(`${method}() needs a ${kind} table, and ${this.name} is not one`)
  }
}

async function collect(query: ReturnType<Stub['getStateByRange']>): Promise<[string, string][]> {
  const records: [string, string][] = []
  for await (const { key, value } of query) records.push([key, textOf(value)])
  return records
}
