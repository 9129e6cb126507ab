import type { StateDB } from '@heddle/api'
import {
  type Height,
  isAbove,
  StateError,
  type StateIterator,
  type StateQueryIterator,
  type StateSnapshot,
  type StateWrite,
  type VersionedValue,
} from '@heddle/api/state-db'
import type { QueryPosition } from '../rich-query/bookmark.ts'
import { openJsonQuery } from '../rich-query/open-json-query.ts'
import type { JsonQuery } from '../rich-query/parse-query.ts'
import type { Candidates } from '../rich-query/query-source.ts'
import { valueChecksum } from '../value-checksum.ts'
import { type RowPage, readPages } from './read-pages.ts'
import { statePath, statePathEnd } from './state-path.ts'

/** A stored value with its namespace and key. */
export type StateEntry = StateWrite & VersionedValue

/** A commit sends its writes in requests of about this size. Each write counts as at least the second, which bounds their number. */
const WRITE_REQUEST_BYTES = 4 << 20
const MIN_WRITE_BYTES = 4 << 10

const isAtMost = (a: Height | undefined, b: Height | undefined): boolean => a === undefined || (b !== undefined && !isAbove(a, b))
const describe = (height: Height | undefined): string => (height === undefined ? 'no block' : `block ${height.blockNumber}`)

/**
 * The base of a state database in a server. A subclass reads and writes entries by their `statePath`. This class provides
 * the rest of the port, and tracks the save point in order to notice a server that has lost or gained blocks.
 */
export abstract class RemoteStateDB implements StateDB {
  static readonly capabilities = { durable: true, snapshot: false, richQuery: true, remote: true } as const
  readonly capabilities = RemoteStateDB.capabilities
  /** Identifies the database in messages. */
  protected readonly label: string
  /** The server's save point is at least the first, which it has confirmed, and at most the second, which it was sent. */
  #confirmed: Height | undefined
  #sent: Height | undefined
  #isClosed = false

  /** @param savePoint the save point that the server has now */
  protected constructor(label: string, savePoint: Height | undefined) {
    this.label = label
    this.#confirmed = savePoint
    this.#sent = savePoint
  }

  abstract getMany(
    namespace: string,
    keys: readonly string[],
    maxBytes?: number,
  ): Promise<readonly (VersionedValue | undefined)[]>
  /** Returns up to `limit` entries in order, from the path `from` (inclusive) to `to` (exclusive; undefined for no end). */
  protected abstract scan(from: string, to: string | undefined, limit: number): Promise<RowPage<StateEntry>>
  /** See `QuerySource.find`. */
  protected abstract find(namespace: string, query: JsonQuery, after: QueryPosition | undefined): Candidates | undefined
  /** Asks the server for its save point, after it has finished or discarded any interrupted commit. */
  protected abstract readSavePoint(): Promise<Height | undefined>
  /**
   * Atomically applies the last write to each path, if the server's save point is still `previous`.
   *
   * @throws StateError STATE_DB_OUTCOME_UNKNOWN if it is not, or if the response was lost
   */
  protected abstract write(
    writes: ReadonlyMap<string, StateWrite>,
    savePoint: Height,
    previous: Height | undefined,
  ): Promise<void>

  /** Does nothing, because the provider opens the database. */
  async open(): Promise<void> {}

  async close(): Promise<void> {
    this.#isClosed = true
  }

  async get(namespace: string, key: string): Promise<VersionedValue | undefined> {
    return (await this.getMany(namespace, [key]))[0]
  }

  range(namespace: string, start: string, end: string): StateIterator {
    return this.#scan(statePath(namespace, start), end === '' ? statePathEnd(namespace) : statePath(namespace, end))
  }

  query(namespace: string, query: string, page?: { readonly size: number; readonly bookmark: string }): StateQueryIterator {
    const range = (start: string): StateIterator => this.range(namespace, start, '')
    return openJsonQuery({ range, find: (parsed, after) => this.find(namespace, parsed, after) }, query, page)
  }

  async *entries(): AsyncIterable<StateEntry> {
    const pages = this.#scan('', undefined)
    for (let page = await pages.next(Infinity); page.length > 0; page = await pages.next(Infinity)) yield* page
  }

