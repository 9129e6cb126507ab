import { compareUtf8 } from '@heddle/api/ledger'
import { type KeyedValue, STATE_PAGE_BYTES, type StateIterator, type VersionedValue } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import type { QueryPosition } from './bookmark.ts'
import { documentOf } from './document.ts'
import { contains, type IndexPlan, type IndexRange, indexRange, partsOf, planAlternatives, planQuery } from './index-plan.ts'
import { MAX_PASS_RESULTS } from './limits.ts'
import type { OrderedIndex } from './ordered-index.ts'
import type { JsonQuery } from './parse-query.ts'
import type { Candidates } from './query-source.ts'
import { Smallest } from './smallest.ts'

/** Iterates over rows of an index. Only an empty list marks the end. */
export interface IndexScan {
  next(count: number): Awaitable<readonly { readonly key: string }[]>
  close(): Awaitable<void>
}

/** The values and indexes of one namespace, all at the same height. */
export interface IndexedSource {
  /** The indexes that are completely built. */
  readonly indexes: readonly OrderedIndex[]
  scan(index: OrderedIndex, range: IndexRange): IndexScan
  /** See `StateReader.getMany`. */
  getMany(keys: readonly string[], maxBytes: number): Awaitable<readonly (VersionedValue | undefined)[]>
  /** Returns the values in key order, from `start` (inclusive) to the end of the namespace. */
  range(start: string): StateIterator
}

/** The values that `KeyOrder` reads in a turn, and the rows that cost about as much as one of them. */
const VALUES_PER_TURN = 256
const ROWS_PER_VALUE = 4
/** Enough to finish a narrow search in the first turn, even for a small page. */
const MIN_ROWS_PER_TURN = 192

/** Starting the scan of a range costs about as much as reading this many rows. */
const ROWS_PER_RANGE = 32
/** How many of a turn's values show whether the index would leave out enough of them. */
const SAMPLES_PER_TURN = 8

interface Search {
  readonly index: OrderedIndex
  readonly range: IndexRange
}

/** Implements `QuerySource.find` for a store that keeps the entries of `OrderedIndex`. Returns undefined if no index fits. */
export function findInIndexes(source: IndexedSource, query: JsonQuery, after: QueryPosition | undefined): Candidates | undefined {
  const plans = planAlternatives(source.indexes, query)
  if (plans === undefined) return undefined
  const ranges = plans.map((each) => ({ index: each.index, range: indexRange(each, query) }))
  const indexes = [...new Set(plans.map(({ index }) => index))]
  const name = indexes.map(({ definition }) => definition.name).join(', ')
  // The alternatives' ranges of one index are parts of the whole query's range, and so have its order.
  const plan = indexes.length === 1 ? planQuery(indexes, query) : undefined
  const searches =
    plan === undefined
      ? ranges
      : partsOf(
          indexRange(plan, query, after),
          ranges.map(({ range }) => range),
        ).map((range) => ({ index: plan.index, range }))
  const mayBeWorseThanScan = !plans.every(isBounded) || searches.length * ROWS_PER_RANGE > MIN_ROWS_PER_TURN
  if (query.sort.length === 0 && !plan?.tiesByKey) return new KeyOrder(name, source, searches, after?.key)
  if (plan === undefined || (plan.sorted === undefined && mayBeWorseThanScan))
    return new KeyOrder(name, source, searches, undefined)
  const { sorted, tiesByKey } = plan
  const rows = new Rows(source, searches)
  const keys: string[] = []
  return {
    index: name,
    order: query.sort.length === 0 ? 'key' : sorted === undefined ? 'none' : 'sort',
    tiesByKey,
    async next(count) {
      for (;;) {
        const found = await load(source, keys, count)
        if (found.length > 0) return found
        for (const { key } of await rows.next(count)) keys.push(key)
        if (keys.length === 0 && rows.isDone) return []
      }
    },
    close: () => rows.close(),
  }
}

function isBounded({ fixed, bounded }: IndexPlan): boolean {
  return fixed.length > 0 || bounded?.lower !== undefined || bounded?.upper !== undefined
}

/** Scans several ranges, one after the other. */
class Rows {
  /** The work so far, in rows. */
  cost = 0
  private started = 0
  private current: IndexScan | undefined

  constructor(
    private readonly source: IndexedSource,
    private readonly searches: readonly Search[],
  ) {}

  get isDone(): boolean {
    return this.current === undefined && this.started === this.searches.length
  }

