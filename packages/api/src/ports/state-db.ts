import type { Awaitable } from './lifecycle.ts'

/** The position of a transaction in the chain. It serves as the version of a value and as the save point of a store. */
export interface Height {
  readonly blockNumber: number
  readonly txNumber: number
}

/** Returns whether `a` comes later in the chain than `b`. */
export function isAbove(a: Height, b: Height): boolean {
  return a.blockNumber > b.blockNumber || (a.blockNumber === b.blockNumber && a.txNumber > b.txNumber)
}

/** A value with the position of the transaction that wrote it. */
export interface VersionedValue {
  readonly value: Uint8Array
  /** The serialized metadata entries (key-level endorsement policies), or undefined if there are none. */
  readonly metadata: Uint8Array | undefined
  readonly version: Height
}

/** A result of a range scan or query. */
export interface KeyedValue extends VersionedValue {
  readonly key: string
}

/**
 * The namespace of a key, which is a chaincode name. The hashes of a private collection use a namespace of the form
 * `chaincode\u0000collection` (see `hashedNamespace`), with the hex-encoded key hash as the key. Its values
 * use `chaincode$$pcollection` (see `privateNamespace`).
 */
export type Namespace = string

/** Iterates over entries in ascending byte order of their keys. It closes itself when exhausted; call `close` to stop early. */
export interface StateIterator {
  /** Returns up to `count` more entries. A store may return fewer; only an empty list marks the end. */
  next(count: number): Awaitable<readonly KeyedValue[]>
  close(): Awaitable<void>
}

/** Iterates over the results of a rich query. */
export interface StateQueryIterator extends StateIterator {
  /**
   * For a paginated query, returns the bookmark of the next page. It is called after the page has been read. As in
   * CouchDB, the last page has a bookmark too, which yields an empty page and the same bookmark.
   */
  bookmark?(): Awaitable<string>
  /** Returns how the results so far were found. */
  statistics?(): Awaitable<QueryStatistics>
  /**
   * Makes the query read earlier values instead of those that commits have written since. The peer calls it before `next`, for a
   * store without snapshots. Without this method, such a query fails if a commit changes its namespace. `openJsonQuery` provides it.
   */
  useEarlier?(values: EarlierValues): void
}

/** What commits have overwritten in one namespace since a snapshot. A commit adds to it before it writes to the store. */
export interface EarlierValues {
  /** Whether a key has been created, changed or deleted. */
  has(key: string): boolean
  /** Returns a function that returns the earlier values that it has not returned yet. A key that was absent has none. */
  follow(): () => readonly KeyedValue[]
}

/** How a rich query was run. */
export interface QueryStatistics {
  /** The name of the index that was used, if any. */
  readonly index: string | undefined
  /** The number of values that were read from the store. */
  readonly examined: number
}

/** An index on fields of the JSON values in a namespace. In a store, it changes the cost of a query, but never its results. */
export interface IndexDefinition {
  readonly name: string
  /** CouchDB's design document, without `_design/`. A query's `use_index` refers to it. */
  readonly designDocument?: string | undefined
  /** Dotted field names, such as `address.city`, with the most significant first. A backslash escapes a dot. */
  readonly fields: readonly string[]
}

/** The size at which a page of values ends, so that its memory does not depend on how large the values are. */
export const STATE_PAGE_BYTES = 4 << 20

/** Read access to the world state. */
export interface StateReader {
  get(namespace: Namespace, key: string): Awaitable<VersionedValue | undefined>
  /**
   * Returns the values in the same order as `keys`. Validation asks for up to 128 keys in a call.
   *
   * @param maxBytes lets the store end the list early, once it has read about this much. It must answer the first key.
   */
  getMany(namespace: Namespace, keys: readonly string[], maxBytes?: number): Awaitable<readonly (VersionedValue | undefined)[]>
  /** Scans from `start` (inclusive) to `end` (exclusive). An empty `end` means the end of the namespace. */
  range(namespace: Namespace, start: string, end: string): StateIterator
  /**
   * Runs a query in the store's own query language. Required if `capabilities.richQuery` is set. Results are not
   * protected against phantom reads.
   *
   * The query and the bookmark are hostile input. If the store cannot run them, the iterator throws an error with the duty
   * `fix-input`, which the chaincode may handle. Any other error counts as a failure of the store. No error may quote a value.
   */
  query?(namespace: Namespace, query: string, page?: { readonly size: number; readonly bookmark: string }): StateQueryIterator
}

/** A consistent view of the state that later commits do not affect. The caller must release it. */
export interface StateSnapshot extends StateReader {
  readonly height: Height | undefined
  /**
   * Like `StateDB.entries`. Provide it only if the view lasts for hours, whatever is committed meanwhile. Without it, commits wait while the
   * peer writes a ledger snapshot.
   */
  allEntries?(): AsyncIterable<StateWrite & { value: Uint8Array }>
  release(): Awaitable<void>
}

