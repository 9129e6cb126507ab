import { compareUtf8 } from '@heddle/api/model'
import type { KeyedValue, Namespace, StateIterator } from '@heddle/api/state-db'
import type { BlockState } from './block-state.ts'
import type { UpdateBatch } from './update-batch.ts'

/** The number of entries fetched from the state in one call, and the work of that call in steps. */
const PAGE_ENTRIES = 100
const PAGE_STEPS = 300
/** A shorter run of replaced keys is read again, because that is faster than opening another iterator. */
const MIN_SKIPPED_KEYS = 16

/**
 * Iterates the committed entries of a range that the block has not replaced so far.
 *
 * The protocol limits count only the results of a range query. One transaction could therefore delete many keys, and the next could make
 * every peer read them again for each of thousands of queries. To prevent that, a long run of replaced keys is read only once for each
 * block, and later queries jump over it.
 */
export class CommittedRange {
  private iterator: StateIterator | undefined
  private page: readonly KeyedValue[] = []
  private at = 0
  /** From a replaced key to the last key of its run. A replaced key stays replaced for the rest of the block. */
  private readonly jumps: Map<string, string>

  constructor(
    private readonly namespace: Namespace,
    start: string,
    private readonly end: string,
    private readonly state: BlockState,
    private readonly updates: UpdateBatch,
  ) {
    this.iterator = state.committed.range(namespace, start, end)
    this.jumps = state.jumpsIn(namespace)
  }

  /** Returns the next entry without moving past it, or undefined at the end of the range. */
  async peek(): Promise<KeyedValue | undefined> {
    const skipped: string[] = []
    let isLong = false
    let last = ''
    for (;;) {
      if (this.at === this.page.length) await this.fetch()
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
        await this.resumeAfter(last)
      }
    }
  }

  /** Returns the entry that `peek` has found, and moves past it. */
  take(): KeyedValue {
    return this.page[this.at++]!
  }

  async close(): Promise<void> {
    const { iterator } = this
    this.iterator = undefined
    await iterator?.close()
  }

  private async fetch(): Promise<void> {
    if (this.iterator === undefined) return
    await this.state.slices.spend(PAGE_STEPS)
    this.page = await this.iterator.next(PAGE_ENTRIES)
    this.at = 0
    if (this.page.length === 0) await this.close()
  }

  private async resumeAfter(key: string): Promise<void> {
    await this.close()
    this.page = []
    this.at = 0
    const start = `${key}\u0000`
    if (this.end === '' || compareUtf8(start, this.end) < 0)
      this.iterator = this.state.committed.range(this.namespace, start, this.end)
  }
}
