import { builtInError, type ContractError, type Issue, type KeyDescription } from '../errors.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { type Awaitable, andThen, MAX_NAME_CHARS } from '../values/schema.ts'
import { decodeVersioned, encodeVersioned, type Fields } from '../values/versions.ts'
import { hasKey, integerIn, keyPart, lookupFields, MISPLACED, normalized, splitKey } from './keys.ts'
import { ADDED_FIELDS, isPrivate, withoutAdded } from './private/private-record.ts'
import { parseStored, storedJson } from './record-json.ts'
import type { TableDefinition } from './table.ts'

export function checkPageSize(size: number): void {
  if (!Number.isInteger(size) || size < 1) throw new RangeError('the size of a page must be a positive integer')
}

/** Converts the records of a table to and from keys and JSON. */
export class Records {
  readonly table: string
  readonly definition: TableDefinition
  private readonly transaction: Transaction

  constructor(transaction: Transaction, table: string, definition: TableDefinition) {
    this.transaction = transaction
    this.table = table
    this.definition = definition
  }

  /** Returns the key, the JSON to store, and the record as a read would return it. */
  encode(given: unknown): Awaitable<{ key: string; json: string; record: Fields }> {
    const { definition } = this
    const of = `table ${this.table}`
    const lookups = lookupFields(definition).map((field) => [field, (given as Fields | undefined)?.[field]] as const)
    return andThen(encodeVersioned(definition, given, of), ({ json, value }) => {
      const record = value as Fields
      const key = this.join(definition.key.map((field) => this.partOf(field, record?.[field])))
      for (const [field, input] of lookups) {
        if (input === undefined || input === null || normalized(definition, field, input) === (record[field] ?? null)) continue
        const message =
          'is changed by the schema of the whole record, which a lookup cannot apply; change it in the schema of the field'
        throw builtInError('InvalidOutput', { of, issues: [{ path: [field], message }] })
      }
      const reserved = isPrivate(definition) && ADDED_FIELDS.find((field) => Object.hasOwn(Object(record), field))
      if (reserved)
        throw builtInError('InvalidOutput', { of, issues: [{ path: [], message: `the field ${reserved} is reserved` }] })
      this.noteSecret(record)
      return { key, json: storedJson(json), record }
    })
  }

  /**
   * Upgrades and validates a stored record, and checks that it belongs under its key. An empty text gives undefined.
   *
   * @param isKeySecret whether errors must hide the key
   */
  decode(key: string, json: string, isKeySecret: boolean): Awaitable<unknown> {
    if (json === '') return undefined
    const { transaction, definition } = this
    const decoded = decodeVersioned(definition, this.withoutAdded(parseStored(json)), {
      isSecret: isPrivate(definition),
      invalid: (issues) => this.invalidRecord(key, isKeySecret, issues),
      newer: (version) => transaction.error('NewerRecord', { ...this.describe(key, isKeySecret), version }),
    })
    return andThen(decoded, (record) => {
      const parts = splitKey(key)
      if (!hasKey(definition, record, parts)) throw this.invalidRecord(key, isKeySecret, [MISPLACED])
      // A key with two equal parts would also fit if their fields had changed places.
      if (new Set(parts).size === parts.length && !transaction.hasWrittenKey(key))
        transaction.hasFoundRecord.set(this.table, true)
      this.noteSecret(record as Fields)
      return record
    })
  }

  /** Upgrades and validates a parsed record that is not from the ledger. Returns undefined if it does not fit, which fails no call. */
  async tryDecode(stored: unknown): Promise<Fields | undefined> {
    const refuse = () => new Error('the record does not fit')
    try {
      const refusals = { isSecret: true, invalid: refuse, newer: refuse }
      return (await decodeVersioned(this.definition, this.withoutAdded(stored), refusals)) as Fields
    } catch {
      return undefined
    }
  }

  /** Returns the key for a lookup. */
  keyOf(fields: Fields): string {
    return this.join(this.partsOf(fields, this.definition.key))
  }

  /** A field that is present but undefined is an error. Ignoring it would list the records of everyone. */
  prefixOf(fields: Fields): string[] {
    return this.partsOf(fields, this.definition.key.slice(0, Object.keys(fields).length))
  }

  join(parts: string[]): string {
    const { stub, hasFoundRecord, disclosure } = this.transaction
    disclosure.hasTouched ||= isPrivate(this.definition)
    if (!hasFoundRecord.has(this.table)) hasFoundRecord.set(this.table, false)
    return stub.createCompositeKey(this.table, parts)
  }

  /** A secret key is hidden completely. Its hash, or showing it if it equals an argument, would let a caller test guesses. */
  describe(key: string, isSecret: boolean): KeyDescription {
    const shown = (part: string) => String((part.includes(':') && integerIn(part)) || part).slice(0, MAX_NAME_CHARS)
    return { table: this.table, key: splitKey(key).map((part) => (isSecret ? '*' : shown(part))) }
  }

  invalidRecord(key: string, isSecret: boolean, issues: readonly Issue[]): ContractError {
    return this.transaction.error('InvalidRecord', { ...this.describe(key, isSecret), issues })
  }

  invalidKey(field: string): ContractError {
    return this.transaction.error('InvalidKey', { table: this.table, field })
  }

  /** A record that has no more than its key is no secret, since the hash of a key has no salt. */
  noteSecret(record: Fields): void {
    const { disclosure } = this.transaction
    const { key } = this.definition
    if (!isPrivate(this.definition) || !disclosure.tracksRecords) return
    const isBeyondKey = ([field, value]: [string, unknown]) => value !== undefined && !key.includes(field)
    if (key.length === 0 || Object.entries(record ?? {}).some(isBeyondKey))
      disclosure.add(record, `a record of the private table ${this.table}`)
  }

  private withoutAdded(stored: unknown): unknown {
    return isPrivate(this.definition) ? withoutAdded(stored) : stored
  }

  private partsOf(fields: Fields, names: readonly string[]): string[] {
    return names.map((field) => this.partOf(field, normalized(this.definition, field, fields?.[field])))
  }

  private partOf(field: string, value: unknown): string {
    const part = keyPart(value)
    if (part === undefined) throw this.invalidKey(field)
    return part
  }
}
