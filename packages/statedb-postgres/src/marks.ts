// A restore fills one table after another, and an administrator can empty a single one. The save point in `ledger` therefore says
// nothing about the other tables. Each has its own copy, the mark: a row with an empty `head`, and the save point in `tail`.
// `index_entries` has one with the `index_id` 0, and one for each index that is built.

import type { Height } from '@heddle/api/state-db'
import type { Session } from './pool.ts'
import { type Cut, LEDGER_MARK } from './schema.ts'

/** Runs a query that `upToBytes` has wrapped, and checks the mark that the expression `mark` selects in the same statement. */
export type Read = <R>(mark: string, text: string, values: readonly unknown[]) => Promise<(R & Cut)[]>

export const stateMark = (schema: string): string => `(SELECT tail FROM ${schema}.state WHERE head = '' LIMIT 1)`

/** @param id an expression for the `index_id` */
export const indexMark = (schema: string, id: string): string =>
  `(SELECT tail FROM ${schema}.index_entries WHERE head = '' AND tail_hash = '' AND index_id = ${id} LIMIT 1)`

export function decodeMark(mark: Buffer): Height | undefined {
  const [blockNumber, txNumber] = mark.toString().split('.').map(Number)
  return mark.length === 0 ? undefined : { blockNumber: blockNumber!, txNumber: txNumber! }
}

const encodeMark = (height: Height | undefined): Buffer => Buffer.from(height ? `${height.blockNumber}.${height.txNumber}` : '')

/** Returns the rows of a query with the mark that the same statement has seen, which is null if it is missing or not the save point. */
export async function queryWithMark<R>(
  session: Session,
  schema: string,
  ...[mark, text, values]: Parameters<Read>
): Promise<{ mark: Buffer | null; rows: (R & Cut)[] }> {
  // The outer join returns the mark even if the query finds nothing, but does not promise to keep the order.
  const rows = await session.query<R & Cut & { mark: Buffer | null; place: number | null }>(
    `SELECT (SELECT ${LEDGER_MARK} FROM ${schema}.ledger WHERE ${LEDGER_MARK} = ${mark} LIMIT 1) AS mark, found.*
      FROM (SELECT) AS one LEFT JOIN (${text}) AS found ON true`,
    values,
  )
  return { mark: rows[0]!.mark, rows: rows.filter(({ place }) => place !== null).sort((a, b) => a.place! - b.place!) }
}

/** Returns the save point as a mark, or null unless the tables and the given indexes all have the same. */
export async function commonMark(session: Session, schema: string, indexIds: readonly string[] = []): Promise<Buffer | null> {
  const [row] = await session.query<{ mark: Buffer }>(
    `SELECT mark FROM (SELECT ${LEDGER_MARK} AS mark FROM ${schema}.ledger) AS saved WHERE mark = ${stateMark(schema)}
      AND mark = ALL (SELECT ${indexMark(schema, 'id')} FROM unnest($1::bigint[]) AS id)`,
    [['0', ...indexIds]],
  )
  return row?.mark ?? null
}

/** Moves the save point and the marks. If it returns false, not all were at `previous`, and the caller must roll back. */
export async function advanceMarks(
  session: Session,
  schema: string,
  next: Height,
  previous: Height | undefined,
): Promise<boolean> {
  const rows = await session.query(
    `WITH saved AS (UPDATE ${schema}.ledger SET block = $1, tx = $2 WHERE ${LEDGER_MARK} = $4 RETURNING 1),
      state AS (UPDATE ${schema}.state SET tail = $3 WHERE head = '' AND tail = $4 RETURNING 1),
      entries AS (UPDATE ${schema}.index_entries SET tail = $3 WHERE head = '' AND tail = $4 RETURNING index_id)
    SELECT FROM saved, state, entries WHERE index_id = 0`,
    [next.blockNumber, next.txNumber, encodeMark(next), encodeMark(previous)],
  )
  return rows.length > 0
}
