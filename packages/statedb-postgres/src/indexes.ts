import { createHash } from 'node:crypto'
import { type IndexDefinition, STATE_PAGE_BYTES, type StateIterator, type StateWrite } from '@heddle/api/state-db'
import { asBuffer, Mutex } from '@heddle/api/utilities'
import {
  documentOf,
  type IndexRange,
  type IndexRow,
  type IndexScan,
  OrderedIndex,
  readPages,
  type StateEntry,
  splitStatePath,
  statePath,
} from '@heddle/storage'
import { indexMark, type Read } from './marks.ts'
import type { Session } from './pool.ts'
import { columnsOf, joinPath, type PathColumns, splitPath, upToBytes } from './schema.ts'
import type { Use } from './snapshots.ts'

/** The number of values that a build indexes, and of entries that a removal deletes, while commits wait. */
const BUILD_STEP = 256
const REMOVE_STEP = 10_000

/** What indexes need from their store. */
export interface IndexDeps {
  /** The quoted name of the schema. */
  readonly schema: string
  readonly use: Use
  range(namespace: string, start: string): StateIterator
  /** Held by each commit. */
  readonly commits: Mutex
}

interface Index {
  readonly id: string
  ordered: OrderedIndex
  isBuilt: boolean
}

/** Returns the `index_id` of an index's entries. It changes with their encoding. */
function idOf(namespace: string, { id }: OrderedIndex): string {
  return String(createHash('sha256').update(`${id} ${namespace}`).digest().readBigInt64BE())
}

/**
 * The indexes of a schema, as rows of one table with a B-tree. The peer computes each entry, because PostgreSQL can
 * neither order JSON values as CouchDB does nor index a long one.
 */
export class Indexes {
  private readonly deps: IndexDeps
  private readonly changes = new Mutex()
  /** The indexes that commits maintain, by namespace. */
  private readonly byNamespace = new Map<string, Index[]>()

  constructor(deps: IndexDeps) {
    this.deps = deps
  }

  /** Adopts the indexes that are built. One in another encoding is marked as unbuilt, because commits will not maintain it. */
  async load(session: Session): Promise<void> {
    const { schema } = this.deps
    type Row = { id: string; namespace: Buffer; definition: string }
    const text = `SELECT * FROM ${schema}.indexes WHERE is_built AND ${indexMark(schema, 'id')} = ${indexMark(schema, '0')}`
    for (const row of await session.query<Row>(text)) {
      const namespace = row.namespace.toString()
      const ordered = new OrderedIndex(JSON.parse(row.definition) as IndexDefinition)
      if (idOf(namespace, ordered) === row.id)
        this.byNamespace.set(namespace, [...this.of(namespace), { id: row.id, ordered, isBuilt: true }])
      else await session.query(`UPDATE ${schema}.indexes SET is_built = false WHERE id = $1`, [row.id])
    }
  }

  /** Returns the indexes that are built now, for `built`. */
  allBuilt(): ReadonlySet<{ readonly id: string }> {
    return new Set([...this.byNamespace.values()].flat().filter(({ isBuilt }) => isBuilt))
  }

  /** @param among for a snapshot, the indexes that were built when it began. It lacks entries of the others. */
  built(namespace: string, among?: ReadonlySet<object>): OrderedIndex[] {
    return this.of(namespace).flatMap((index) => (index.isBuilt && among?.has(index) !== false ? index.ordered : []))
  }

  set(namespace: string, definitions: readonly IndexDefinition[]): Promise<void> {
    return this.changes.run(async () => {
      const wanted = new Map(definitions.map((each) => new OrderedIndex(each)).map((each) => [idOf(namespace, each), each]))
      const kept = this.of(namespace).filter(({ id, isBuilt }) => isBuilt && wanted.has(id))
      const { schema } = this.deps
      // Obsolete indexes are marked as unbuilt first, in case the peer stops here.
      const obsolete = await this.query<{ id: string }>(
        `UPDATE ${schema}.indexes SET is_built = false WHERE namespace = $1 AND id <> ALL($2) RETURNING id`,
        [Buffer.from(namespace), kept.map(({ id }) => id)],
      )
      await this.deps.commits.run(() => this.byNamespace.set(namespace, kept))
      for (const { id } of obsolete) await this.remove(id)
      for (const [id, ordered] of wanted) {
        const index = kept.find((each) => each.id === id)
        if (index === undefined) await this.build(namespace, { id, ordered, isBuilt: false })
        else index.ordered = ordered
      }
    })
  }

  /** Replaces the entries of written keys, in the transaction of their commit. */
  async update(session: Session, writes: readonly StateWrite[]): Promise<void> {
    const indexed = writes.filter(({ namespace }) => this.of(namespace).length > 0)
    if (indexed.length === 0) return
    const paths = indexed.map(({ namespace, key }) => splitPath(statePath(namespace, key)))
    await session.query(
      `DELETE FROM ${this.deps.schema}.index_entries WHERE (head, tail_hash) IN (SELECT * FROM unnest($1::bytea[], $2::bytea[]))`,
      columnsOf(paths.map(({ head, tailHash }) => [head, tailHash])),
    )
    await this.insert(session, indexed, (namespace) => this.of(namespace))
  }

