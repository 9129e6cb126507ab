// Every read asks for the witnesses in the same request, so one server answers for both, whatever a proxy does.
//
// The ledger document has the save point. Replication copies documents in no fixed order, so a replica can have that document and still
// lack others. It never copies the local document `ORIGIN_ID`, which therefore tells the database that the peer wrote from any replica.

import { STATE_PAGE_BYTES, StateError } from '@heddle/api/state-db'
import { fitting } from './client.ts'
import { LEDGER_ID, type LedgerDocument, ORIGIN_ID, type ValueDocument } from './documents.ts'

export const MAX_DOCUMENTS_PER_REQUEST = 256
export const WITNESSES = { keys: [LEDGER_ID, ORIGIN_ID], include_docs: true, conflicts: true }

/** A row of `_all_docs` or a view. A requested ID that never existed has no value, and a deleted document is null. */
export interface Row<D = ValueDocument> {
  readonly id?: string
  readonly key: string
  readonly value?: { readonly rev: string; readonly deleted?: boolean }
  readonly doc?: D | null
  readonly error?: string
}

/** The response to several queries in one request. */
export interface Results<R = Row> {
  readonly results: readonly { readonly rows: R[]; readonly update_seq?: string }[]
}

/** Runs queries on `_all_docs`, and returns their results if the witnesses in the same response are the expected ones. */
export type Query = (
  queries: readonly { readonly keys?: readonly string[]; readonly [option: string]: unknown }[],
  maxBytes?: number,
) => Promise<Results['results']>

/** Returns the ledger document among the rows of `WITNESSES`, or undefined if they are missing or come from a replica. */
export function ledgerIn(rows: readonly Row<unknown>[]): LedgerDocument | undefined {
  const [ledger, local] = rows.map(({ doc }) => doc) as [LedgerDocument | null, { origin: string } | null]
  // A conflict shows that another database was replicated or restored into this one.
  return ledger?._conflicts === undefined && ledger?.origin === local?.origin ? (ledger ?? undefined) : undefined
}

/** A failed read must never pass for an absent key. */
export function assertAnswered(label: string, queries: Parameters<Query>[0], { results }: Results): void {
  const isAnswered = ({ keys }: (typeof queries)[number], i: number): boolean =>
    results[i]?.rows.every(({ error }) => error === undefined || error === 'not_found') === true &&
    (keys === undefined || results[i].rows.length === keys.length)
  if (!queries.every(isAnswered)) throw new StateError('STATE_DB_UNAVAILABLE', `${label} did not return all requested documents`)
}

/** Returns one row for each ID. IDs are always sent in a request's body, because the length of a URL is limited. */
export async function* rowsOf(
  query: Query,
  ids: readonly string[],
  withDocuments: boolean,
  attachments = false,
): AsyncGenerator<Row, undefined> {
  let limit = MAX_DOCUMENTS_PER_REQUEST
  for (let at = 0; at < ids.length; ) {
    let length = 0
    const wanted = ids.slice(at, at + limit).filter((id, i) => {
      length += id.length
      return i === 0 || length <= STATE_PAGE_BYTES
    })
    const { result: rows, isCut } = await fitting(wanted.length, async (count, maxBytes) => {
      const lookup = { keys: wanted.slice(0, count).map((id) => id.toWellFormed()), include_docs: withDocuments, attachments }
      return (await query([lookup], maxBytes))[0]!.rows
    })
    yield* rows
    at += rows.length
    limit = isCut ? rows.length : Math.min(2 * limit, MAX_DOCUMENTS_PER_REQUEST)
  }
}

/** Returns up to `limit` documents, from the ID `from` (inclusive) to `to` (exclusive). */
export async function rowsBetween(
  query: Query,
  from: string,
  to: string,
  limit: number,
): Promise<{ rows: Row[]; isCut: boolean }> {
  const range = { start_key: from.toWellFormed(), end_key: to.toWellFormed(), inclusive_end: false, include_docs: true }
  const { result, isCut } = await fitting(limit, (count, maxBytes) => query([{ ...range, limit: count }], maxBytes))
  const { rows } = result[0]!
  return { rows, isCut: isCut && rows.length > 0 }
}
