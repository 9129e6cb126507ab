import { tooExpensive } from '@heddle/api/internal/ports/query-errors'
import { QueryError } from '@heddle/api/state-db'
import { canonicalJson, isDeeper, type Json } from './json.ts'
import { MAX_BOOKMARK_CHARS, MAX_DOCUMENT_DEPTH } from './limits.ts'

/** A result's position in the sort order. A page's bookmark is the position of its last result. */
export interface QueryPosition {
  /** The values of the sort fields. */
  readonly order: readonly Json[]
  readonly key: string
}

/** CouchDB's bookmark for a first page without results. Passing it back starts at the beginning. */
export const NO_RESULTS = 'nil'

export function writeBookmark({ order, key }: QueryPosition): string {
  return Buffer.from(canonicalJson([key, ...order])).toString('base64url')
}

/** Decodes a bookmark for a query with `fields` sort fields. Throws QueryError QUERY_BAD_BOOKMARK, QUERY_TOO_EXPENSIVE. */
export function readBookmark(bookmark: string, fields: number): QueryPosition {
  if (bookmark.length > MAX_BOOKMARK_CHARS)
    throw tooExpensive('the bookmark is too long', 'MAX_BOOKMARK_CHARS', MAX_BOOKMARK_CHARS)
  try {
    const [key, ...order] = JSON.parse(Buffer.from(bookmark, 'base64url').toString()) as readonly [string, ...Json[]]
    const isKey = typeof key === 'string' && key.isWellFormed()
    if (isKey && order.length === fields && !isDeeper(order, MAX_DOCUMENT_DEPTH)) return { order, key }
  } catch {
    // Reported below.
  }
  throw new QueryError('QUERY_BAD_BOOKMARK', 'the bookmark does not belong to this query')
}
