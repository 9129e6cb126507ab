import { type BlockStore, PrunedError } from '@heddle/api/block-store'
import { yieldToEventLoop } from '@heddle/api/internal/concurrency/yield'
import type { Block } from '@heddle/api/ledger'
import type { Tenant } from '@heddle/api/utilities'
import { FairPool, type Lease, scaledToMemory, Waiters } from '@heddle/api/utilities'
import { type BlockHold, HeldBlocks } from './held-blocks.ts'
import {
  MAX_CACHED_BLOCKS,
  MAX_CACHED_BYTES,
  MAX_HELD_BYTES,
  MAX_REPLAYED_BYTES,
  MAX_STREAMED_BYTES,
  MIN_CACHED_BLOCKS,
  MIN_COUNTED_BLOCK_BYTES,
  REPLAY_OVERHEAD_BYTES,
  REPLAY_TURN_BYTES,
  RESERVED_BLOCK_BYTES,
} from './limits.ts'

/**
 * Caches the most recent durable blocks and notifies readers of new ones, so that readers near the tip do not read from
 * disk. Memory use is bounded regardless of how readers behave.
 *
 * The newest blocks, and those that a reader has yet to read, are shared as decoded objects. Other cached blocks drop
 * their decoded form, which is ten times their size and consists of small objects that the garbage collector would copy
 * repeatedly.
 */
export class ChainTail {
  private readonly store: BlockStore
  private readonly initialHeight: number
  private readonly recent: Block[] = []
  private recentBytes = 0
  /**
   * The number of blocks at the end of `recent` that are still the original objects, which readers may have started to
   * verify.
   */
  private decoded = 0
  private readonly readers = new Set<{ next: number }>()
  private readonly waiters = new Waiters()
  private readonly streamed = new FairPool(MAX_STREAMED_BYTES)
  private readonly replayed = new FairPool(MAX_REPLAYED_BYTES)
  private readonly held = new HeldBlocks(scaledToMemory(MAX_HELD_BYTES))
  private closeReason: Error | undefined
  private isWithdrawn = false

  constructor(store: BlockStore) {
    this.store = store
    this.initialHeight = store.height
  }

  /** The number of durable blocks. */
  get height(): number {
    const last = this.recent.at(-1)
    // The store may count blocks before they are durable, so only its initial height is safe to use.
    return last === undefined ? this.initialHeight : last.number + 1
  }

  /** The number of the first stored block. */
  get first(): number {
    return this.store.first ?? 0
  }

  /** Adds blocks that have become durable. */
  extended(blocks: readonly Block[]): void {
    const { recent } = this
    for (const block of blocks) {
      recent.push(block)
      this.recentBytes += block.dataBytes
    }
    while (recent.length > 1 && (recent.length > MAX_CACHED_BLOCKS || this.recentBytes > MAX_CACHED_BYTES)) this.dropOldest()
    const maxReaderLag = this.maxReaderLag()
    while (recent.length > Math.max(MIN_CACHED_BLOCKS, maxReaderLag)) this.dropOldest()
    this.decoded = Math.min(this.decoded + blocks.length, recent.length)
    for (; this.decoded > Math.max(blocks.length, maxReaderLag); this.decoded--) {
      const index = recent.length - this.decoded
      recent[index] = recent[index]!.undecoded()
    }
    this.waiters.wakeAll()
  }

  /** Marks the end of the chain. Readers finish the remaining blocks and then stop, or throw `error` if one is given. */
  close(error: Error | undefined): void {
    this.closeReason = error ?? CLOSED
    this.waiters.wakeAll()
  }

  /** Like `close`, but readers get no further block, because the stored ones must not spread. */
  withdraw(error: Error): void {
    this.isWithdrawn = true
    this.close(error)
  }

