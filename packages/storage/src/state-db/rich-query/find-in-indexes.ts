import { compareUtf8 } from '@heddle/api/ledger'
import { type KeyedValue, STATE_PAGE_BYTES, type StateIterator, type VersionedValue } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import type { QueryPosition } from './bookmark.ts'
import { type IndexRange, indexRange, planQuery } from './index-plan.ts'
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

/** The rows and values that `KeyOrder` reads in each turn. They cost about the same. */
const ROWS_PER_TURN = 1024
const VALUES_PER_TURN = 256

/** Implements `QuerySource.find` for a store that keeps the entries of `OrderedIndex`. Returns undefined if no index fits. */
export function findInIndexes(source: IndexedSource, query: JsonQuery, after: QueryPosition | undefined): Candidates | undefined {
  const plan = planQuery(source.indexes, query)
  if (plan === undefined) return undefined
  const { name } = plan.index.definition
  const { sorted, tiesByKey } = plan
  const scan = (): IndexScan => source.scan(plan.index, indexRange(plan, query, after))
  if (query.sort.length === 0 && !tiesByKey) return new KeyOrder(name, source, scan, after?.key)
  const rows = scan()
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
        if (keys.length === 0) return []
      }
    },
    close: () => rows.close(),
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
 * Returns candidates in key order from a range of an index that is in another order. The first key is known only after
 * the entire range has been read, whereas a scan of the values fills a page quickly if many match. It therefore takes
 * turns at both, which costs about twice as much as the better one.
 */
class KeyOrder implements Candidates {
  readonly order = 'key'
  readonly index: string
  private readonly source: IndexedSource
  private readonly scan: () => IndexScan
  private readonly collected = new Smallest<string>(MAX_PASS_RESULTS, compareUtf8, (key) => key.length)
  private rows: IndexScan | undefined
  private values: StateIterator | undefined
  /** The keys from a finished pass that have not been returned. */
  private keys: string[] = []
  private isLastPass = false
  /** The key up to which all candidates have been returned. */
  private last: string | undefined

  constructor(index: string, source: IndexedSource, scan: () => IndexScan, after: string | undefined) {
    this.index = index
    this.source = source
    this.scan = scan
    this.last = after
  }

  async next(count: number): Promise<readonly KeyedValue[]> {
    for (;;) {
      let found: readonly KeyedValue[] = await load(this.source, this.keys, count)
      if (found.length > 0 || this.isLastPass) return found
      if (await this.collect()) continue
      this.values ??= this.source.range(this.last === undefined ? '' : `${this.last}\0`)
      found = await this.values.next(Math.min(count, VALUES_PER_TURN))
      this.last = found.at(-1)?.key ?? this.last
      return found
    }
  }

  async close(): Promise<void> {
    const open = [this.rows, this.values]
    this.rows = this.values = undefined
    await Promise.all(open.map(async (iterator) => iterator?.close()))
  }

  /** Reads one turn of rows. Returns true if that finished the pass. */
  private async collect(): Promise<boolean> {
    const isAhead = (key: string): boolean => this.last === undefined || compareUtf8(key, this.last) > 0
    this.rows ??= this.scan()
    for (let read = 0; read < ROWS_PER_TURN; ) {
      const rows = await this.rows.next(ROWS_PER_TURN)
      read += rows.length
      for (const { key } of rows) if (isAhead(key)) this.collected.add(key)
      if (rows.length > 0) continue
      const { items, isComplete } = this.collected.take()
      this.keys = items.filter(isAhead)
      this.isLastPass = isComplete
      this.last = this.keys.at(-1) ?? this.last
      await this.close()
      return true
    }
    return false
  }
}
