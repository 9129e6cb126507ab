/** A smaller request costs nearly as much. */
const MIN_PAGE = 32
const MAX_PAGE = 256

/** The rows of one response. Rows that were cut off at `STATE_PAGE_BYTES` must be at least one, and be marked with `isCut`. */
export type RowPage<T> = readonly T[] | { readonly rows: readonly T[]; readonly isCut: boolean }

/**
 * Returns an iterator over rows that a server returns in pages. It holds no connection between calls, and a call that
 * has failed can be repeated.
 *
 * @param fetch returns the `limit` rows that follow `last`, or fewer at the end
 */
export function readPages<T>(fetch: (last: T | undefined, limit: number) => Promise<RowPage<T>>): {
  next(count: number): Promise<T[]>
  close(): void
} {
  let rows: T[] = []
  let last: T | undefined
  let isDone = false
  let maxLimit = MAX_PAGE
  return {
    async next(count) {
      if (rows.length === 0 && !isDone) {
        const limit = Math.min(Math.max(count, MIN_PAGE), maxLimit)
        const page = await fetch(last, limit)
        const isCut = 'rows' in page && page.isCut
        rows = [...('rows' in page ? page.rows : page)]
        last = rows.at(-1)
        isDone ||= rows.length < limit && !isCut
        // The server works for rows that are cut off too.
        maxLimit = isCut ? rows.length : Math.min(2 * maxLimit, MAX_PAGE)
      }
      return rows.splice(0, count)
    },
    close() {
      isDone = true
      rows = []
    },
  }
}
