import { andThen, releaseQuietly } from '@heddle/api/internal/concurrency/awaitable'
import { QUERY_BATCH_RESULTS } from '@heddle/api/internal/model/protocol-limits'
import type { RangeQueryInfo } from '@heddle/api/model'
import type { KeyedValue, StateIterator, StateQueryIterator } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { RangeMerkle } from '../validate/range-merkle.ts'
import type { ReadBudget } from './read-budget.ts'
import { kvRead } from './read-write-set.ts'

export interface ScanBatch {
  readonly results: readonly Pick<KeyedValue, 'key' | 'value'>[]
  readonly more: boolean
  /** For a paged query, the start of the next page; empty at the end of a range. */
  readonly bookmark?: string
}

/** An open query of a simulation. */
export interface Scan {
  next(): Awaitable<ScanBatch>
  close(): void
}

type Observe = (result: KeyedValue | undefined) => void

/** Fetches `count` results, or all that remain, and passes each to `observe`. */
type Take = (count: number, observe: Observe) => Awaitable<readonly KeyedValue[]>

/**
 * Returns the `Take` of an iterator, which charges a budget.
 *
 * @param isRichQuery whether finding a result can take long
 */
function takeFrom(iterator: StateIterator, budget: ReadBudget, isRichQuery: boolean): Take {
  const chunking = {}
  return (count, observe) => {
    const fetch = (size: number) =>
      andThen(iterator.next(size), (results) => {
        for (const result of results) observe(result)
        return results
      })
    return budget.many(count, fetch, isRichQuery, chunking)
  }
}

/** Returns results in batches. `observe` receives each result as it is fetched, and undefined at the end. */
class BatchedScan implements Scan {
  private readonly iterator: StateIterator
  private readonly take: Take
  private readonly observe: Observe
  /** The result read ahead. */
  private pending: KeyedValue[] = []

  constructor(iterator: StateIterator, take: Take, observe: Observe) {
    this.take = take
    this.iterator = iterator
    this.observe = observe
  }

  next(): Awaitable<ScanBatch> {
    // Like Fabric's peer, read one result ahead to know whether there are more. That result also counts as read.
    const wanted = QUERY_BATCH_RESULTS + 1 - this.pending.length
    return andThen(this.take(wanted, this.observe), (fetched) => {
      const results = this.pending.concat(fetched)
      if (fetched.length < wanted) {
        this.observe(undefined)
        return { results, more: false }
      }
      this.pending = [results.pop()!]
      return { results, more: true }
    })
  }

  close(): void {
    releaseQuietly(() => this.iterator.close())
  }
}

/** Returns one page, with the key of the next result as its bookmark. As in Fabric, that key is not recorded. */
class PagedScan implements Scan {
  private readonly iterator: StateIterator
  private readonly take: Take
  private readonly size: number
  private readonly observe: Observe
  private readonly bookmark: (() => Awaitable<string>) | undefined

  constructor(iterator: StateQueryIterator, take: Take, size: number, observe: Observe) {
    this.take = take
    this.iterator = iterator
    this.size = size
    this.observe = observe
    this.bookmark = iterator.bookmark?.bind(iterator)
  }

  next(): Awaitable<ScanBatch> {
    return andThen(this.take(this.size, this.observe), (results) => {
      if (results.length < this.size) this.observe(undefined)
      if (this.bookmark !== undefined) return andThen(this.bookmark(), (bookmark) => ({ results, more: false, bookmark }))
      if (results.length < this.size) return { results, more: false, bookmark: '' }
      return andThen(
        this.take(1, () => {}),
        ([following]) => ({ results, more: false, bookmark: following?.key ?? '' }),
      )
    })
  }

  close(): void {
    releaseQuietly(() => this.iterator.close())
  }
}

export function openScan(
  iterator: StateQueryIterator,
  {
    size,
    budget,
    isRichQuery,
  }: { readonly size: number | undefined; readonly budget: ReadBudget; readonly isRichQuery: boolean },
  observe: Observe,
): Scan {
  const take = takeFrom(iterator, budget, isRichQuery)
  return size === undefined ? new BatchedScan(iterator, take, observe) : new PagedScan(iterator, take, size, observe)
}

/** The record of a range query in the read set, for phantom protection. */
export class RangeRecord {
  readonly namespace: string
  private readonly start: string
  private readonly end: string
  private readonly merkle = new RangeMerkle()
  /**
   * The last key read while more may follow, since the chaincode may stop early; the requested end once the range is
   * exhausted.
   */
  private readTo = ''
  private exhausted = false

  constructor(namespace: string, start: string, end: string) {
    this.namespace = namespace
    this.start = start
    this.end = end
  }

  observe(result: KeyedValue | undefined): void {
    if (result === undefined) {
      this.exhausted = true
      this.readTo = this.end
      return
    }
    this.merkle.add(kvRead(result.key, result.version))
    this.readTo = result.key
  }

  done(): RangeQueryInfo {
    const { rawReads, readsMerkleHashes } = this.merkle.done()
    return {
      startKey: this.start,
      endKey: this.readTo,
      itrExhausted: this.exhausted,
      rawReads: rawReads && { kvReads: rawReads },
      readsMerkleHashes,
    }
  }
}
