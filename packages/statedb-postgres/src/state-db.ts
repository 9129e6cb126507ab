import {
  type Height,
  type IndexDefinition,
  STATE_PAGE_BYTES,
  type StateDB,
  StateError,
  type StateWrite,
} from '@heddle/api/state-db'
import { asBuffer, Mutex } from '@heddle/api/utilities'
import {
  type Candidates,
  type ConnectionShare,
  type FieldCondition,
  findInIndexes,
  type IndexedSource,
  type JsonQuery,
  type QueryPosition,
  RemoteStateDB,
  type RetainableReader,
  type RowPage,
  readPages,
  type StateEntry,
  statePath,
  statePathEnd,
  valueChecksum,
  withSnapshots,
} from '@heddle/storage'
import { type Bind, documentFilter } from './filter.ts'
import { Indexes } from './indexes.ts'
import { advanceMarks, commonMark, decodeMark, queryWithMark, type Read, stateMark } from './marks.ts'
import { inTransaction, type Pool, type Session } from './pool.ts'
import { type Cut, columnsOf, documentColumn, entryOf, type StateRow, splitPath, upToBytes } from './schema.ts'
import type { Snapshot, Snapshots, Use } from './snapshots.ts'

const COLUMNS = 'head, tail, value, metadata, block, tx, checksum'
const ROW_BYTES = 'length(tail) + length(value) + coalesce(length(metadata), 0)'

/** The connections of a peer, and the two shares of them that slow reads may hold. */
export interface Connections {
  readonly pool: Pool
  readonly snapshots: Snapshots
  /** For scans with a filter, which may read a whole namespace in one statement. */
  readonly filters: ConnectionShare
}

/**
 * The state of one channel in one schema. A commit is one transaction, which also updates the indexes and the save point.
 *
 * Further instances serve the readers between two commits. They use any connection until `retain` moves them to a snapshot.
 */
export class PostgresStateDB extends RemoteStateDB implements RetainableReader {
  private readonly connections: Connections
  private readonly schema: string
  /** In an instance for readers, the one that commits. */
  private readonly writer: PostgresStateDB | undefined
  private readonly indexes: Indexes
  private readonly commits = new Mutex()
  /** Whether the server may still be running a commit whose response was lost. */
  private isInDoubt = false
  private retained: Snapshot | undefined
  private retainedIndexes: ReadonlySet<object> | undefined

  private constructor(
    connections: Connections,
    schema: string,
    label: string,
    savePoint: Height | undefined,
    writer?: PostgresStateDB,
  ) {
    super(label, savePoint)
    this.connections = connections
    this.schema = schema
    this.writer = writer
    const range = (namespace: string, start: string) => this.range(namespace, start, '')
    this.indexes = writer?.indexes ?? new Indexes({ schema, use: this.use, range, commits: this.commits })
  }

  /** @param schema the quoted name of a schema that exists */
  static open(connections: Connections, schema: string, label: string): Promise<StateDB> {
    return connections.pool.use(async (session) => {
      // A killed peer may have left a commit running.
      const db = new PostgresStateDB(connections, schema, label, await savePointIn(session, schema, label, true))
      await db.indexes.load(session)
      return withSnapshots(db, () => new PostgresStateDB(connections, schema, label, undefined, db))
    })
  }

  async retain(): Promise<boolean> {
    this.retainedIndexes = this.indexes.allBuilt()
    const { writer, schema, label } = this
    const fix = (session: Session) => writer!.checkSavePoint(() => savePointIn(session, schema, label, false))
    this.retained = await this.connections.snapshots.begin(writer!.use, fix)
    return this.retained !== undefined
  }

  release(): void {
    this.retained?.end()
  }

