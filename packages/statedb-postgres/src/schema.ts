// The tables of a channel's schema. docs/reference/formats.md describes them for the reader of a database.

import { createHash } from 'node:crypto'
import { plainBytes } from '@heddle/api/model'
import { documentOf, type StateEntry, splitStatePath } from '@heddle/storage'

export const FORMAT = 2

/** The mark that the row of `ledger` corresponds to. */
export const LEDGER_MARK = "convert_to(concat_ws('.', block, tx), 'UTF8')"
/** A row of a B-tree has at most 2,704 bytes, and a row of `index_entries` also holds an entry of up to 1,700. */
const MAX_HEAD_BYTES = 800
/** Larger JSON values have no `jsonb` copy. */
const MAX_DOCUMENT_BYTES = 1 << 20
const EMPTY = Buffer.alloc(0)

/**
 * Returns the statements that create the tables of format 1, which `upgradeSchema` completes.
 *
 * A `statePath` of any length is split into `head`, which fits into an index, and `tail`, which is usually empty. The hash
 * of the tail completes the primary key. Rows are in path order when sorted by head and tail.
 */
export function createSchema(schema: string): string {
  return `
    CREATE SCHEMA IF NOT EXISTS ${schema};
    CREATE TABLE ${schema}.ledger (format int NOT NULL, owner text NOT NULL, block bigint, tx bigint);
    CREATE TABLE ${schema}.state (
      head bytea, tail_hash bytea, tail bytea NOT NULL,
      value bytea NOT NULL, metadata bytea, block bigint NOT NULL, tx bigint NOT NULL, checksum bigint NOT NULL,
      document jsonb,
      PRIMARY KEY (head, tail_hash)
    ) WITH (fillfactor = 80);
    CREATE TABLE ${schema}.indexes (id bigint PRIMARY KEY, namespace bytea NOT NULL, definition text NOT NULL, is_built bool NOT NULL);
    CREATE TABLE ${schema}.index_entries (
      index_id bigint, entry bytea NOT NULL, head bytea, tail_hash bytea, tail bytea NOT NULL,
      PRIMARY KEY (head, tail_hash, index_id)
    );
    CREATE INDEX index_entries_in_order ON ${schema}.index_entries (index_id, entry, head)`
}

/** Returns the statements that turn format 1 into 2. A table that is published for logical replication needs a primary key. */
export function upgradeSchema(schema: string): string {
  return `
    ALTER TABLE ${schema}.ledger DROP CONSTRAINT IF EXISTS ledger_pkey, ADD PRIMARY KEY (owner);
    UPDATE ${schema}.ledger SET format = ${FORMAT};
    INSERT INTO ${schema}.state SELECT '', '', ${LEDGER_MARK}, '', NULL, 0, 0, 0 FROM ${schema}.ledger;
    INSERT INTO ${schema}.index_entries SELECT id, '', '', '', ${LEDGER_MARK}
      FROM ${schema}.ledger, (SELECT 0 AS id UNION SELECT id FROM ${schema}.indexes WHERE is_built) AS built;
    CREATE OR REPLACE VIEW ${schema}.documents AS
      SELECT split_part(path, ' ', 1) AS namespace, substr(path, strpos(path, ' ') + 1) AS key, document, value, block, tx
      FROM ${schema}.state, encode(head || tail, 'escape') AS path WHERE head <> ''`
}

/** The columns that hold a path. */
export interface PathColumns {
  readonly head: Buffer
  readonly tail: Buffer
}

/** The columns of `state` that are read. The driver returns a bigint as text. */
export interface StateRow extends PathColumns {
  readonly value: Buffer
  readonly metadata: Buffer | null
  readonly block: string
  readonly tx: string
  readonly checksum: string
}

export function splitPath(path: string): PathColumns & { readonly tailHash: Buffer } {
  const bytes = Buffer.from(path)
  if (bytes.length <= MAX_HEAD_BYTES) return { head: bytes, tail: EMPTY, tailHash: EMPTY }
  const tail = bytes.subarray(MAX_HEAD_BYTES)
  return { head: bytes.subarray(0, MAX_HEAD_BYTES), tail, tailHash: createHash('sha256').update(tail).digest() }
}

export function joinPath({ head, tail }: PathColumns): string {
  return (tail.length === 0 ? head : Buffer.concat([head, tail])).toString()
}

export function entryOf(row: StateRow): StateEntry {
  return {
    ...splitStatePath(joinPath(row)),
    value: plainBytes(row.value),
    metadata: row.metadata === null ? undefined : plainBytes(row.metadata),
    version: { blockNumber: Number(row.block), txNumber: Number(row.tx) },
  }
}

/** Returns the text for the `document` column, or null if the value is not a JSON object or `jsonb` cannot hold it. */
export function documentColumn({ key, value }: StateEntry): string | null {
  const document = value.length > MAX_DOCUMENT_BYTES ? undefined : documentOf(key, value)
  const text = document && JSON.stringify({ ...document, _id: undefined })
  // `jsonb` refuses NUL and lone surrogates, which are the only surrogates that `JSON.stringify` escapes.
  return text === undefined || /\\u(0000|d[89a-f])/.test(text) ? null : text
}

/** The column that `upToBytes` adds: whether it omits any rows after this one. */
export interface Cut {
  readonly is_cut: boolean
}

/**
 * Wraps a query so that its rows end with the one that reaches a total size. PostgreSQL knows the length of a value without
 * reading it. The column `place` numbers the rows.
 *
 * @param size an expression for the bytes of a row
 * @param order the query's order
 */
export function upToBytes(query: string, size: string, order: string, maxBytes: string): string {
  return `SELECT *, total >= ${maxBytes} AS is_cut FROM (
      SELECT *, sum(${size}) OVER earlier AS total, (row_number() OVER earlier)::int AS place FROM (${query}) AS page
      WINDOW earlier AS (ORDER BY ${order} ROWS UNBOUNDED PRECEDING)
    ) AS sized WHERE total - (${size}) < ${maxBytes}`
}

/** Transposes rows into one array for each column, which is what `unnest` takes. There must be at least one row. */
export function columnsOf(rows: readonly (readonly unknown[])[]): unknown[][] {
  return rows[0]!.map((_, i) => rows.map((row) => row[i]))
}