  scan(namespace: string, index: OrderedIndex, { from, to, descending, after }: IndexRange, read: Read): IndexScan {
    const [beyond, order] = descending ? ['<', 'DESC'] : ['>', 'ASC']
    return readPages<IndexRow>(async (last = after, limit) => {
      const { head, tail } = splitPath(statePath(namespace, last?.key ?? ''))
      // The scan starts at its row only if the B-tree is given no other bound on that side.
      const start = `(entry, head) ${beyond}= ($4, $5) AND (entry, head, tail) ${beyond} ($4, $5, $6)`
      const bounds = last === undefined ? 'entry >= $3 AND entry < $4' : `${start} AND entry ${descending ? '>=' : '<'} $3`
      const values =
        last === undefined ? [from, to].map(asBuffer) : [asBuffer(descending ? from : to), asBuffer(last.entry), head, tail]
      const columns = `entry ${order}, head ${order}, tail ${order}`
      const query = `SELECT entry, head, tail FROM ${this.deps.schema}.index_entries WHERE index_id = $1 AND head <> '' AND ${bounds}
        ORDER BY ${columns} LIMIT $2`
      const text = upToBytes(query, 'length(tail)', columns, String(STATE_PAGE_BYTES))
      const mark = indexMark(this.deps.schema, '$1')
      const found = await read<PathColumns & { entry: Buffer }>(mark, text, [idOf(namespace, index), limit, ...values])
      const rows = found.map((row) => ({ entry: row.entry, key: splitStatePath(joinPath(row)).key }))
      return { rows, isCut: found.at(-1)?.is_cut ?? false }
    })
  }

  /** Indexes the existing values in short steps between commits. Commits maintain the index from the first step on. */
  private async build(namespace: string, index: Index): Promise<void> {
    const { schema, commits, range, use } = this.deps
    const definition = JSON.stringify(index.ordered.definition)
    // A restore can leave entries without their row in `indexes`.
    await this.remove(index.id)
    await this.query(`INSERT INTO ${schema}.indexes VALUES ($1, $2, $3, false)`, [index.id, Buffer.from(namespace), definition])
    await commits.run(() => this.of(namespace).push(index))
    for (let start: string | undefined = ''; start !== undefined; ) {
      start = await commits.run(async () => {
        const entries = await range(namespace, start!).next(BUILD_STEP)
        if (entries.length === 0) return undefined
        await use((session) => this.insert(session, entries as readonly StateEntry[], () => [index]))
        return `${entries.at(-1)!.key}\0`
      })
    }
    const finish = `WITH built AS (UPDATE ${schema}.indexes SET is_built = true WHERE id = $1 RETURNING id)
      INSERT INTO ${schema}.index_entries SELECT id, '', '', '', ${indexMark(schema, '0')} FROM built`
    await commits.run(() => this.query(finish, [index.id]))
    index.isBuilt = true
  }

  private async remove(id: string): Promise<void> {
    const { schema, commits } = this.deps
    const step = `DELETE FROM ${schema}.index_entries
      WHERE ctid = ANY(ARRAY(SELECT ctid FROM ${schema}.index_entries WHERE index_id = $1 LIMIT ${REMOVE_STEP})) RETURNING 1`
    for (let deleted = 1; deleted > 0; ) deleted = (await commits.run(() => this.query(step, [id]))).length
    await this.query(`DELETE FROM ${schema}.indexes WHERE id = $1`, [id])
  }

  private async insert(
    session: Session,
    writes: readonly StateWrite[],
    indexesOf: (namespace: string) => readonly Index[],
  ): Promise<void> {
    const rows = writes.flatMap(({ namespace, key, value }) => {
      const document = value && documentOf(key, value)
      const { head, tailHash, tail } = splitPath(statePath(namespace, key))
      return indexesOf(namespace).flatMap(({ id, ordered }) => {
        const entry = ordered.entry(document)
        return entry === undefined ? [] : [[id, asBuffer(entry), head, tailHash, tail]]
      })
    })
    if (rows.length === 0) return
    await session.query(
      `INSERT INTO ${this.deps.schema}.index_entries
        SELECT * FROM unnest($1::bigint[], $2::bytea[], $3::bytea[], $4::bytea[], $5::bytea[]) ON CONFLICT DO NOTHING`,
      columnsOf(rows),
    )
  }

  private of(namespace: string): Index[] {
    return this.byNamespace.get(namespace) ?? []
  }

  private query<R>(text: string, values: readonly unknown[]): Promise<R[]> {
    return this.deps.use((session) => session.query<R>(text, values))
  }
}
