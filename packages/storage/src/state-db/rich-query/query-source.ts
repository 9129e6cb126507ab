import type { StateIterator } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import type { QueryPosition } from './bookmark.ts'
import type { JsonQuery } from './parse-query.ts'

/**
 * What a store provides to `openJsonQuery`: the values of one namespace. The store only narrows the search. The host
 * filters, sorts, skips, projects and makes bookmarks, so that every store gives the same results.
 */
export interface QuerySource {
  /** Returns the values in key order, from `start` (inclusive) to the end of the namespace. */
  range(start: string): StateIterator
  /**
   * Returns candidates for the results that follow `after`, or undefined to let the host scan `range`. The host calls it
   * again if the results do not fit into its memory in one pass.
   */
  find?(query: JsonQuery, after: QueryPosition | undefined): Awaitable<Candidates | undefined>
  /** Called once, when the query is closed. */
  close?(): Awaitable<void>
}

/** Any superset of a query's results, each key at most once and with its stored bytes. */
export interface Candidates extends StateIterator {
  /** The name of the index that is used, if any. */
  readonly index?: string | undefined
  /**
   * `key`: ascending by key. `sort`: by the query's sort fields, in its direction. `none`: any order. Unless the order is
   * the query's, the host reads all candidates before it returns a result.
   */
  readonly order: 'key' | 'sort' | 'none'
  /** With order `sort`, whether equal values are ordered by key, in the same direction. If not, the host reads all of them. */
  readonly tiesByKey?: boolean
}
