import { type BlockStore, BlockStoreError } from '@heddle/api/block-store'
import type { Block } from '@heddle/api/ledger'
import type { Disk, Logger } from '@heddle/api/utilities'
import { displayPath, InFlightMap, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import { LRUCache } from 'lru-cache'
import type { BlockIndex } from './block-index.ts'
import { envelopeLength, readEnvelope } from './envelope-table.ts'
import { ReadAhead } from './read-ahead.ts'
import { asDamage, openSegment, readBlock, type Segment, segmentPath } from './segment.ts'

/** The number of earlier files that stay open for reading. */
const MAX_OPEN_FILES = 16
/** A repair finds the neighbors of a damaged block by itself. */
const MAX_KNOWN_DAMAGE = 1000
const CHUNK_BYTES = 1 << 20

export interface BlockReaderDeps {
  readonly disk: Disk
  readonly folder: string
  readonly logger: Logger
  readonly index: BlockIndex
  readonly cacheBytes: number
  /** Returns the file that is being appended to. */
  readonly current: () => Segment | undefined
  /** Returns the number of the first block that is kept. */
  readonly first: () => number
}

/** Reads stored blocks through the index, caches them, and remembers which are damaged. */
export class BlockReader {
  private readonly deps: BlockReaderDeps
  private readonly cache: LRUCache<number, Block>
  /** Reads in flight. All clients whose transactions conflicted with one transaction request its block at the same time. */
  private readonly reading = new InFlightMap<number, Promise<Block>>()
  private readonly openSegments = new LRUCache<number, Promise<Segment>>({
    max: MAX_OPEN_FILES,
    dispose: (segment) => void segment.then(({ file }) => file.close()).catch(() => {}),
  })
  private readonly ahead: ReadAhead
  private readonly damaged = new Map<number, string>()
  /** Resolves when the last change of the blocks' places has ended. */
  private moved = Promise.resolve()
  private closed = false

  constructor(deps: BlockReaderDeps) {
    this.deps = deps
    this.ahead = new ReadAhead(deps.index)
    // LRUCache requires a positive size. No block fits in one byte, so 0 still disables the cache.
    this.cache = new LRUCache({ maxSize: Math.max(1, deps.cacheBytes) })
  }

  get damage(): BlockStore['damage'] {
    const block = Math.min(...this.damaged.keys().filter((each) => each >= this.deps.first()))
    return Number.isFinite(block) ? { block, message: this.damaged.get(block)! } : undefined
  }

  /** @param use with `once`, a block that is read from its file is not added to the cache */
  get(number: number, use: 'keep' | 'once' = 'keep'): Promise<Block> | Block {
    const known = this.cache.get(number) ?? this.reading.get(number) ?? this.ahead.take(number)
    if (known !== undefined) return known
    const reading = this.read(number, use).finally(() => this.reading.delete(number))
    this.reading.set(number, reading)
    return reading
  }

  reread(number: number): Promise<Block> {
    return this.read(number, 'scrub')
  }

  /** Returns null if the envelope is too long, and undefined if the whole block must be read. */
  async envelope(blockNumber: number, txNumber: number, maxBytes: number): Promise<Uint8Array | null | undefined> {
    const location = this.cache.has(blockNumber) ? undefined : this.deps.index.block(blockNumber)
    if (location === undefined) return undefined
    if ((envelopeLength(location, txNumber) ?? 0) > maxBytes) return null
    const read = async () => readEnvelope(await this.segment(location.segment), location, txNumber)
    return read().catch(() => undefined)
  }

  /** Reads a block without caching it or taking note of damage. */
  async load(number: number): Promise<Block> {
    return (await this.find(number, false)).block
  }

  segment(index: number): Promise<Segment> | Segment {
    const current = this.deps.current()
    if (current?.index === index) return current
    const open = this.openSegments.get(index)
    if (open !== undefined) return open
    const opening = this.open(index)
    opening.catch(() => this.openSegments.peek(index) === opening && this.openSegments.delete(index))
    this.openSegments.set(index, opening)
    return opening
  }

  /** Takes over a file that is no longer appended to. */
  adopt(segment: Segment): void {
    this.openSegments.set(segment.index, Promise.resolve(segment))
  }

  /** Closes a file that was replaced or is about to be removed. */
  evict(index: number): void {
    this.openSegments.delete(index)
  }

  /** Runs a task during which the index and the files disagree. Reads that fail meanwhile are repeated afterward. */
  moving(task: () => Promise<void>): Promise<void> {
    this.ahead.clear()
    const moving = task()
    this.moved = moving.catch(() => {})
    return moving
  }

  repaired(number: number): void {
    this.damaged.delete(number)
    this.cache.delete(number)
    this.ahead.take(number)
  }

  async close(): Promise<void> {
    this.closed = true
    for (const opening of [...this.openSegments.values()]) await (await opening.catch(() => undefined))?.file.close()
  }

  private async read(number: number, use: 'keep' | 'once' | 'scrub'): Promise<Block> {
    for (;;) {
      const { moved } = this
      await moved
      try {
        const { block, location, segment } = await this.find(number, use === 'scrub')
        if (use === 'scrub') this.damaged.delete(number)
        if (use !== 'keep') return block
        this.cache.set(number, block.undecoded(), { size: location.length })
        if (this.moved === moved) await this.ahead.after(number, location, segment)
        return block
      } catch (error) {
        if (this.moved === moved) throw this.failed(number, error)
      }
    }
  }

  private async find(number: number, checksHeader: boolean) {
    const location = this.deps.index.block(number)
    if (location === undefined)
      throw new BlockStoreError('LEDGER_BLOCK_CORRUPT', `block ${number} is not in the index`, { block: number })
    // An open file would hide damage to its header until the next start.
    if (checksHeader && (location.offset === SEGMENT_HEADER_BYTES || number === this.deps.first())) {
      // A repair can leave files without blocks before this one.
      const before = number > this.deps.first() ? this.deps.index.block(number - 1)?.segment : undefined
      for (let i = Math.min((before ?? location.segment) + 1, location.segment); i <= location.segment; i++) {
        const { file } = await this.open(i)
        try {
          // A bad sector among the pruned blocks in front would fail every copy of the file. The repair of this block drops them.
          for (let at = SEGMENT_HEADER_BYTES; at < location.offset; at += CHUNK_BYTES)
            await file.read(at, Math.min(CHUNK_BYTES, location.offset - at)).catch(asDamage)
        } finally {
          await file.close()
        }
      }
    }
    for (;;) {
      try {
        const segment = await this.segment(location.segment)
        return { block: await readBlock(segment, location, number), location, segment }
      } catch (error) {
        // Retry if the file was evicted and closed between the lookup and the read.
        if (this.closed || (error as { code?: string }).code !== 'DISK_CLOSED') throw error
      }
    }
  }

  /** Otherwise only the client that asked for a damaged block would learn of it. */
  private failed(number: number, error: unknown): unknown {
    const isDamage =
      error instanceof BlockStoreError && (error.code === 'LEDGER_BLOCK_CORRUPT' || error.code === 'LEDGER_BLOCKS_LOST')
    // A read that overlaps with pruning or closing may miss an intact block.
    if (!isDamage || this.closed || number < this.deps.first() || this.damaged.size >= MAX_KNOWN_DAMAGE) return error
    if (this.damaged.size === 0) this.deps.logger.error({ err: error, block: number }, 'a stored block is damaged')
    this.damaged.set(number, error.message)
    return error
  }

  private async open(index: number): Promise<Segment> {
    const { disk, folder } = this.deps
    const path = displayPath(disk, segmentPath(folder, index))
    const segment = await openSegment(disk, folder, index).catch((cause: unknown) => {
      // The node itself has written this file, or has opened it before.
      if (!(cause instanceof BlockStoreError && cause.code === 'LEDGER_FORMAT_UNKNOWN')) throw cause
    })
    if (segment === undefined) throw new BlockStoreError('LEDGER_BLOCK_CORRUPT', `${path} has no valid header`, { path })
    return segment
  }
}
