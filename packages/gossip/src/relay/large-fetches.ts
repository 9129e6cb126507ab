import type { Clock } from '@heddle/api/utilities'
import { LARGE_FETCH_GRACE_MS, MAX_LARGE_FETCHES, MAX_WAITING_ANNOUNCEMENTS, MIN_FETCH_BYTES_PER_MS } from '../limits/limits.ts'

interface Fetch {
  readonly isEvidence: boolean
  readonly party: string
  isLate: boolean
  /** Resolves when the fetch has ended. */
  readonly ended: Promise<void>
  /** Resolves when the fetch has ended or is late. */
  readonly settled: Promise<void>
}

/**
 * Schedules the fetches of announced large blocks. A block is fetched only once as long as it arrives in time, and a
 * peer that announces a block without serving it delays only itself. Fork evidence and the next block do not wait for
 * each other.
 */
export class LargeFetches {
  private readonly clock: Clock
  /** Returns the party accountable for a neighbor: the neighbor itself within this organization, otherwise its organization. */
  private readonly partyOf: (peer: string) => string
  private readonly fetches = new Set<Fetch>()
  private readonly waiting = new Set<{ readonly from: string }>()

  constructor(clock: Clock, partyOf: (peer: string) => string) {
    this.clock = clock
    this.partyOf = partyOf
  }

  /** Returns a promise to await before fetching a block from this neighbor, or undefined if the fetch may start now. */
  blockedBy(from: string, isEvidence: boolean): Promise<void> | undefined {
    const party = this.partyOf(from)
    const sameKind = [...this.fetches].filter((fetch) => fetch.isEvidence === isEvidence)
    const own = sameKind.find((fetch) => fetch.party === party)
    if (own !== undefined) return own.ended
    if (sameKind.length >= MAX_LARGE_FETCHES) return Promise.race(sameKind.map(({ ended }) => ended))
    const timely = isEvidence ? [] : sameKind.filter(({ isLate }) => !isLate)
    return timely.length === 0 ? undefined : Promise.race(timely.map(({ settled }) => settled))
  }

  /** Returns whether the next block is being fetched from a party. */
  has(party: string): boolean {
    return this.fetches.values().some((fetch) => fetch.party === party && !fetch.isEvidence)
  }

  /** Awaits the result of `blockedBy`. Resolves with false at once if too many of the neighbor's announcements are waiting. */
  async wait(from: string, blocker: Promise<void>): Promise<boolean> {
    if ([...this.waiting].filter((each) => each.from === from).length >= MAX_WAITING_ANNOUNCEMENTS) return false
    const waiter = { from }
    this.waiting.add(waiter)
    await blocker
    return this.waiting.delete(waiter)
  }

  async run<T>(from: string, isEvidence: boolean, size: number, get: () => Promise<T>): Promise<T> {
    const ended = Promise.withResolvers<void>()
    const settled = Promise.withResolvers<void>()
    const fetch: Fetch = { isEvidence, party: this.partyOf(from), isLate: false, ended: ended.promise, settled: settled.promise }
    const timer = this.clock.setTimer(LARGE_FETCH_GRACE_MS + size / MIN_FETCH_BYTES_PER_MS, () => {
      fetch.isLate = true
      settled.resolve()
    })
    this.fetches.add(fetch)
    try {
      return await get()
    } finally {
      timer.cancel()
      this.fetches.delete(fetch)
      ended.resolve()
      settled.resolve()
    }
  }
}
