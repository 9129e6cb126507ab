import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { HistoryKey, HistoryStore, HistoryWrite } from '@heddle/api/internal/ports/history'
import type { Height } from '@heddle/api/state-db'
import { nameEnd, nameKey, numberKey, parseNumberKey, splitName } from '../level/keys.ts'
import { type LevelBatch, NO_VALUE } from '../level/level-batch.ts'
import { levelFailure } from '../level/level-failure.ts'
import { BLOCKS_PER_BATCH, LevelStore, RECORDS_PER_BATCH } from '../level/level-store.ts'
import { HistoryError } from './errors.ts'

const FORMAT = '1'
const SAVE_POINT = 'p'
const PRUNED_BELOW = 'f'
const PUT_STEPS = 2
/** This many keys are read at a time. Pruning compacts after this many pages, which fill about ten tables. */
const PAGE_KEYS = 2000
const PAGES_PER_COMPACTION = 500

/**
 * Key history in LevelDB. Keys: `p` for the save point, `f` for the block below which it was pruned, and `h` NAMESPACE KEY BLOCK
 * TRANSACTION with an empty value.
 *
 * Several blocks are written in one batch, which is flushed before any read. Blocks lost in a crash are replayed from
 * the block store.
 */
export class LevelHistory implements HistoryStore {
  private readonly store: LevelStore
  private readonly path: string
  private saved: number | undefined
  private batch: LevelBatch | undefined
  private blocks = 0
  private records = 0
  /** The last write that was started. Writes are sequential. */
  private writing: Promise<void> = Promise.resolve()

  private constructor(store: LevelStore, path: string) {
    this.store = store
    this.path = path
    const savePoint = store.getText(SAVE_POINT)
    this.saved = savePoint === undefined ? undefined : Number(savePoint)
  }

  /** Opens or creates the history in a folder. Throws HistoryError; after HISTORY_CORRUPT it can be rebuilt from the blocks. */
  static async open(path: string): Promise<LevelHistory> {
    let store: LevelStore | undefined
    try {
      store = await LevelStore.open(path, {
        contents: 'a history of keys',
        format: FORMAT,
        cacheBytes: 4 << 20,
        writeBufferBytes: 2 << 20,
      })
      return new LevelHistory(store, path)
    } catch (error) {
      await store?.close()
      throw historyError(error, path)
    }
  }

  savePoint(): number | undefined {
    return this.saved
  }

  async commit(blockNumber: number, writes: readonly HistoryWrite[]): Promise<void> {
    try {
      const slices = new WorkSlices()
      for (const write of writes) {
        // A read during a pause writes the batch. Its save point is still the previous block's, so a crash loses nothing.
        this.batch ??= this.store.batch()
        this.batch.put(entryKey(blockNumber, write), NO_VALUE)
        const pause = slices.spend(PUT_STEPS)
        if (pause !== undefined) await pause
      }
      this.batch ??= this.store.batch()
      this.saved = blockNumber
      this.blocks++
      this.records += writes.length
      if (this.blocks >= BLOCKS_PER_BATCH || this.records >= RECORDS_PER_BATCH) await this.write()
    } catch (error) {
      throw historyError(error, this.path)
    }
  }

  writes(namespace: string, key: string, count: number, before?: Height): Promise<readonly Height[]> {
    return this.positions(namespace, key, count, true, before)
  }

  writesAfter(namespace: string, key: string, count: number, after: Height): Promise<readonly Height[]> {
    return this.positions(namespace, key, count, false, after)
  }

  /** It reads `count` entries, of however many keys, so that a key with many writes costs no more than a page. */
  async keys(namespace: string, start: string, end: string, count: number): Promise<readonly HistoryKey[]> {
    const prefix = `h${nameKey(namespace)}`
    const range = { gte: prefix + nameKey(start), lt: end === '' ? `h${nameEnd(namespace)}` : prefix + nameKey(end) }
    const lastBlocks = new Map<string, number>()
    let last: string | undefined
    try {
      await this.write()
      const entries = await this.store.scan(range).keys(count)
      for (const { name, rest } of entries.map((entry) => splitName(entry.slice(prefix.length))))
        lastBlocks.set(name, parseNumberKey(rest, 0).value)
      if (entries.length === count) last = [...lastBlocks.keys()].at(-1)
    } catch (error) {
      throw historyError(error, this.path)
    }
    // The page may have ended among the writes of its last key.
    const [newest] = last === undefined ? [] : await this.writes(namespace, last, 1)
    if (newest !== undefined) lastBlocks.set(last!, newest.blockNumber)
    return [...lastBlocks].map(([key, lastBlock]) => ({ key, lastBlock }))
  }

