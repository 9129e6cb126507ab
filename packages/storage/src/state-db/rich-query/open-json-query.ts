import type { EarlierValues, QueryStatistics, StateQueryIterator } from '@heddle/api/state-db'
import type { JsonQueryIterator } from './json-query.ts'
import type { QuerySource } from './query-source.ts'

/**
 * Implements `StateReader.query` with CouchDB's query language, over the values that a store provides. Results are in
 * the order of the query's `sort` and then of their keys. `next` rejects with a QueryError if the query or the bookmark
 * is invalid, or if the query exceeds its limits.
 */
export function openJsonQuery(
  source: QuerySource,
  query: string,
  page?: { readonly size: number; readonly bookmark: string },
): Required<StateQueryIterator> {
  let opening: Promise<JsonQueryIterator> | undefined
  let earlier: EarlierValues | undefined
  let closed = false
  const open = (): Promise<JsonQueryIterator> => {
    // The query engine is loaded on first use.
    opening ??= import('./json-query.ts').then((module) => new module.JsonQueryIterator(source, query, page, earlier))
    return opening
  }
  return {
    next: async (count) => (closed ? [] : (await open()).next(count)),
    bookmark: async () => (await open()).bookmark(),
    statistics: async (): Promise<QueryStatistics> => (await open()).statistics(),
    useEarlier(values) {
      earlier = values
    },
    async close() {
      if (closed) return
      closed = true
      try {
        await (await opening)?.close()
      } finally {
        await source.close?.()
      }
    },
  }
}
