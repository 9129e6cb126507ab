import type { StandardSchemaV1 as Schema } from '@standard-schema/spec'
import type { Input, Output } from './schema.ts'

/** A set of records that have one schema. Each is stored as JSON under a composite key, whose object type is the name of the table. */
export interface TableDefinition {
  /** The fields of a record that form its key, most significant first. Each is a string or a non-negative integer. */
  readonly key: readonly string[]
  /** It validates each record that is written or read, so it must leave its own output unchanged. */
  readonly value: Schema
  /** The private data collection that holds the records. Default: the public state. */
  readonly collection?: string
}

/** The key fields of a record. */
export type KeyOf<D extends TableDefinition> = Pick<Output<D['value']>, D['key'][number] & keyof Output<D['value']>>

/** The first fields of a key: none, the first one, the first two, and so on. */
export type PrefixOf<Key, Fields> = Fields extends readonly [...infer First, unknown]
  ? (Pick<Key, Fields[number] & keyof Key> & { [F in Exclude<keyof Key, Fields[number]>]?: never }) | PrefixOf<Key, First>
  : { [F in keyof Key]?: never }

/** A committed change of a record. */
export interface Change<V> {
  readonly transactionId: string
  /** The time that the client gave to the transaction. */
  readonly time: Date
  /** Undefined if the record was deleted. */
  readonly value: V | undefined
}

/** The reads of a table. They see what the transaction has written through tables, and throw InvalidKey and InvalidRecord. */
export interface ReadTable<D extends TableDefinition> {
  get(key: KeyOf<D>): Promise<Output<D['value']> | undefined>
  /** @throws ContractError NotFound */
  require(key: KeyOf<D>): Promise<Output<D['value']>>
  /** Of a private record it reads only the hash, so it also works outside the collection. */
  has(key: KeyOf<D>): Promise<boolean>
  /** Returns the SHA-256 of a record's canonical JSON, in hex. Every peer has that of a private record. */
  hash(key: KeyOf<D>): Promise<string | undefined>
  /** Returns the records whose keys start with a prefix, in key order. A transaction that lists a private table cannot write. */
  list(prefix?: PrefixOf<KeyOf<D>, D['key']>): Promise<Output<D['value']>[]>
  /** Returns up to `size` public records, from the key `from` on, and the key of the next one. The transaction cannot write. */
  page(options: {
    readonly prefix?: PrefixOf<KeyOf<D>, D['key']>
    readonly size: number
    readonly from?: KeyOf<D> | undefined
  }): Promise<{ values: Output<D['value']>[]; next?: KeyOf<D> }>
  /** Returns the committed changes of a public record, newest first. Validation does not check them, so do not base a write on them. */
  history(key: KeyOf<D>): Promise<Change<Output<D['value']>>[]>
  /** Returns a private table in another collection, such as the implicit one of an organization. */
  in(collection: string): this
}

/** A table. A write that fails also fails the transaction, even if the contract catches the error. */
export interface Table<D extends TableDefinition> extends ReadTable<D> {
  /** Creates or replaces a record, without reading it. */
  put(value: Input<D['value']>): Promise<void>
  /** @throws ContractError AlreadyExists */
  insert(value: Input<D['value']>): Promise<void>
  delete(key: KeyOf<D>): Promise<void>
  /** Deletes a private record, and erases its earlier values from every peer. */
  purge(key: KeyOf<D>): Promise<void>
  /** Requires a peer of each organization to endorse later changes of a record. An empty list restores the usual policy. */
  setEndorsers(key: KeyOf<D>, mspIds: readonly string[]): Promise<void>
}

/** The methods of a table that its kind and the function allow. */
export type TableOf<D, IsReadOnly> = D extends TableDefinition
  ? Omit<
      IsReadOnly extends true ? ReadTable<D> : Table<D>,
      D extends { readonly collection: string } ? 'page' | 'history' : 'in' | 'purge'
    >
  : never