  async getMany(
    namespace: string,
    keys: readonly string[],
    maxBytes = Number.MAX_SAFE_INTEGER,
  ): Promise<(StateEntry | undefined)[]> {
    if (keys.length === 0) return []
    const paths = keys.map((key) => splitPath(statePath(namespace, key))).map(({ head, tailHash }) => [head, tailHash])
    // The limit keeps the planner from joining in any other way than by one lookup for each key.
    const lookups = `SELECT n::int, ${COLUMNS} FROM unnest($1::bytea[], $2::bytea[]) WITH ORDINALITY AS keys (h, t, n),
      LATERAL (SELECT * FROM ${this.schema}.state WHERE head = h AND tail_hash = t LIMIT 1) AS found`
    const text = upToBytes(lookups, ROW_BYTES, 'n', '$3::bigint')
    const rows = await this.read<StateRow & { n: number }>(stateMark(this.schema), text, [...columnsOf(paths), maxBytes])
    const found = new Map(rows.map((row) => [row.n - 1, this.decode(row)]))
    const last = rows.at(-1)
    return Array.from({ length: last?.is_cut ? last.n : keys.length }, (_, i) => found.get(i))
  }

  setIndexes(namespace: string, indexes: readonly IndexDefinition[]): Promise<void> {
    return this.indexes.set(namespace, indexes)
  }

  /** Frees the space of dead rows for reuse, and replaces the planner's statistics, which hold samples of whole values. */
  async erase(): Promise<void> {
    // VACUUM keeps the rows that an open snapshot can see.
    await this.connections.snapshots.drain()
    // ANALYZE would keep the old statistics of an empty table, but each has its mark.
    const text = `VACUUM (ANALYZE) ${this.schema}.state, ${this.schema}.index_entries`
    await this.use((session) => session.query(text, [], { hasTimeout: false }))
  }

  protected async scan(
    from: string,
    to: string | undefined,
    limit: number,
    conditions: readonly FieldCondition[] = [],
  ): Promise<RowPage<StateEntry>> {
    const values: unknown[] = []
    const bind: Bind = (value) => `$${values.push(value)}`
    const bound = (path: string, onHead: string, onPath: string): string => {
      const { head, tail } = splitPath(path)
      const first = bind(head)
      return `head ${onHead} ${first} AND (head, tail) ${onPath} (${first}, ${bind(tail)})`
    }
    const tests = [bound(from, '>=', '>='), ...(to === undefined ? [] : [bound(to, '<=', '<')]), documentFilter(conditions, bind)]
    const query = `SELECT ${COLUMNS} FROM ${this.schema}.state WHERE head <> '' AND ${tests.join(' AND ')} ORDER BY head, tail LIMIT ${bind(limit)}`
    const text = upToBytes(query, ROW_BYTES, 'head, tail', bind(STATE_PAGE_BYTES))
    const read = () => this.read<StateRow>(stateMark(this.schema), text, values)
    const rows = await (conditions.length > 0 && this.retained === undefined ? this.connections.filters.run(read) : read())
    return { rows: rows.map((row) => this.decode(row)), isCut: rows.at(-1)?.is_cut ?? false }
  }

  protected find(namespace: string, query: JsonQuery, after: QueryPosition | undefined): Candidates {
    const range = (start: string) =>
      readPages<StateEntry>((last, limit) =>
        this.scan(statePath(namespace, last ? `${last.key}\0` : start), statePathEnd(namespace), limit, query.conditions),
      )
    const source: IndexedSource = {
      indexes: this.indexes.built(namespace, this.retainedIndexes),
      scan: (index, rows) => this.indexes.scan(namespace, index, rows, this.read),
      getMany: (keys, maxBytes) => this.getMany(namespace, keys, maxBytes),
      range: (start) => this.range(namespace, start, ''),
    }
    const start = after === undefined || query.sort.length > 0 ? '' : `${after.key}\0`
    return findInIndexes(source, query, after) ?? { ...range(start), order: 'key' }
  }

  protected readSavePoint(): Promise<Height | undefined> {
    // An index loses its mark only after it has left this list, which it does between commits.
    return this.commits.run(() => {
      const built = [...this.indexes.allBuilt()].map(({ id }) => id)
      return this.use((session) => savePointIn(session, this.schema, this.label, this.isInDoubt, built))
    })
  }

