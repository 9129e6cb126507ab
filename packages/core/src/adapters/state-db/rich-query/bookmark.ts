import { QueryError } from './errors.ts'
import { canonicalJson, type Json } from './json.ts'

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

/** Decodes a bookmark for a query with `fields` sort fields. Throws QueryError QUERY_BAD_BOOKMARK. */
export function readBookmark(bookmark: string, fields: number): QueryPosition {
  try {
    const [key, ...order] = JSON.parse(Buffer.from(bookmark, 'base64url').toString()) as readonly [string, ...Json[]]
    if (typeof key === 'string' && order.length === fields) return { order, key }
  } catch {
    // Reported below.
  }
  throw new QueryError('QUERY_BAD_BOOKMARK', 'the bookmark does not belong to this query', { bookmark: bookmark.slice(0, 100) })
}