  /** An iterator for each write would cost several times as much, mostly in garbage collection. */
  async hasAll(blockNumber: number, writes: readonly HistoryWrite[]): Promise<boolean> {
    try {
      await this.write()
      for (let i = 0; i < writes.length; i += PAGE_KEYS) {
        const keys = writes.slice(i, i + PAGE_KEYS).map((write) => entryKey(blockNumber, write))
        if ((await this.store.getMany(keys, { fillCache: false })).some((value) => value === undefined)) return false
      }
      return true
    } catch (error) {
      throw historyError(error, this.path)
    }
  }

  private async positions(namespace: string, key: string, limit: number, reverse: boolean, from?: Height): Promise<Height[]> {
    const prefix = `h${nameKey(namespace)}${nameKey(key)}`
    // Number keys start with a letter or digit, so all of them sort before a tilde.
    const range = { gte: prefix, lt: `${prefix}~`, reverse }
    const at = from && prefix + numberKey(from.blockNumber) + numberKey(from.txNumber)
    if (at !== undefined) Object.assign(range, reverse ? { lt: at } : { gte: `${at}\0` })
    try {
      await this.write()
      const keys = await this.store.scan(range).keys(limit)
      return keys.map((stored) => {
        const block = parseNumberKey(stored, prefix.length)
        return { blockNumber: block.value, txNumber: parseNumberKey(stored, block.end).value }
      })
    } catch (error) {
      throw historyError(error, this.path)
    }
  }

  /** Keys are not ordered by block, so it reads them all. */
  async prune(first: number, signal: AbortSignal): Promise<void> {
    const { store } = this
    try {
      if (Number(store.getText(PRUNED_BELOW) ?? 0) >= first) return
      await this.write()
      let compacted = Buffer.from('h')
      for (let gt = 'h', pages = 1; gt !== 'i'; pages++) {
        if (signal.aborted) return
        const keys = await store.scan({ gte: `${gt}\0`, lt: 'i', fillCache: false }).keys(PAGE_KEYS)
        gt = keys.at(-1) ?? 'i'
        for (const key of keys.filter((each) => parseNumberKey(each, each.lastIndexOf('\0') + 1).value < first)) {
          this.batch ??= store.batch()
          this.batch.del(key)
        }
        await this.write()
        if (gt !== 'i' && pages % PAGES_PER_COMPACTION !== 0) continue
        const end = Buffer.from(`${gt}~`)
        await store.compact(compacted, end)
        compacted = end
      }
      await store.flush()
      this.batch ??= store.batch()
      this.batch.put(PRUNED_BELOW, `${first}`)
      await this.write()
    } catch (error) {
      throw historyError(error, this.path)
    }
  }

  get damage(): string | undefined {
    return this.store.damage?.message
  }

  verify(): AsyncIterable<void> {
    return this.store.verify((error) => historyError(error, this.path))
  }

  async close(): Promise<void> {
    // Blocks that fail to be written are replayed at the next start.
    await this.write().catch(() => {})
    await this.store.close()
  }

  /** Resolves when all committed blocks are in LevelDB. */
  private write(): Promise<void> {
    const batch = this.batch
    if (batch === undefined) return this.writing
    this.batch = undefined
    this.blocks = 0
    this.records = 0
    if (this.saved !== undefined) batch.put(SAVE_POINT, `${this.saved}`)
    this.writing = this.writing.then(() => this.store.write(batch))
    return this.writing
  }
}

function entryKey(blockNumber: number, { namespace, key, txNumber }: HistoryWrite): string {
  return `h${nameKey(namespace)}${nameKey(key)}${numberKey(blockNumber)}${numberKey(txNumber)}`
}

function historyError(error: unknown, path: string): HistoryError {
  const failure = levelFailure(error)
  const data = { folder: path }
  const options = { cause: error }
  switch (failure.kind) {
    case 'locked':
      return new HistoryError('HISTORY_LOCKED', `${path} is already open`, data, options)
    case 'corrupt':
      return new HistoryError('HISTORY_CORRUPT', `${path}: ${failure.message}`, data, options)
    case 'format':
    case 'foreign':
      return new HistoryError('HISTORY_FORMAT_UNKNOWN', failure.message, data, options)
    default:
      return new HistoryError('HISTORY_FAILED', `${path}: ${failure.message}`, data, options)
  }
}
