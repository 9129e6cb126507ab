import { createHash } from 'node:crypto'
import { builtInError, type ContractError, type Issue, type KeyDescription } from './errors.ts'
import { canonicalJson, parseJson } from './json.ts'
import { type Awaitable, andThen, encode, MAX_NAME_CHARS, validate } from './schema.ts'
import type { TableDefinition } from './table.ts'
import type { Transaction } from './transaction.ts'

export type Fields = Readonly<Record<string, unknown>>

/** The digits of `Number.MAX_SAFE_INTEGER`. Padded integers sort by their value. */
const INTEGER_DIGITS = 16
/** fabric-shim accepts any text, so a client could reach into the range of another key. */
export const KEY_PART = /^[^\0\u{10ffff}\p{Surrogate}]+$/u
/** The field of a stored record that has its version. Records of version 1 lack it, like those from before tables had versions. */
const VERSION = '$version'

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')

export function checkPageSize(size: number): void {
  if (!Number.isInteger(size) || size < 1) throw new RangeError('the size of a page must be a positive integer')
}

const jsonOf = (record: Fields, version: number): string =>
  canonicalJson(version === 1 ? record : { ...record, [VERSION]: version })

/** Converts the records of a table to and from keys and JSON. */
export class Records {
  readonly table: string
  readonly definition: TableDefinition
  private readonly transaction: Transaction
  private readonly version: number

  constructor(transaction: Transaction, table: string, definition: TableDefinition) {
    this.transaction = transaction
    this.table = table
    this.definition = definition
    this.version = (definition.upgrades?.length ?? 0) + 1
  }

  /** Returns the key, the JSON to store, and the record as a read would return it. */
  encode(value: unknown): Awaitable<{ key: string; json: string; record: Fields }> {
    const [schema, of] = [this.definition.value, `table ${this.table}`]
    const refuse = (message: string) => builtInError('InvalidOutput', { of, issues: [{ path: [], message }] })
    return andThen(encode(schema, value, of), (json) => {
      const record = parseJson(json) as Fields
      // Reading applies the schema again, so a transformation would damage the record or make it unreadable.
      return andThen(encode(schema, record, of), (again) => {
        if (again !== json) throw refuse('the schema changes its own output')
        const key = this.keyOf(record)
        if (VERSION in Object(record)) throw refuse(`the field ${VERSION} is reserved`)
        if (this.version > 1 && !json.startsWith('{')) throw refuse('must be an object, because its table has upgrades')
        return { key, record, json: this.version === 1 ? json : jsonOf(record, this.version) }
      })
    })
  }

  /**
   * Upgrades and validates a stored record. An empty text gives undefined.
   *
   * @param isKeySecret whether errors must hide the key
   */
  decode(key: string, json: string, isKeySecret: boolean): Awaitable<unknown> {
    if (json === '') return undefined
    const { transaction, definition } = this
    const refuse = (issues: readonly Issue[]) => this.invalidRecord(key, isKeySecret, issues)
    let record = parseJson(json)
    if (record === undefined) throw refuse([{ path: [], message: 'is not JSON' }])
    const version = (record as Fields | null)?.[VERSION] ?? 1
    if (typeof version !== 'number' || !Number.isInteger(version) || version < 1)
      throw refuse([{ path: [VERSION], message: 'is not a version' }])
    if (version > this.version) throw transaction.error('NewerRecord', { ...this.describe(key, isKeySecret), version })
    if (version > 1) delete (record as Record<string, unknown>)[VERSION]
    for (let from = version; from < this.version; from++) {
      try {
        record = definition.upgrades![from - 1]!(record)
      } catch (cause) {
        const error = refuse([{ path: [], message: `cannot be upgraded from version ${from}` }])
        // The upgrade's own error may quote a private value.
        throw definition.collection === undefined ? Object.assign(error, { cause }) : error
      }
    }
    return andThen(validate(definition.value, record, definition.collection !== undefined, refuse), (valid) => {
      if (version === this.version || this.keyOf(valid as Fields) === key) return valid
      throw refuse([{ path: [], message: 'has another key after its upgrade' }])
    })
  }

  keyOf(fields: Fields): string {
    return this.join(this.definition.key.map((field) => this.partOf(fields, field)))
  }

  /** A field that is present but undefined is an error. Ignoring it would list the records of everyone. */
  prefixOf(fields: Fields): string[] {
    return this.definition.key.slice(0, Object.keys(fields).length).map((field) => this.partOf(fields, field))
  }

  join(parts: string[]): string {
    return this.transaction.stub.createCompositeKey(this.table, parts)
  }

  split(key: string): string[] {
    return key.split('\0').slice(2, -1)
  }

  /** A secret key is hidden completely. Its hash, or showing it if it equals an argument, would let a caller test guesses. */
  describe(key: string, isSecret: boolean): KeyDescription {
    return { table: this.table, key: this.split(key).map((part) => (isSecret ? '*' : part.slice(0, MAX_NAME_CHARS))) }
  }

  /** Returns each JSON that may store a record: with the table's version, and with every earlier one. */
  formsOf(record: Fields): string[] {
    return Array.from({ length: this.version }, (_, i) => jsonOf(record, i + 1))
  }

  invalidRecord(key: string, isSecret: boolean, issues: readonly Issue[]): ContractError {
    return this.transaction.error('InvalidRecord', { ...this.describe(key, isSecret), issues })
  }

  invalidKey(field: string): ContractError {
    return this.transaction.error('InvalidKey', { table: this.table, field })
  }

  private partOf(fields: Fields, field: string): string {
    const part = fields?.[field]
    if (typeof part === 'string' && KEY_PART.test(part)) return part
    if (Number.isSafeInteger(part) && (part as number) >= 0) return String(part).padStart(INTEGER_DIGITS, '0')
    throw this.invalidKey(field)
  }
}
