import { andThen, releaseQuietly } from '../../concurrency/awaitable.ts'
import type { RangeQueryInfo } from '../../model/messages/kv-rwset.ts'
import { QUERY_BATCH_RESULTS } from '../../model/protocol-limits.ts'
import type { Awaitable } from '../../ports/lifecycle.ts'
import type { KeyedValue, StateIterator, StateQueryIterator } from '../../ports/state-db.ts'
import { RangeMerkle } from '../range-query/merkle.ts'
import { kvRead } from './read-write-set.ts'

export interface Batch {
  readonly results: readonly KeyedValue[]
  readonly more: boolean
  /** For a paged query, the start of the next page; empty at the end of a range. */
  readonly bookmark?: string
}

/** An open query of a simulation. */
export interface Scan {
  next(): Awaitable<Batch>
  close(): void
}

type Observe = (result: KeyedValue | undefined) => void

/** Fetches `count` results, or all that remain. A store may return fewer in one call; only an empty page marks the end. */
function take(iterator: StateIterator, count: number, taken: KeyedValue[] = []): Awaitable<readonly KeyedValue[]> {
  while (taken.length < count) {
    const page = iterator.next(count - taken.length)
    if (page instanceof Promise)
      return page.then((results) => (results.length === 0 ? taken : take(iterator, count, taken.concat(results))))
    if (page.length === 0) break
    for (const result of page) taken.push(result)
  }
  return taken
}

/** Returns results in batches. `observe` receives each result as it is fetched, and undefined at the end. */
class BatchedScan implements Scan {
  private readonly iterator: StateIterator
  private readonly observe: Observe
  /** The result read ahead. */
  private pending: KeyedValue[] = []

  constructor(iterator: StateIterator, observe: Observe) {
    this.iterator = iterator
    this.observe = observe
  }

  next(): Awaitable<Batch> {
    // Like Fabric's peer, read one result ahead to know whether there are more. That result also counts as read.
    const wanted = QUERY_BATCH_RESULTS + 1 - this.pending.length
    return andThen(take(this.iterator, wanted), (fetched) => {
      for (const result of fetched) this.observe(result)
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
  private readonly size: number
  private readonly observe: Observe
  private readonly bookmark: (() => Awaitable<string>) | undefined

  constructor(iterator: StateQueryIterator, size: number, observe: Observe) {
    this.iterator = iterator
    this.size = size
    this.observe = observe
    this.bookmark = iterator.bookmark?.bind(iterator)
  }

  next(): Awaitable<Batch> {
    return andThen(take(this.iterator, this.size), (results) => {
      for (const result of results) this.observe(result)
      if (results.length < this.size) this.observe(undefined)
      if (this.bookmark !== undefined) return andThen(this.bookmark(), (bookmark) => ({ results, more: false, bookmark }))
      if (results.length < this.size) return { results, more: false, bookmark: '' }
      return andThen(this.iterator.next(1), ([following]) => ({ results, more: false, bookmark: following?.key ?? '' }))
    })
  }

  close(): void {
    releaseQuietly(() => this.iterator.close())
  }
}

export function openScan(iterator: StateQueryIterator, size: number | undefined, observe: Observe): Scan {
  return size === undefined ? new BatchedScan(iterator, observe) : new PagedScan(iterator, size, observe)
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
