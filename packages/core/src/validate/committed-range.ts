import { MAX_TRANSACTION_RANGE_KEYS, RANGE_QUERY_COST_KEYS } from '@heddle/api/internal/model/protocol-limits'
import { mostSummarizedKeys } from '@heddle/api/internal/model/range-cost'
import { compareUtf8 } from '@heddle/api/ledger'
import { type RangeQueryInfo } from '@heddle/api/model'
import type { Height, Namespace, StateIterator } from '@heddle/api/state-db'
import type { BlockState } from './block-state.ts'
import type { UpdateBatch } from './update-batch.ts'

/** The number of entries fetched from the state in one call, and the work of that call in steps. */
const PAGE_ENTRIES = 100
const PAGE_STEPS = 300
/** A shorter run of replaced keys is read again, because that is faster than opening another iterator. */
const MIN_SKIPPED_KEYS = 16
/** What is read ahead for a summary. It may be false, and reading ahead does not count toward the protocol limits. */
const MAX_SUMMARY_ENTRIES_AHEAD = 1_000
const SUMMARY_CHARS_PER_ENTRY = 128
/** What is read ahead for a transaction. Further queries would make it invalid, and the default maximum cost allows fewer entries. */
const MAX_QUERIES_AHEAD = MAX_TRANSACTION_RANGE_KEYS / RANGE_QUERY_COST_KEYS
const MAX_ENTRIES_AHEAD = 300_000

/** A result of a range query. Validation needs only the length of the value. */
export interface RangeEntry {
  readonly key: string
  readonly version: Height
  /** Absent if the value was not read for the range. */
  readonly value?: { readonly length: number } | undefined
}

/** The first entries of a `CommittedRange`, and whether they are all. */
export interface RangeHead {
  readonly entries: readonly RangeEntry[]
  readonly isComplete: boolean
}

/**
 * Reads the heads of a transaction's ranges in one ascending pass. A store may have to pass over a large value or over many deleted keys
 * even for an empty range. If each query opened its own iterator, a transaction could make it do so thousands of times.
 *
 * The result is in the order of the queries, and is valid until `updates` changes.
 */
export async function readAhead(
  namespace: Namespace,
  queries: readonly RangeQueryInfo[],
  state: BlockState,
  updates: UpdateBatch,
): Promise<RangeHead[]> {
  const heads: RangeHead[] = []
  const scan = new CommittedRange(namespace, '', '', state, updates)
  // From `first` on, it has every entry between the start of the current query and the position of the scan.
  const seen: (RangeEntry | undefined)[] = []
  let first = 0
  let left = MAX_ENTRIES_AHEAD
  const sorted = [...queries.slice(0, MAX_QUERIES_AHEAD).entries()].sort(([, a], [, b]) => compareUtf8(a.startKey, b.startKey))
  try {
    for (const [index, { startKey, endKey, rawReads, readsMerkleHashes: summary }] of sorted) {
      // A head has no more keys and characters than its query claims, so a false query cannot use up the memory of the others.
      const reads = rawReads?.kvReads ?? []
      const count = summary ? Math.min(mostSummarizedKeys(summary), MAX_SUMMARY_ENTRIES_AHEAD) : reads.length
      left -= count
      if (left < 0) break
      let chars = summary ? count * SUMMARY_CHARS_PER_ENTRY : reads.reduce((sum, { key }) => sum + key.length, 0)
      while (first < seen.length && compareUtf8(seen[first]!.key, startKey) < 0) seen[first++] = undefined
      if (first === seen.length) await scan.skipTo(startKey)
      const head = { entries: [] as RangeEntry[], isComplete: false }
      heads[index] = head
      for (let i = 0; ; i++) {
        if (first + i === seen.length && (await scan.peek(1 + count - i))) seen.push(scan.take())
        const entry = seen[first + i]
        head.isComplete = entry === undefined || (endKey !== '' && compareUtf8(entry.key, endKey) >= 0)
        chars -= entry?.key.length ?? 0
        if (head.isComplete || i === count || chars < 0) break
        head.entries.push(entry!)
      }
    }
    return heads
  } finally {
    await scan.close()
  }
}

/**
 * Iterates the committed entries of a range that the block has not replaced so far.
 *
 * The protocol limits count only the results of a range query. One transaction could therefore delete many keys, and the next could make
 * every peer read them again for each of thousands of queries. To prevent that, a long run of replaced keys is read only once for each
 * block, and later queries jump over it.
 */
export class CommittedRange {
  private iterator: StateIterator | undefined
  private page: readonly RangeEntry[] = []
  private at = 0
  /** Where the next iterator starts; undefined once the store has no more entries. */
  private start: string | undefined
  /** From a replaced key to the last key of its run. A replaced key stays replaced for the rest of the block. */
  private readonly jumps: Map<string, string>

  constructor(
    private readonly namespace: Namespace,
    start: string,
    private readonly end: string,
    private readonly state: BlockState,
    private readonly updates: UpdateBatch,
    head?: RangeHead,
  ) {
    this.page = head?.entries ?? []
    if (head?.isComplete !== true) this.start = this.page.length === 0 ? start : `${this.page.at(-1)!.key}\u0000`
    this.jumps = state.jumpsIn(namespace)
  }

  /**
   * Returns the next entry without moving past it, or undefined at the end of the range.
   *
   * @param wanted how many entries the caller may still take
   */
  async peek(wanted = PAGE_ENTRIES): Promise<RangeEntry | undefined> {
    const skipped: string[] = []
    let isLong = false
    let last = ''
    for (;;) {
      if (this.at === this.page.length) await this.fetch(Math.min(wanted + skipped.length, PAGE_ENTRIES))
      const entry = this.page[this.at]
      if (entry === undefined || !this.updates.has(this.namespace, entry.key)) {
        if (isLong || skipped.length >= MIN_SKIPPED_KEYS) for (const key of skipped) this.jumps.set(key, last)
        return entry
      }
      skipped.push(entry.key)
      last = this.jumps.get(entry.key) ?? entry.key
      if (last === entry.key) this.at++
      else {
        isLong = true
        await this.skipTo(`${last}\u0000`)
      }
    }
  }

  /** Returns the entry that `peek` has found, and moves past it. */
  take(): RangeEntry {
    return this.page[this.at++]!
  }

  async close(): Promise<void> {
    const { iterator } = this
    this.iterator = undefined
    await iterator?.close()
  }

  /** Moves forward to the first entry that is not below a key. The key must be above all entries that were taken. */
  async skipTo(key: string): Promise<void> {
    while (this.at < this.page.length && compareUtf8(this.page[this.at]!.key, key) < 0) this.at++
    if (this.at < this.page.length || this.start === undefined) return
    await this.close()
    this.start = key
  }

  private async fetch(count: number): Promise<void> {
    if (this.start === undefined || (this.end !== '' && compareUtf8(this.start, this.end) >= 0)) return
    await this.state.slices.spend(PAGE_STEPS)
    this.iterator ??= this.state.committed.range(this.namespace, this.start, this.end)
    this.page = (await this.iterator.next(count)).map(({ key, version, value }) => ({
      key,
      version,
      value: { length: value.length },
    }))
    this.at = 0
    if (this.page.length === 0) this.start = undefined
  }
}
