import type { Input, Output, Plain } from '../values/schema.ts'
import type { Versioned } from '../values/versions.ts'
import type { IndexValue } from './index-keys.ts'

/** A set of records that have one schema. Each is stored as JSON under a composite key, whose object type is the name of the table. */
export interface TableDefinition extends Versioned {
  /**
   * The fields of a record that form its key, most significant first. Each is a string, a non-negative integer or a bigint. It can never change.
   *
   * A key is never secret, even in a private table: blocks have its hash without a salt. Use a public or random ID.
   */
  readonly key: readonly string[]
  /** The private data collection that holds the records. Default: the public state. */
  readonly collection?: string
  /** Makes the table private without a collection. It is a function from a record to the MSP IDs of its parties, which cannot change. */
  readonly visibleTo?: unknown
  /**
   * The string field in which clients supply the salt of a private record, so that two of them can compare equal records. The table salts
   * any record that lacks the field. Default: `salt`. Use `false` if your field `salt` means something else.
   */
  readonly saltField?: string | false
  /** The indexes by name. A private table cannot have any. */
  readonly indexes?: { readonly [name: string]: IndexDefinition }
}

/** A sorted list of a table's records, which serves queries by its first fields. Records with equal values are in key order. */
export interface IndexDefinition {
  /** The fields to sort by, most significant first. Each is a string, a number, a bigint or a boolean, and may be absent or null. */
  readonly fields: readonly string[]
  /** The direction by field. Default: `asc`. */
  readonly order?: { readonly [field: string]: 'asc' | 'desc' }
  /** Whether no two records may have the same values. A record that lacks one of them is exempt. Default: false. */
  readonly unique?: boolean
}

/** Whether a table has a collection or parties. */
export type IsPrivate<D> = D extends { readonly collection: string } | { readonly visibleTo: unknown } ? true : false

/** The fields of a record that have a type. If the record's type is unknown, as after another mistake, any name will do. */
type FieldsWith<Row, Type> = unknown extends Row ? string : { [F in keyof Row]-?: Row[F] extends Type ? F : never }[keyof Row]

/** Restricts the field names in a table's definition to those of its records. */
export type FieldRules<D extends TableDefinition, Row = Output<D['value']>> = Plain<{
  readonly key: readonly FieldsWith<Row, string | number | bigint>[]
  readonly visibleTo?: (record: Row) => readonly string[]
  readonly saltField?: FieldsWith<Row, string | undefined> | false
  readonly indexes?: IsPrivate<D> extends true
    ? 'a private table cannot have indexes'
    : {
        readonly [name: string]: {
          readonly fields: readonly FieldsWith<Row, IndexValue | undefined>[]
          readonly order?: { readonly [F in keyof Row]?: 'asc' | 'desc' }
          readonly unique?: boolean
        }
      }
}>

/** The fields that come before `Field` in a list. */
type Before<Fields, Field> = Fields extends readonly [infer First, ...infer Rest]
  ? First extends Field
    ? never
    : First | Before<Rest, Field>
  : never

/**
 * The condition of a query with the fields `Given`: values for the first fields of a key or an index. In an index, the last may be a range.
 * A field that cannot be served gets a sentence as its type, which the compiler then shows.
 */
export type Where<
  Row,
  Fields extends readonly string[],
  Given,
  Of extends 'index' | 'key' = 'index',
> = 'valueOf' extends keyof Given
  ? { readonly [F in Fields[0]]: F extends keyof Row ? Row[F] : never }
  : {
      readonly [F in keyof Given]: F extends Fields[number] & keyof Row
        ? [Exclude<Before<Fields, F>, keyof Given>] extends [never]
          ?
              | Exclude<Row[F], undefined>
              | (undefined extends Row[F] ? null : never)
              | ([Of, Exclude<keyof Given, F | Before<Fields, F>>] extends ['index', never]
                  ? { readonly [Bound in 'gt' | 'gte' | 'lt' | 'lte']?: NonNullable<Row[F]> | undefined }
                  : never)
          : `to select by ${F}, the ${Of} also needs a value for ${Exclude<Before<Fields, F>, keyof Given> & string}`
        : `the ${Of} has no field ${F & string}`
    }

/**
 * The queries of an index, whose results are in its order. They see the transaction's own writes, and a transaction is invalid if the part
 * of the index that it has read changes before it commits. They throw IndexNotReady while older records have no entries.
 */
export interface Index<Row, Fields extends readonly string[]> {
  list<Given>(where?: Where<Row, Fields, Given>, options?: { readonly limit?: number }): Promise<Row[]>
  first<Given>(where?: Where<Row, Fields, Given>): Promise<Row | undefined>
  /**
   * Returns up to `size` records, and a token if there are more. Pass that as `from`, with the same condition.
   *
   * @throws ContractError InvalidPageToken
   */
  page<Given>(
    where: Where<Row, Fields, Given>,
    options: { readonly size: number; readonly from?: string | undefined },
  ): Promise<{ values: Row[]; next?: string }>
}

