import { BlockStoreError, type TransactionLocation } from '@heddle/api/block-store'
import { NO_VALUE } from '../level/level-batch.ts'
import { LevelFailure, levelFailure } from '../level/level-failure.ts'
import { BLOCKS_PER_BATCH, LevelStore, RECORDS_PER_BATCH } from '../level/level-store.ts'
import { type BlockIndex, type IndexEntry, NONE_KNOWN } from './block-index.ts'
import { hashKey, MemoryBlockIndex } from './memory-index.ts'
import type { BlockLocation } from './segment.ts'
import { loadFilter, storedIds, storeFilter } from './stored-filter.ts'
import { TransactionFilter } from './transaction-filter.ts'

const FORMAT = '1'
/** The number of unwritten blocks above which `add` applies backpressure. */
const MAX_PENDING_BLOCKS = 64

/**
 * A block index in LevelDB, whose memory use does not grow with the chain. Keys:
 *
 *   c             number of blocks
 *   n NUMBER      "segment offset length envelopes"; the last may be empty or absent
 *   h HASH        number
 *   t TXID        "block transaction code" of the first occurrence; empty if its block is not stored
 *   s             the number of the block below which IDs were added without their blocks
 *
 * Writes are batched in the background and not synced; entries lost in a crash are reindexed from the block files.
 * Unwritten entries are served from a small in-memory index.
 *
 * Validating a transaction looks up an ID that is normally absent, which LevelDB handles badly: it takes 5 to 10 us,
 * and each lookup that touches two tables counts toward compacting them, so lookups alone would rewrite a long chain's
 * index repeatedly. An in-memory Bloom filter answers those lookups instead.
 */
export class LevelBlockIndex implements BlockIndex {
  readonly height: number
  private readonly level: LevelStore
  private pending: IndexEntry[] = []
  private pendingTransactions = 0
  private writing: IndexEntry[] = []
  private recent = new MemoryBlockIndex()
  private running: Promise<void> | undefined
  private failed: unknown
  private filter: TransactionFilter
  /** Set while the filter lacks IDs from earlier runs and therefore cannot be used. */
  private rebuilding: Promise<void> | undefined
  private closing = false
  /** The entries up to this block are written without waiting for more. */
  private flushTo = -1

  private constructor(level: LevelStore, height: number) {
    this.level = level
    this.height = height
    const stored = loadFilter(level, height)
    this.filter = stored ?? new TransactionFilter()
    if (stored === undefined) this.rebuilding = this.rebuildFilter()
  }

  /** Opens or creates the index. Returns undefined if the folder's contents are unusable and must be rebuilt. */
  static async open(path: string): Promise<LevelBlockIndex | undefined> {
    let store: LevelStore | undefined
    try {
      store = await LevelStore.open(path, {
        contents: 'a block index',
        format: FORMAT,
        cacheBytes: 4 << 20,
        writeBufferBytes: 2 << 20,
      })
      return new LevelBlockIndex(store, Number(store.getText('c') ?? 0))
    } catch (error) {
      await store?.close()
      const failure = levelFailure(error)
      if (failure.kind === 'locked' || failure.kind === 'failed' || failure.kind === 'foreign') throw failure
      return undefined
    }
  }

  add(entry: IndexEntry): Promise<void> | undefined {
    if (this.failed !== undefined) throw this.failed
    this.pending.push(entry)
    this.pendingTransactions += entry.transactions.length
    this.recent.add(entry)
    if (this.running === undefined && this.shouldFlush) {
      this.running = this.write()
      // The next call reports a failure.
      this.running.catch(() => {})
    }
    return this.pending.length > MAX_PENDING_BLOCKS ? this.running : undefined
  }

  private get shouldFlush(): boolean {
    if ((this.pending[0]?.number ?? Number.POSITIVE_INFINITY) <= this.flushTo) return true
    return this.pending.length >= BLOCKS_PER_BATCH || this.pendingTransactions >= RECORDS_PER_BATCH
  }

  block(number: number): BlockLocation | undefined {
    const recent = this.recent.block(number)
    if (recent !== undefined) return recent
    const found = this.read(`n${number}`)?.split(' ')
    return (
      found && { segment: Number(found[0]), offset: Number(found[1]), length: Number(found[2]), envelopes: found[3] || undefined }
    )
  }

  async relocate(locations: Parameters<BlockIndex['relocate']>[0]): Promise<void> {
    await this.flush()
    while (this.running !== undefined) await this.running
    try {
      const batch = this.level.batch()
      for (const [number, location] of locations) batch.put(`n${number}`, encodeLocation(location))
      this.running = this.level.write(batch).finally(() => {
        this.running = undefined
      })
      await this.running
      await this.level.flush()
    } catch (error) {
      throw indexError(error)
    }
  }

  numberOf(hash: Uint8Array): number | undefined {
    const recent = this.recent.numberOf(hash)
    if (recent !== undefined) return recent
    const found = this.read(`h${hashKey(hash)}`)
    return found === undefined ? undefined : Number(found)
  }

