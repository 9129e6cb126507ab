import type { EarlierValues, KeyedValue } from '@heddle/api/state-db'
import { StateError } from '@heddle/api/state-db'
import type { QueryPosition } from './bookmark.ts'
import { MAX_PASS_RESULTS } from './limits.ts'

/**
 * The results of a query among the values that commits have overwritten since its snapshot. The query leaves those keys out of
 * what it finds in the store, and merges these results in instead.
 */
export class EarlierMatches<T extends QueryPosition> {
  private readonly added: () => readonly KeyedValue[]
  private readonly match: (entry: KeyedValue) => Promise<T | undefined>
  private readonly compare: (a: QueryPosition, b: QueryPosition) => number
  /** In reverse order, so that the next result is the last element. */
  private readonly pending: T[] = []

  constructor(earlier: EarlierValues, match: EarlierMatches<T>['match'], compare: EarlierMatches<T>['compare']) {
    this.added = earlier.follow()
    this.match = match
    this.compare = compare
  }

  /**
   * Removes and returns the results between two positions, in order. An undefined position means no bound. A result at either
   * position is dropped, because the query had found it in the store before it was overwritten.
   *
   * @throws StateError STATE_SNAPSHOT_EXPIRED if there are too many to sort in memory
   */
  async between(after: QueryPosition | undefined, before: QueryPosition | undefined): Promise<T[]> {
    const { pending, compare } = this
    const known = pending.length
    for (const entry of this.added()) {
      const match = await this.match(entry)
      if (match === undefined || (after !== undefined && compare(after, match) >= 0)) continue
      if (pending.push(match) > MAX_PASS_RESULTS)
        throw new StateError(
          'STATE_SNAPSHOT_EXPIRED',
          `blocks changed over ${MAX_PASS_RESULTS} results of a rich query; try again`,
        )
    }
    if (pending.length > known) pending.sort((a, b) => compare(b, a))
    const due: T[] = []
    while (pending.length > 0) {
      const order = before === undefined ? -1 : compare(pending.at(-1)!, before)
      if (order > 0) break
      const match = pending.pop()!
      if (order < 0) due.push(match)
    }
    return due
  }
}