/** The key fields of a record. */
export type KeyOf<D extends TableDefinition> = Plain<Pick<Output<D['value']>, D['key'][number] & keyof Output<D['value']>>>

/** A committed change of a record. */
export interface Change<V> {
  readonly transactionId: string
  /** The time that the client gave to the transaction. */
  readonly time: Date
  /** Undefined if the record was deleted. */
  readonly value: V | undefined
}

/** The reads of a table. They see what the transaction has written through tables, and throw InvalidKey, InvalidRecord and NewerRecord. */
export interface ReadTable<D extends TableDefinition> {
  get(key: KeyOf<D>): Promise<Output<D['value']> | undefined>
  /** @throws ContractError NotFound */
  require(key: KeyOf<D>): Promise<Output<D['value']>>
  /** Of a private record it reads only the hash, so it also works outside the collection. */
  has(key: KeyOf<D>): Promise<boolean>
  /** Returns the SHA-256 of a record's stored JSON, in hex. Every peer has that of a private record. */
  hash(key: KeyOf<D>): Promise<string | undefined>
  /**
   * Returns whether a read would return exactly this record. It compares hashes, so it also checks a private record that has its own salt.
   *
   * @throws ContractError InvalidDisclosure if the table has salted the record; use `verify` then
   * @throws ContractError InvalidRecord if the table has upgrades, the hashes differ, and the peer cannot read the record to find out why
   */
  matches(value: Input<D['value']>): Promise<boolean>
  /**
   * Returns a private record as it is stored, with its salt. Whoever gets this text can read the record, and check it with `verify`.
   *
   * @throws ContractError NotFound
   */
  disclose(key: KeyOf<D>): Promise<string>
  /**
   * Checks a disclosure against the ledger, and returns its record in the current version. It also works outside the collection.
   *
   * @throws ContractError InvalidDisclosure
   */
  verify(disclosure: string): Promise<Output<D['value']>>
  /** Returns the records whose keys start with a prefix, in key order. A transaction that lists a private table cannot write. */
  list<Given>(prefix?: Where<KeyOf<D>, D['key'], Given, 'key'>): Promise<Output<D['value']>[]>
  /** Returns up to `size` public records, from the key `from` on, and the key of the next one. The transaction cannot write. */
  page<Given>(options: {
    readonly prefix?: Where<KeyOf<D>, D['key'], Given, 'key'>
    readonly size: number
    readonly from?: KeyOf<D> | undefined
  }): Promise<{ values: Output<D['value']>[]; next?: KeyOf<D> }>
  index<Name extends keyof D['indexes'] & string>(
    name: Name,
  ): Index<Output<D['value']>, NonNullable<D['indexes']>[Name]['fields']>
  /**
   * Returns the committed changes of a public record, newest first. The transaction cannot write, because validation does not check them.
   *
   * @throws ContractError IncompleteHistory on a peer that lacks the first blocks, unless `acceptPartial` asks for the changes that it has
   */
  history(key: KeyOf<D>, options?: { readonly acceptPartial?: boolean }): Promise<Change<Output<D['value']>>[]>
  /** Returns a private table in another collection, such as the implicit one of an organization. */
  in(collection: string): this
}

/** A table. A write that fails also fails the transaction, even if the contract catches the error. */
export interface Table<D extends TableDefinition> extends ReadTable<D> {
  /**
   * Creates or replaces a record. Unless the table has indexes, it does not read the record.
   *
   * @throws ContractError NotUnique
   */
  put(value: Input<D['value']>): Promise<void>
  /** @throws ContractError AlreadyExists */
  insert(value: Input<D['value']>): Promise<void>
  delete(key: KeyOf<D>): Promise<void>
  /** Deletes a private record, and erases its earlier values from every peer. With `visibleTo`, `delete` does that too. */
  purge(key: KeyOf<D>): Promise<void>
  /** Requires a peer of each organization to endorse later changes of a record. An empty list restores the usual policy. The call fails with NotFound if the record does not exist by its end. */
  setEndorsers(key: KeyOf<D>, mspIds: readonly string[]): Promise<void>
}

/** The methods of a table that its kind and the function allow. */
export type TableOf<D, IsReadOnly> = D extends TableDefinition
  ? Plain<
      Omit<
        IsReadOnly extends true ? ReadTable<D> : Table<D>,
        IsPrivate<D> extends true
          ? 'page' | 'history' | 'index' | (D extends { readonly collection: string } ? never : 'in' | 'setEndorsers' | 'matches')
          : 'in' | 'purge' | 'disclose' | 'verify'
      >
    >
  : never