  async savePoint(): Promise<Height | undefined> {
    const found = await this.checkSavePoint(() => this.readSavePoint())
    if (isAtMost(this.#confirmed, found)) this.#confirmed = found
    return found
  }

  /** Returns a view that is not isolated from commits. */
  async snapshot(): Promise<StateSnapshot> {
    return {
      height: await this.savePoint(),
      get: (namespace, key) => this.get(namespace, key),
      getMany: (namespace, keys) => this.getMany(namespace, keys),
      range: (namespace, start, end) => this.range(namespace, start, end),
      query: (namespace, query, page) => this.query(namespace, query, page),
      release: () => {},
    }
  }

  async commit(writes: readonly StateWrite[], savePoint: Height): Promise<void> {
    const last = this.#confirmed
    if (isAtMost(savePoint, last)) {
      const message = `cannot commit block ${savePoint.blockNumber}: the state is at ${describe(last)}`
      throw new StateError('STATE_DB_NOT_ASCENDING', message, { savePoint, last })
    }
    this.#sent = savePoint
    await this.write(new Map(writes.map((write) => [statePath(write.namespace, write.key), write])), savePoint, last)
    this.#confirmed = savePoint
  }

  /**
   * Runs a read that also returns the server's save point, and checks that this peer wrote it. Take both from the same statement or
   * response: after a failover or a restore the server has older values, and a proxy hides that by keeping the connection open.
   *
   * @throws StateError STATE_DB_DIVERGED
   */
  protected async checkedRead<T>(read: () => Promise<readonly [savePoint: Height | undefined, result: T]>): Promise<T> {
    const confirmed = this.#confirmed
    const [found, result] = await read()
    const isAhead = !isAtMost(found, this.#sent)
    if (isAtMost(confirmed, found) && !isAhead) return result
    const cause = isAhead ? 'another process writes to it, such as a copy of this peer' : 'the server has lost data'
    const message = `${this.label} is at ${describe(found)}, but the peer has written ${describe(confirmed)}: ${cause}`
    throw new StateError('STATE_DB_DIVERGED', message, { found, expected: confirmed, isAhead })
  }

  /** A `checkedRead` of the save point alone. */
  protected checkSavePoint(read: () => Promise<Height | undefined>): Promise<Height | undefined> {
    return this.checkedRead(() => read().then((found) => [found, found]))
  }

  /**
   * Returns an entry that was read, if it matches its `valueChecksum`.
   *
   * @throws StateError STATE_DB_CORRUPT
   */
  protected verified(entry: StateEntry, checksum: unknown): StateEntry {
    const { namespace, key, value, metadata, version } = entry
    if (valueChecksum(namespace, key, value, metadata, version) === checksum) return entry
    const message = `${this.label}: a value in namespace ${JSON.stringify(namespace)} was changed outside the peer; rebuild the peer's state`
    throw new StateError('STATE_DB_CORRUPT', message, { namespace })
  }

  /** Divides writes into requests. With the values and metadata that a block retains, they can exceed the length of a string. */
  protected *requestsOf(writes: Iterable<StateWrite>): Iterable<StateWrite[]> {
    let request: StateWrite[] = []
    let bytes = 0
    for (const write of writes) {
      const { namespace, key, value, metadata } = write
      request.push(write)
      bytes += Math.max(namespace.length + key.length + (value?.length ?? 0) + (metadata?.length ?? 0), MIN_WRITE_BYTES)
      if (bytes < WRITE_REQUEST_BYTES) continue
      yield request
      request = []
      bytes = 0
    }
    if (request.length > 0) yield request
  }

  /** @throws StateError STATE_DB_CLOSED */
  protected assertOpen(): void {
    if (this.#isClosed) throw new StateError('STATE_DB_CLOSED', `${this.label} is closed`)
  }

  #scan(from: string, to: string | undefined): ReturnType<typeof readPages<StateEntry>> {
    return readPages<StateEntry>(async (last, limit) => {
      // A key's immediate successor is the key followed by a zero byte.
      const start = last === undefined ? from : statePath(last.namespace, `${last.key}\0`)
      return to !== undefined && Buffer.from(start).compare(Buffer.from(to)) >= 0 ? [] : this.scan(start, to, limit)
    })
  }
}
