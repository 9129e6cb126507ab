/** A smaller request costs nearly as much. */
const MIN_PAGE = 32
/** Bounds the memory for one response. */
const MAX_PAGE = 256

/**
 * Returns an iterator over rows that a server returns in pages. It holds no connection between calls, and a call that
 * has failed can be repeated.
 *
 * @param fetch returns the `limit` rows that follow `last`, or fewer at the end
 */
export function readPages<T>(fetch: (last: T | undefined, limit: number) => Promise<readonly T[]>): {
  next(count: number): Promise<T[]>
  close(): void
} {
  let rows: T[] = []
  let last: T | undefined
  let isDone = false
  return {
    async next(count) {
      if (rows.length === 0 && !isDone) {
        const limit = Math.min(Math.max(count, MIN_PAGE), MAX_PAGE)
        rows = [...(await fetch(last, limit))]
        last = rows.at(-1)
        isDone ||= rows.length < limit
      }
      return rows.splice(0, count)
    },
    close() {
      isDone = true
      rows = []
    },
  }
}