  transaction(txId: string): TransactionLocation | undefined {
    // The first occurrence wins, and stored entries precede recent ones.
    const found = this.read(`t${txId}`)?.split(' ')
    if (found === undefined) return this.recent.transaction(txId)
    if (found.length === 1) return undefined
    return { blockNumber: Number(found[0]), txNumber: Number(found[1]), code: Number(found[2]) }
  }

  known(txIds: readonly string[]): ReadonlySet<string> {
    const recent = this.recent.known(txIds)
    let found: Set<string> | undefined = recent.size > 0 ? new Set(recent) : undefined
    for (const txId of txIds) {
      if (found?.has(txId) === true || !this.isStored(txId)) continue
      found ??= new Set()
      found.add(txId)
    }
    return found ?? NONE_KNOWN
  }

  async *ids(height: number): AsyncIterable<readonly string[]> {
    await this.flush()
    try {
      yield* storedIds(this.level, height)
    } catch (error) {
      throw indexError(error)
    }
  }

  get prunedBelow(): number {
    return Number(this.read('s') ?? 0)
  }

  async addPruned(first: number, txIds: AsyncIterable<readonly string[]> | readonly []): Promise<void> {
    await this.flush()
    const level = this.level
    try {
      for await (const ids of txIds) {
        // The stored filter lacks these IDs.
        const batch = level.batch().del('fc')
        for (const txId of ids) {
          this.filter.add(txId)
          batch.put(`t${txId}`, NO_VALUE)
        }
        await level.write(batch)
      }
      const height = Math.max(first, Number(this.read('c') ?? 0))
      await level.write(level.batch().put('s', `${first}`).put('c', `${height}`))
    } catch (error) {
      throw error instanceof LevelFailure ? indexError(error) : error
    }
  }

  async close(): Promise<void> {
    this.closing = true
    await this.flush().catch(() => {})
    await this.rebuilding
    // If the disk is full, the filter is rebuilt at the next start, as after a crash.
    if (this.rebuilding === undefined && this.failed === undefined) await this.storeFilter().catch(() => {})
    await this.level.close()
  }

  get damage(): string | undefined {
    return this.level.damage?.message
  }

  verify(): AsyncIterable<void> {
    return this.level.verify(indexError)
  }

  private read(key: string): string | undefined {
    try {
      return this.level.getText(key)
    } catch (error) {
      throw indexError(error)
    }
  }

  private isStored(txId: string): boolean {
    if (this.rebuilding === undefined && !this.filter.mayContain(txId)) return false
    return this.read(`t${txId}`) !== undefined
  }

  /** Rebuilds the filter in the background. After a crash the stored filter is older than the index. */
  private async rebuildFilter(): Promise<void> {
    try {
      for await (const ids of storedIds(this.level)) {
        if (this.closing) return
        for (const txId of ids) this.filter.add(txId)
      }
      this.rebuilding = undefined
    } catch {
      // The filter stays disabled, and IDs are looked up in LevelDB.
    }
  }

  private async storeFilter(): Promise<void> {
    const height = Number(this.read('c') ?? 0)
    if (height !== this.height || this.filter.layers.some(({ changed }) => changed))
      await storeFilter(this.level, this.filter, height)
  }

  private async flush(): Promise<void> {
    this.flushTo = this.pending.at(-1)?.number ?? this.flushTo
    if (this.failed !== undefined) throw this.failed
    do {
      this.running ??= this.write()
      await this.running
    } while ((this.pending[0]?.number ?? Number.POSITIVE_INFINITY) <= this.flushTo)
  }

  private async write(): Promise<void> {
    try {
      // Yield first, so that entries added in the same tick join the batch.
      await undefined
      while (this.shouldFlush) {
        this.writing = this.pending
        this.pending = []
        this.pendingTransactions = 0
        const batch = this.level.batch()
        const written = new Set<string>()
        for (const entry of this.writing) {
          batch.put(`n${entry.number}`, encodeLocation(entry))
          batch.put(`h${hashKey(entry.hash)}`, `${entry.number}`)
          for (const { txId, txNumber, code } of entry.transactions) {
            if (written.has(txId) || this.isStored(txId)) continue
            written.add(txId)
            this.filter.add(txId)
            batch.put(`t${txId}`, `${entry.number} ${txNumber} ${code}`)
          }
        }
        batch.put('c', `${this.writing.at(-1)!.number + 1}`)
        await this.level.write(batch)
        this.recent = new MemoryBlockIndex()
        for (const entry of this.pending) this.recent.add(entry)
      }
    } catch (error) {
      this.failed = indexError(error)
      throw this.failed
    } finally {
      this.running = undefined
    }
  }
}

function encodeLocation({ segment, offset, length, envelopes }: BlockLocation): string {
  return `${segment} ${offset} ${length} ${envelopes ?? ''}`
}

function indexError(cause: unknown): unknown {
  const { kind, message } = levelFailure(cause)
  return kind === 'corrupt'
    ? new BlockStoreError('LEDGER_INDEX_CORRUPT', `the block index is corrupt: ${message}`, {}, { cause })
    : cause
}