/** A write or deletion in a commit batch. */
export interface StateWrite {
  readonly namespace: Namespace
  readonly key: string
  /** The new value, or undefined to delete the key and its metadata. */
  readonly value: Uint8Array | undefined
  readonly metadata: Uint8Array | undefined
  readonly version: Height
}

/** Earlier values of keys, by namespace. A key may have a current value, which stays. */
export type ErasedValues = ReadonlyMap<Namespace, readonly { readonly key: string; readonly value: Uint8Array }[]>

/** The world state of one channel: versioned key-value pairs in namespaces, updated with one atomic batch per block. */
export interface StateDB extends StateReader {
  readonly capabilities: {
    /** Whether the store has `snapshot()`. If it has not, the peer keeps overwritten values for its readers. */
    readonly snapshot: boolean
    readonly richQuery: boolean
    /** Whether the state survives a restart of the process. */
    readonly durable: boolean
  }
  /** Describes damage that the store has found in itself. The peer then rebuilds it. */
  readonly damage?: string | undefined
  /** Checks the store's own checksums in short steps, and throws STATE_DB_CORRUPT if one fails. The scrub calls it before it reads the store. */
  verify?(): AsyncIterable<void>
  /** Called by the peer before any other method. It must do nothing if the provider has opened the store already. */
  open(): Promise<void>
  close(): Promise<void>
  /** Returns the save point of the last committed batch, or undefined if the store is new. */
  savePoint(): Awaitable<Height | undefined>
  /**
   * Returns a view of the last commit. The peer takes one for each endorsement or query, so thousands can be open at once. Call it only if
   * `capabilities.snapshot` is set, because any other store may be a {@link StateDBWithoutSnapshots}.
   */
  snapshot(): Awaitable<StateSnapshot>
  /**
   * Atomically applies the writes and records the save point. Batches arrive in ascending order of height. They need
   * not be synced to disk, because the peer replays lost batches from the block store.
   *
   * After an error with duty `retry` or `ask-status`, the peer reads `savePoint` and commits again only if the batch is missing. A batch
   * must therefore not be applied after `savePoint` has reported it missing.
   */
  commit(writes: readonly StateWrite[], savePoint: Height): Awaitable<void>
  /**
   * Removes the deleted and overwritten values of these namespaces from the store's files. The peer calls it after private
   * data has expired or was purged, one call at a time, while reads and commits go on. Omit it if no such values remain.
   *
   * @param values lets the store do less: of a namespace in this map, only the listed values and what was derived from them must go
   */
  erase?(namespaces: readonly Namespace[], values?: ErasedValues): Promise<void>
  /**
   * Replaces the indexes of a namespace, and resolves when they are built. Commits and queries continue meanwhile. The
   * peer calls it after each start and each change of a chaincode, so indexes that exist already must be kept.
   */
  setIndexes?(namespace: Namespace, indexes: readonly IndexDefinition[]): Promise<void>
  /** Yields every entry, ordered by namespace and then by key. It is used for state hashes, snapshots and audits. */
  entries(): AsyncIterable<StateWrite & { value: Uint8Array }>
}

/**
 * What a store implements if it declares `snapshot: false`. It is a type of its own so that a wrapper of another store can forward
 * `snapshot` without a check: the host calls the wrapper's method only if the store has one.
 */
export type StateDBWithoutSnapshots = Omit<StateDB, 'snapshot'>

/** Opens the state databases of a peer, one per channel. */
export interface StateDBProvider {
  open(channel: string): Promise<StateDB>
  /**
   * Opens an empty store beside the channel's own, in which `heddle node rebuild` builds a new state. It discards what an
   * interrupted rebuild has left. Without this method, a rebuild needs the channel's own store to be empty.
   */
  openStaging?(channel: string): Promise<StateDB>
  /**
   * Makes the staging store the channel's own, and deletes the previous one. Both are closed. After a crash, `open` must
   * return one of the two, or an empty store. Required with `openStaging`.
   */
  promoteStaging?(channel: string): Promise<void>
  close(): Promise<void>
}

/** What the `create` of a plugin may return if the plugin declares `snapshot: false`. */
export interface StateDBProviderWithoutSnapshots extends Omit<StateDBProvider, 'open' | 'openStaging'> {
  open(channel: string): Promise<StateDBWithoutSnapshots>
  openStaging?(channel: string): Promise<StateDBWithoutSnapshots>
}

/** An index for the rich queries of a chaincode. */
export interface ChaincodeIndex extends IndexDefinition {
  /** The private collection whose values are indexed. Default: the public state. */
  readonly collection?: string | undefined
  /** CouchDB's `partial_filter_selector`. A query that names the index gets only the values that match it. */
  readonly partialFilter?: Readonly<Record<string, unknown>> | undefined
}
