import { type BlockStore, BlockStoreError, type ChainStart, PrunedError, type TransactionLocation } from '@heddle/api/block-store'
import { folderOf } from '@heddle/api/internal/files/path'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import type { Block } from '@heddle/api/ledger'
import type { Disk, Logger, Random } from '@heddle/api/utilities'
import { Mutex, removeMarkedFile, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import { type BlockIndex, entryOf, type IndexEntry, NONE_KNOWN } from './block-index.ts'
import { BlockReader } from './block-reader.ts'
import { readStart, START_FILE, type StoredStart, writeStart } from './chain-start.ts'
import { encodeFrameHeader, FRAME_HEADER_BYTES } from './frame.ts'
import { indexedEnd, openIndex } from './open-index.ts'
import { Packer } from './packer.ts'
import { recover } from './recover.ts'
import { type BlockLocation, createSegment, type Segment, segmentIndexes, segmentPath } from './segment.ts'
import { finishSplice, splice } from './splice.ts'
import { survey } from './survey.ts'
import { truncateFiles } from './truncate.ts'

/** The options of the built-in plugin `files`. */
export interface BlockFilesOptions {
  /** The size at which a new file is started. Default 64 MiB, which keeps files few and each quick to copy. */
  readonly segmentBytes?: number
  /** The serialized size of the read cache. Default 8 MiB, enough for readers that traverse the chain close together. */
  readonly cacheBytes?: number
  /** Whether full files are compressed in the background. Release 0.4 cannot read them. Default: true for the plugin. */
  readonly compress?: boolean
}

export interface BlockFileStoreDeps {
  readonly disk: Disk
  /** The folder of the block files. The index is next to it, in `FOLDER-index`. */
  readonly folder: string
  readonly random: Random
  readonly logger: Logger
  /** Default: a LevelDB index, or an in-memory one if the disk is not a real file system. */
  readonly index?: BlockIndex
}

const DEFAULTS: Required<BlockFilesOptions> = { segmentBytes: 64 << 20, cacheBytes: 8 << 20, compress: false }

/**
 * Stores blocks in append-only files.
 *
 * Appends are pipelined: a block may be appended while the previous block's sync is in flight, and waiting calls share
 * a sync. A block becomes visible to `height` and `get` only once it is durable.
 */
export class BlockFileStore implements BlockStore {
  readonly repairs: string[] = []
  private readonly deps: BlockFileStoreDeps
  private readonly options: Required<BlockFilesOptions>
  private readonly index: BlockIndex
  private readonly reader: BlockReader
  /** Held while a sealed file is rewritten. */
  private readonly rewriting = new Mutex()
  private readonly packer: Packer | undefined
  private segment: Segment | undefined
  /** Set while a new file is being created. Appends wait for it in call order. */
  private rolling: Promise<void> | undefined
  private start: StoredStart
  private nextNumber: number
  private tipHash: Uint8Array | undefined
  private next: number
  /** The number after that of the last block in a file. */
  private written: number
  private tailHash: Uint8Array | undefined
  private failed: Error | undefined
  private closed = false
  private afterClose: (() => Promise<void>) | undefined

  private constructor(
    deps: BlockFileStoreDeps,
    options: Required<BlockFilesOptions>,
    index: BlockIndex,
    start: StoredStart,
    at: { height: number; lastHash: Uint8Array | undefined; last: Segment | undefined },
  ) {
    this.deps = deps
    this.options = options
    this.index = index
    this.reader = new BlockReader({ ...deps, ...options, index, current: () => this.segment, first: () => this.first })
    this.start = start
    this.segment = at.last
    this.nextNumber = at.height
    this.tipHash = at.lastHash
    this.next = this.written = at.height
    this.tailHash = at.lastHash
    const range = () => [this.start.segment, this.segment?.index ?? 0] as const
    if (options.compress)
      this.packer = new Packer({ ...deps, range, mutex: this.rewriting, replaced: (index) => this.reader.evict(index) })
    this.packer?.wake()
  }

  /** Opens or creates a store and recovers from a crash. Throws BlockStoreError or DiskError. */
  static async open(deps: BlockFileStoreDeps, given: BlockFilesOptions = {}): Promise<BlockFileStore> {
    const options = { ...DEFAULTS, ...given }
    const store = await BlockFileStore.openIndexed(deps, options)
    if (!(await store.lacksTransactionIds())) return store
    const { disk, folder, logger } = deps
    logger.warn({ blocks: store.height }, 'the block index lacks transaction IDs; rebuilding it from the block files, once')
    await store.close()
    await disk.remove(`${folder}-index`)
    return BlockFileStore.openIndexed(deps, options)
  }

  /** See `BlockStoreProvider.openDamaged`. An index with gaps would accept a used transaction ID, so no other store ever sees this one's. */
  static async openDamaged(
    deps: BlockFileStoreDeps,
    given: BlockFilesOptions,
    onUnknownEnd: () => Promise<unknown>,
  ): Promise<BlockFileStore> {
    const { disk, folder, random } = deps
    // The peer prunes the chain again, and so finds its start.
    const start = await readStart(disk, folder).catch(async (error: unknown) => {
      if (!(error instanceof BlockStoreError)) throw error
      await disk.remove(`${folder}/${START_FILE}`)
      return readStart(disk, folder)
    })
    const known = await indexedEnd(disk, folder)
    const scratch = `${folder}-repair`
    await disk.remove(`${scratch}-index`)
    const index = await openIndex(disk, scratch)
    try {
      const { gaps, end, isEndUnknown, empty, ...at } = await survey(disk, folder, start, known, index)
      if (isEndUnknown) await onUnknownEnd()
      for (const [segment, base] of empty) {
        const path = segmentPath(folder, segment)
        // Without an index, nothing says what the last file had. It may be the only copy of those blocks.
        if (await disk.exists(path)) await disk.rename(path, `${path}.damaged`)
        await (await createSegment(disk, folder, segment, base, random)).file.close()
      }
      // This seals all files, and records the height before the old index is gone.
      const last = await createSegment(disk, folder, end, at.height, random)
      await disk.remove(`${folder}-index`)
      await disk.syncFolder(folderOf(folder))
      const store = new BlockFileStore(deps, { ...DEFAULTS, ...given }, index, start, { ...at, last })
      store.afterClose = () => disk.remove(`${scratch}-index`)
      for (const number of gaps) await store.reread(number).catch(() => {})
      return store
    } catch (error) {
      await index.close()
      throw error
    }
  }

  private static async openIndexed(deps: BlockFileStoreDeps, options: Required<BlockFilesOptions>): Promise<BlockFileStore> {
    const { disk, folder, logger } = deps
    await disk.makeFolder(folder)
    const repairs: string[] = []
    const index = deps.index ?? (await openIndex(disk, folder, (repair) => repairs.push(repair)))
    try {
      await finishSplice(disk, folder, index)
      const start = await readStart(disk, folder)
      const at = await recover(disk, folder, start, index, logger, (block, location) => index.add(entryOf(block, location)))
      const store = new BlockFileStore(deps, options, index, start, at)
      store.repairs.push(...repairs)
      return store
    } catch (error) {
      await index.close()
      throw error
    }
  }

  get first(): number {
    return this.start.first
  }

  get height(): number {
    return this.nextNumber
  }

  get lastHash(): Uint8Array | undefined {
    return this.tipHash
  }

  get damage(): BlockStore['damage'] {
    return this.reader.damage
  }

  get indexDamage(): string | undefined {
    return this.index.damage
  }

  append(block: Block): Promise<void> {
    return this.appendAll([block])
  }

  async appendAll(blocks: readonly Block[]): Promise<void> {
    this.check()
    if (blocks.length === 0) return
    this.reserveNumbers(blocks)
    try {
      while (this.rolling !== undefined) await this.rolling
      let segment = this.segment
      if (segment === undefined || segment.file.size >= this.options.segmentBytes) {
        this.rolling = this.roll(blocks[0]!.number)
        await this.rolling
        // Cleared here and not inside `roll`, where a later call could overtake this one.
        this.rolling = undefined
        segment = this.segment!
      }
      const entries = await this.write(segment, blocks)
      await segment.file.datasync()
      if (this.failed !== undefined) throw this.failed
      const last = blocks.at(-1)!
      this.nextNumber = last.number + 1
      this.tipHash = last.hash()
      let backpressure: Promise<void> | undefined
      // New blocks are not cached: subscribers get them from the node, and each would keep its underlying buffers
      // alive.
      for (const entry of entries) backpressure = this.index.add(entry) ?? backpressure
      if (backpressure !== undefined) await backpressure
    } catch (error) {
      throw this.writeFailed(blocks[0]!.number, error as Error)
    }
  }

  async get(number: number): Promise<Block | undefined> {
    if (this.has(number)) return this.reader.get(number)
    return number === this.start.configBlock?.number ? this.start.configBlock : undefined
  }

  async *verify(): AsyncIterable<void> {
    const { disk, folder } = this.deps
    const { first } = this
    if (first > 0 && (await readStart(disk, folder).catch(() => undefined))?.first !== first && this.first === first) {
      await writeStart(disk, folder, this.start)
      this.repairs.push('the record of the start of the chain was damaged, and is written again')
    }
    yield* this.index.verify?.() ?? []
  }

  async reread(number: number): Promise<Block | undefined> {
    return this.has(number) ? this.reader.reread(number) : this.get(number)
  }

  async envelope(blockNumber: number, txNumber: number, maxBytes = Number.POSITIVE_INFINITY): Promise<Uint8Array | undefined> {
    const found = this.has(blockNumber) ? await this.reader.envelope(blockNumber, txNumber, maxBytes) : undefined
    // Reading the whole block overcomes or reports whatever went wrong.
    return found === null ? undefined : (found ?? (await this.get(blockNumber))?.data[txNumber])
  }

  replace(blocks: readonly Block[], end?: number): Promise<void> {
    return this.rewriting.run(async () => {
      this.check()
      const numbers = blocks.map(({ number }) => number)
      if (!numbers.every((number, i) => this.has(number) && number === numbers[0]! + i))
        throw new BlockStoreError('LEDGER_OUT_OF_ORDER', `cannot replace the blocks ${numbers[0]} to ${numbers.at(-1)}`)
      while (this.rolling !== undefined) await this.rolling
      // Only a sealed file is rewritten, so that appends need not wait.
      if (this.segment!.base < (end ?? numbers.at(-1)! + 1)) {
        this.rolling = this.roll(this.written)
        await this.rolling.catch((error: Error) => Promise.reject(this.writeFailed(this.written, error)))
        this.rolling = undefined
      }
      const { index, reader, start, options } = this
      await splice({ ...this.deps, ...options, index, reader, start, lastSegment: this.segment!.index - 1 }, blocks, end)
    })
  }

  private has(number: number): boolean {
    if (this.closed) throw closed()
    return Number.isSafeInteger(number) && number >= this.first && number < this.nextNumber
  }

  /**
   * Whether an orderer of release 0.3 wrote the index, or its last part. It left out the IDs of all but BFT blocks. A rebuilt index would end
   * at a damaged block, so a store with one keeps its index.
   */
  private async lacksTransactionIds(): Promise<boolean> {
    const { index, first } = this
    if (this.deps.index !== undefined || index.height <= first) return false
    try {
      const ends = await Promise.all([first, index.height - 1].map((number) => this.reader.load(number)))
      const ids = new Set(ends.flatMap((block) => (block.data.length > 0 && ledgerTransactionId(block.envelope(0))) || []))
      if (index.known([...ids]).size === ids.size) return false
      for (let number = first; number < this.height; number++) await this.reader.load(number)
      return true
    } catch {
      return false
    }
  }

  async byHash(hash: Uint8Array): Promise<Block | undefined> {
    if (this.closed) throw closed()
    const number = this.index.numberOf(hash)
    if (number === undefined) return undefined
    // The scrub looks up every hash, which would push the readers' blocks out of the cache and leave it full on an idle channel.
    return this.has(number) ? this.reader.get(number, 'once') : this.get(number)
  }

  async transaction(txId: string): Promise<TransactionLocation | undefined> {
    if (this.closed) throw closed()
    return this.index.transaction(txId)
  }

  knownTransactions(txIds: readonly string[]): ReadonlySet<string> {
    if (this.closed) throw closed()
    return txIds.length === 0 ? NONE_KNOWN : this.index.known(txIds)
  }

  async *read(from: number, to = Number.POSITIVE_INFINITY): AsyncIterable<Block> {
    const end = Math.min(to, this.nextNumber - 1)
    for (let number = from; number <= end; number++) {
      if (number < this.first) throw PrunedError.of(`block ${number}`, this.first)
      const block = await this.get(number)
      if (block === undefined) return
      yield block
    }
  }

  transactionIds(height: number): AsyncIterable<readonly string[]> {
    return this.index.ids(height)
  }

  /** Only whole files are deleted, so the file that holds the first block may also hold some earlier ones. */
  async startAt(start: ChainStart, txIds: () => AsyncIterable<readonly string[]>): Promise<void> {
    this.check()
    const { disk, folder } = this.deps
    const { first } = start
    const isEmpty = this.nextNumber === this.first
    const hasIds = !isEmpty && this.index.prunedBelow >= this.first && this.damage === undefined
    if (first !== this.first) {
      if (!isEmpty && first === this.nextNumber && first !== this.segment!.base) await this.roll(first)
      // An empty store has a file if it crashed before its first block was written. That file names another first block.
      const next = {
        segment: this.segment === undefined ? this.start.segment : this.segment.index + 1,
        offset: SEGMENT_HEADER_BYTES,
      }
      const isFileStart = first === this.segment?.base
      const location = isEmpty ? next : isFileStart ? { ...next, segment: next.segment - 1 } : this.placeOf(first)
      if (first < this.first || location === undefined) {
        const message = `cannot start the chain at block ${first}: it has blocks ${this.first} to ${this.nextNumber - 1}`
        throw new BlockStoreError('LEDGER_OUT_OF_ORDER', message, { block: first })
      }
      const stored = {
        ...start,
        configBlock: start.configBlock ?? this.start.configBlock,
        segment: location.segment,
        offset: location.offset,
      }
      await writeStart(disk, folder, stored)
      this.start = stored
      if (isEmpty) {
        await this.segment?.file.close()
        this.segment = undefined
        this.nextNumber = this.next = this.written = first
        this.tipHash = this.tailHash = start.previousHash
      }
    }
    if (this.index.prunedBelow < first) await this.index.addPruned(first, hasIds ? [] : txIds())
    for (const index of await segmentIndexes(disk, folder)) {
      if (index >= this.start.segment) break
      this.reader.evict(index)
      await removeMarkedFile(disk, segmentPath(folder, index))
    }
  }

  /** A block that the index has lost is damaged, and its repair will begin the first file with it. */
  private placeOf(number: number): Pick<BlockLocation, 'segment' | 'offset'> | undefined {
    return (
      this.index.block(number) ?? (this.has(number) ? { segment: this.start.segment, offset: SEGMENT_HEADER_BYTES } : undefined)
    )
  }

  /** Closes the store, and removes the blocks from number `height` on. */
  async closeAndTruncate(height: number): Promise<void> {
    const location = this.index.block(height)
    await this.close()
    if (location !== undefined) await truncateFiles(this.deps.disk, this.deps.folder, location)
  }

  async close(): Promise<void> {
    if (this.closed) return
    this.closed = true
    await this.rolling?.catch(() => {})
    this.packer?.stop()
    await this.rewriting.idle()
    await this.reader.close()
    // This waits for syncs in flight, so that every append is either durable or rejected.
    await this.segment?.file.close()
    await this.index.close()
    await this.afterClose?.()
  }

  private writeFailed(block: number, cause: Error): Error {
    this.failed ??= new BlockStoreError(
      'LEDGER_WRITE_FAILED',
      `failed to store block ${block}: ${cause.message}`,
      { block },
      { cause },
    )
    return this.failed
  }

  /** Checks that the blocks continue the chain, and reserves their numbers. */
  private reserveNumbers(blocks: readonly Block[]): void {
    let next = this.next
    let hash = this.tailHash
    for (const block of blocks) {
      if (block.number !== next) {
        const data = { block: block.number, expected: next }
        throw new BlockStoreError('LEDGER_OUT_OF_ORDER', `expected block ${next}, got block ${block.number}`, data)
      }
      if (hash !== undefined && Buffer.compare(block.header.previousHash, hash) !== 0) {
        throw new BlockStoreError('LEDGER_OUT_OF_ORDER', `the previous hash of block ${next} does not match block ${next - 1}`, {
          block: next,
        })
      }
      hash = block.hash()
      next++
    }
    this.next = next
    this.tailHash = hash
  }

  private async write(segment: Segment, blocks: readonly Block[]): Promise<IndexEntry[]> {
    const chunks: Uint8Array[] = []
    const lengths: number[] = []
    for (const block of blocks) {
      const content = block.encodedParts()
      chunks.push(encodeFrameHeader(content, block.number, this.nextNumber, segment.salt), ...content)
      lengths.push(content[0].length + content[1].length)
    }
    this.written = blocks.at(-1)!.number + 1
    // A synchronous append is not awaited, so that the next append cannot overtake this one.
    const appended = segment.file.append(chunks)
    let offset = typeof appended === 'number' ? appended : await appended
    return blocks.map((block, i) => {
      const length = lengths[i]!
      const entry = entryOf(block, { segment: segment.index, offset, length })
      offset += FRAME_HEADER_BYTES + length
      return entry
    })
  }

  private async roll(first: number): Promise<void> {
    const full = this.segment
    // Recovery relies on only the last file having unsynced data or reserved zeros.
    await full?.file.truncate(full.file.size)
    await full?.file.datasync()
    const { disk, folder, random } = this.deps
    this.segment = await createSegment(disk, folder, full === undefined ? this.start.segment : full.index + 1, first, random)
    if (full !== undefined) this.reader.adopt(full)
    this.packer?.wake()
  }

  private check(): void {
    if (this.failed !== undefined) throw this.failed
    if (this.closed) throw closed()
  }
}

function closed(): BlockStoreError {
  return new BlockStoreError('LEDGER_CLOSED', 'the block store is closed')
}