  /** Returns the next rows of one range, or none at its end. */
  async next(count: number): Promise<readonly { readonly key: string }[]> {
    if (this.isDone) return []
    if (this.current === undefined) {
      const { index, range } = this.searches[this.started++]!
      this.current = this.source.scan(index, range)
      this.cost += ROWS_PER_RANGE
    }
    const rows = await this.current.next(count)
    this.cost += rows.length
    if (rows.length === 0) await this.close()
    return rows
  }

  async close(): Promise<void> {
    const { current } = this
    this.current = undefined
    await current?.close()
  }
}

/** Takes up to `count` keys from the front of a list and loads their values. It returns none only if the list is then empty. */
async function load(source: IndexedSource, pending: string[], count: number): Promise<KeyedValue[]> {
  while (pending.length > 0) {
    const values = await source.getMany(pending.slice(0, count), STATE_PAGE_BYTES)
    const keys = pending.splice(0, values.length)
    const found = values.flatMap((stored, i) =>
      stored === undefined ? [] : { key: keys[i]!, value: stored.value, metadata: stored.metadata, version: stored.version },
    )
    if (found.length > 0) return found
  }
  return []
}

/**
 * Returns candidates in key order from ranges of indexes that are in another order. The first key is known only after
 * all ranges have been read, whereas a scan of the values fills a page quickly if many match. It therefore takes
 * turns at both, which costs about twice as much as the better one. While most values are in the ranges, it only scans.
 */
class KeyOrder implements Candidates {
  readonly order = 'key'
  readonly index: string
  private readonly source: IndexedSource
  private readonly searches: readonly Search[]
  private readonly collected = new Smallest<string>(MAX_PASS_RESULTS, compareUtf8, (key) => key.length)
  private rows: Rows | undefined
  private values: StateIterator | undefined
  /** The keys from a finished pass that have not been returned. */
  private keys: string[] = []
  private isLastPass = false
  private isDense = false
  /** The key up to which all candidates have been returned. */
  private last: string | undefined

  constructor(index: string, source: IndexedSource, searches: readonly Search[], after: string | undefined) {
    this.index = index
    this.source = source
    this.searches = searches
    this.last = after
  }

  async next(count: number): Promise<readonly KeyedValue[]> {
    for (;;) {
      let found: readonly KeyedValue[] = await load(this.source, this.keys, count)
      if (found.length > 0 || this.isLastPass) return found
      if (!this.isDense && (await this.collect(Math.max(MIN_ROWS_PER_TURN, ROWS_PER_VALUE * Math.min(count, VALUES_PER_TURN)))))
        continue
      this.values ??= this.source.range(this.last === undefined ? '' : `${this.last}\0`)
      found = await this.values.next(Math.min(count, VALUES_PER_TURN))
      this.last = found.at(-1)?.key ?? this.last
      const sample = found.filter((_, i) => i % Math.ceil(found.length / SAMPLES_PER_TURN) === 0)
      this.isDense = sample.filter((each) => this.isInRanges(each)).length > sample.length / 2
      return found
    }
  }

  async close(): Promise<void> {
    const open = [this.rows, this.values]
    this.rows = this.values = undefined
    await Promise.all(open.map(async (iterator) => iterator?.close()))
  }

  private isInRanges({ key, value }: KeyedValue): boolean {
    const document = documentOf(key, value)
    const entries = new Map<OrderedIndex, Uint8Array | undefined>()
    return this.searches.some(({ index, range }) => {
      if (!entries.has(index)) entries.set(index, index.entry(document))
      const entry = entries.get(index)
      return entry !== undefined && contains(range, entry)
    })
  }

  /** Reads one turn of rows. Returns true if that finished the pass. */
  private async collect(turn: number): Promise<boolean> {
    const isAhead = (key: string): boolean => this.last === undefined || compareUtf8(key, this.last) > 0
    this.rows ??= new Rows(this.source, this.searches)
    const scan = this.rows
    for (const end = scan.cost + turn; scan.cost < end; ) {
      const rows = await scan.next(turn)
      for (const { key } of rows) if (isAhead(key)) this.collected.add(key)
      if (!scan.isDone) continue
      const { items, isComplete } = this.collected.take()
      // A value can be in the ranges of several indexes.
      this.keys = [...new Set(items)].filter(isAhead)
      this.isLastPass = isComplete
      this.last = this.keys.at(-1) ?? this.last
      await this.close()
      return true
    }
    return false
  }
}