  /**
   * Yields blocks `from` to `to` in order, waiting for those that do not exist yet. It returns without an error when
   * aborted or closed.
   *
   * @param tenant the client or remote node that reads. Each block counts against its share of MAX_STREAMED_BYTES until it asks for
   * the next one, and a stream waits while that share is used up.
   * @param isClient a client may get little or nothing of a block, so its connection does not slow its stream. Clients therefore
   * share MAX_REPLAYED_BYTES of old blocks in each turn of the event loop.
   * @throws PrunedError; OrderError ORDER_UNAVAILABLE if the tenant's streams are at too many different large blocks
   */
  async *follow(
    from: number,
    to: number,
    signal?: AbortSignal,
    tenant?: Tenant,
    isClient = false,
  ): AsyncGenerator<Block, void, undefined> {
    const reader = { next: from }
    this.readers.add(reader)
    // A reader that aborts may never resume the generator, in which case `finally` does not run.
    let lease: Lease | undefined
    let last: BlockHold | undefined
    const leave = (): void => {
      last?.release()
      this.readers.delete(reader)
      lease?.release()
    }
    signal?.addEventListener('abort', leave)
    // A new stream waits for a turn after its first block, so that opening many gains a client nothing.
    let replayedBytes = REPLAY_TURN_BYTES
    try {
      for (let number = from; number <= to; number++) {
        while (number >= this.height || this.isWithdrawn) {
          if (signal?.aborted === true || this.closeReason === CLOSED) return
          if (this.closeReason !== undefined) throw this.closeReason
          await this.waiters.wait(signal)
        }
        const reserving = tenant && this.reserve(this.recentBlock(number), tenant, signal)
        if (reserving !== undefined) lease = await reserving
        if (signal?.aborted === true) return
        if (this.isWithdrawn) throw this.closeReason
        let block = this.recentBlock(number) ?? (await this.store.get(number))
        if (block === undefined && number < this.first) throw PrunedError.of(`block ${number}`, this.first)
        if (block === undefined) throw new RangeError(`block ${number} is below the height of the chain but not in its store`)
        reader.next = number + 1
        if (reserving !== undefined) settle(lease!, block.dataBytes)
        last?.release()
        const isCounted = reserving !== undefined && lease!.weight > 0
        last = isCounted ? this.held.hold(tenant!, block, lease!.weight) : undefined
        block = last?.block ?? block
        yield block
        lease?.release()
        if (!isClient || number >= this.height - MIN_CACHED_BLOCKS) continue
        replayedBytes += block.dataBytes + REPLAY_OVERHEAD_BYTES
        if (replayedBytes < REPLAY_TURN_BYTES) continue
        await this.takeTurn(tenant!, replayedBytes, signal)
        replayedBytes = 0
      }
    } finally {
      leave()
      signal?.removeEventListener('abort', leave)
    }
  }

  /** Returns a block if it is cached. */
  recentBlock(number: number): Block | undefined {
    const first = this.recent[0]
    return first === undefined || number < this.first ? undefined : this.recent[number - first.number]
  }

  private async takeTurn(tenant: Tenant, bytes: number, signal: AbortSignal | undefined): Promise<void> {
    // A weight near the whole limit would wait until the organization's other streams have ended.
    const weight = Math.min(bytes, MAX_REPLAYED_BYTES / 4)
    const turn = await this.replayed.acquire(tenant, weight, signal).catch(() => undefined)
    await yieldToEventLoop()
    turn?.release()
  }

  /** Reserves memory for a block before it is read. Resolves with no lease if the signal aborts. */
  private reserve(
    cached: Block | undefined,
    tenant: Tenant,
    signal: AbortSignal | undefined,
  ): Promise<Lease | undefined> | undefined {
    const bytes = cached === undefined ? RESERVED_BLOCK_BYTES : Math.min(cached.dataBytes, RESERVED_BLOCK_BYTES)
    return bytes < MIN_COUNTED_BLOCK_BYTES ? undefined : this.streamed.acquire(tenant, bytes, signal).catch(() => undefined)
  }

  /** Returns how many blocks the slowest reader is behind, among the readers whose next block is cached. */
  private maxReaderLag(): number {
    const { height } = this
    let lag = 0
    for (const { next } of this.readers) if (height - next <= this.recent.length) lag = Math.max(lag, height - next)
    return lag
  }

  private dropOldest(): void {
    this.recentBytes -= this.recent.shift()!.dataBytes
  }
}

const CLOSED = new Error('closed')

/** Replaces a reservation with the size of the block. */
function settle(lease: Lease, bytes: number): void {
  if (bytes < MIN_COUNTED_BLOCK_BYTES) lease.release()
  else lease.resize(bytes)
}