  protected async write(writes: ReadonlyMap<string, StateWrite>, savePoint: Height, previous: Height | undefined): Promise<void> {
    const commit = async (session: Session): Promise<void> => {
      if (!(await advanceMarks(session, this.schema, savePoint, previous)))
        throw new StateError('STATE_DB_OUTCOME_UNKNOWN', `${this.label} has an unexpected save point`)
      for (const chunk of this.requestsOf(writes.values())) {
        await this.writeRows(session, chunk)
        await this.indexes.update(session, chunk)
      }
    }
    try {
      await this.commits.run(() => this.use((session) => inTransaction(session, () => commit(session))))
      this.isInDoubt = false
    } catch (cause) {
      this.isInDoubt = true
      if (!(cause instanceof StateError) || cause.duty !== 'retry') throw cause
      throw new StateError('STATE_DB_OUTCOME_UNKNOWN', cause.message, {}, { cause })
    }
  }

  private async writeRows(session: Session, writes: readonly StateWrite[]): Promise<void> {
    const [deleted, written]: [unknown[][], unknown[][]] = [[], []]
    for (const write of writes) {
      const { namespace, key, value, metadata, version } = write
      const { head, tailHash, tail } = splitPath(statePath(namespace, key))
      if (value === undefined) {
        deleted.push([head, tailHash])
        continue
      }
      const checksum = valueChecksum(namespace, key, value, metadata, version)
      const stored = [asBuffer(value), metadata && asBuffer(metadata), version.blockNumber, version.txNumber, checksum]
      written.push([head, tailHash, tail, ...stored, documentColumn(write as StateEntry)])
    }
    if (deleted.length > 0) {
      await session.query(
        `DELETE FROM ${this.schema}.state WHERE (head, tail_hash) IN (SELECT * FROM unnest($1::bytea[], $2::bytea[]))`,
        columnsOf(deleted),
      )
    }
    if (written.length === 0) return
    await session.query(
      `INSERT INTO ${this.schema}.state SELECT * FROM unnest($1::bytea[], $2::bytea[], $3::bytea[],
          $4::bytea[], $5::bytea[], $6::bigint[], $7::bigint[], $8::bigint[], $9::jsonb[])
        ON CONFLICT (head, tail_hash) DO UPDATE SET (value, metadata, block, tx, checksum, document) =
          (excluded.value, excluded.metadata, excluded.block, excluded.tx, excluded.checksum, excluded.document)`,
      columnsOf(written),
    )
  }

  private decode(row: StateRow): StateEntry {
    return this.verified(entryOf(row), Number(row.checksum))
  }

  private readonly read: Read = <R>(...args: Parameters<Read>) =>
    this.use(async (session) => {
      const run = async (): Promise<[Height | undefined, (R & Cut)[]]> => {
        const { mark, rows } = await queryWithMark<R>(session, this.schema, ...args)
        return [savePointOf(mark, this.label), rows]
      }
      // The save point of a snapshot was checked when it began.
      const isSnapshot = this.retained !== undefined && session === (await this.retained.session)
      return isSnapshot ? (await run())[1] : (this.writer ?? this).checkedRead(run)
    })

  private readonly use: Use = async (task) => {
    if (this.writer === undefined) {
      this.assertOpen()
      return this.connections.pool.use(task)
    }
    if (this.retained === undefined) {
      const result = await this.writer.use(task)
      if (this.retained === undefined) return result
      // A commit has begun during the statement, which may have seen it.
    }
    return this.retained.use(task)
  }
}

/** @param awaitsCommit whether to wait for a transaction that has changed the save point to end */
async function savePointIn(
  session: Session,
  schema: string,
  label: string,
  awaitsCommit: boolean,
  indexIds?: readonly string[],
): Promise<Height | undefined> {
  if (awaitsCommit) await session.query(`SELECT FROM ${schema}.ledger FOR SHARE`)
  return savePointOf(await commonMark(session, schema, indexIds), label)
}

function savePointOf(mark: Buffer | null, label: string): Height | undefined {
  if (mark === null) throw new StateError('STATE_DB_DIVERGED', `${label} was emptied, or only partly restored`)
  return decodeMark(mark)
}
