import type { BlockReceiver, CommittedBlocks, DeliverSink, VerificationResult } from '@heddle/api/dissemination'
import type { Block } from '@heddle/api/ledger'
import { BoundedMap, type Logger, Mutex } from '@heddle/api/utilities'
import { CACHED_HEADER_HASHES } from '../limits/limits.ts'
import { sizeOf } from '../wire/received-block.ts'

export type ChainHost = Pick<BlockReceiver, 'height' | 'verifyBlock' | 'receive' | 'reportFork'> & Pick<CommittedBlocks, 'block'>

/**
 * The result of offering a block to the chain:
 *
 * - `accepted`: it continues the chain.
 * - `known`: the chain already has it.
 * - `ahead`: earlier blocks are missing.
 * - `refused`: it is forged or damaged.
 * - `forked`: it is validly signed but conflicts with the chain.
 * - `full`: the queue has no room.
 * - `stopped`: the chain has stopped.
 */
export type OfferResult = 'accepted' | 'known' | 'ahead' | 'refused' | 'forked' | 'full' | 'stopped'

interface ChainLimits {
  /** The limits on verified blocks that wait for the peer. */
  readonly blocks: number
  readonly bytes: number
  /** The limit on blocks that wait for verification. */
  readonly unchecked: number
}

export interface ChainDeps {
  readonly host: ChainHost
  readonly limits: ChainLimits
  readonly logger: Logger
  /** Called when a block was verified and queued for commit. */
  readonly onAccepted: (block: Block, from: string) => void
  /** Called with two conflicting blocks that the orderers signed. Resolves when the evidence is stored. */
  readonly onFork: (held: Block, other: Block, from: string) => Promise<void>
  /** Called when the peer stops accepting blocks because its channel has halted or is stopping. */
  readonly onEnded: () => void
  /** Resolves when pending outbound messages have been handed to the connections. */
  readonly flush: () => Promise<void>
}

interface QueuedBlock {
  readonly block: Block
  readonly from: string
  readonly size: number
}

/**
 * The verified tip of a channel's chain, and the queue from there to the peer.
 *
 * Blocks arrive concurrently from several sources. They are verified one at a time against the last verified block. A
 * verified block may be forwarded immediately, and waits in a bounded queue until the peer has room for it.
 */
export class Chain {
  private readonly deps: ChainDeps
  private tip: Block | undefined
  private readonly headers = new BoundedMap<number, Uint8Array>(CACHED_HEADER_HASHES)
  private readonly queue: QueuedBlock[] = []
  private queuedBytes = 0
  private readonly mutex = new Mutex()
  private unchecked = 0
  private feeding: Promise<void> | undefined
  private roomWaiters: (() => void)[] = []
  private advanceWaiters: (() => void)[] = []
  private ended = false
  /** Callbacks that cancel the wait for each verification in flight. */
  private readonly verifying = new Set<() => void>()
  /** Verifications that `prepare` started early. */
  private readonly prepared = new WeakMap<
    Block,
    { readonly after: Block; readonly result: Promise<VerificationResult | undefined> }
  >()

  constructor(deps: ChainDeps) {
    this.deps = deps
  }

  /**
   * Resolves with the verification result, or with undefined if the chain stops first. The block after a config block
   * is verified only once that config commits, which never happens if it is still queued when the chain stops.
   */
  private untilStopped<T>(result: Promise<T>): Promise<T | undefined> {
    return new Promise((resolve, reject) => {
      const end = (): void => resolve(undefined)
      this.verifying.add(end)
      result.then(resolve, reject).finally(() => this.verifying.delete(end))
    })
  }

  /** The number of the next block that the chain would accept. */
  get next(): number {
    const { host } = this.deps
    // The peer may also receive blocks that bypass this plugin.
    if (this.tip !== undefined && host.height > this.tip.number + 1) this.tip = undefined
    return this.tip === undefined ? host.height : this.tip.number + 1
  }

  get isFull(): boolean {
    const { limits } = this.deps
    return this.queue.length >= limits.blocks || this.queuedBytes >= limits.bytes
  }

  get waiting(): number {
    return this.queue.length
  }

  /**
   * Verifies a block and queues it for the peer.
   *
   * @param waitForRoom waits for room in the queue instead of returning `full`
   */
  async offer(block: Block, from: string, waitForRoom = false): Promise<OfferResult> {
    return this.enqueue(block, waitForRoom, () => this.check(block, from, waitForRoom))
  }

  /**
   * Verifies the header and signatures of a block that arrived without its data, and queues nothing. `wanted` means
   * that the data is worth fetching, because the block is the next one or conflicts with the chain. A header alone is
   * not evidence of a fork: orderers sign for several channels, and only the data identifies the channel.
   */
  async offerHeader(header: Block): Promise<OfferResult | 'wanted'> {
    return this.enqueue(header, false, () => this.checkHeader(header))
  }

  /**
   * Starts verifying a block ahead of time, so that several blocks' signatures are checked concurrently. Only a `good`
   * result is reused, since the config may change in between; in that case the peer verifies the block again.
   */
  prepare(block: Block, after: Block): void {
    if (this.ended || this.prepared.has(block) || block.number !== after.number + 1) return
    const result = this.deps.host.verifyBlock(block, { after }).catch(() => undefined)
    this.prepared.set(block, { after, result })
  }

  /** Resolves when `next` has advanced or the chain has stopped. */
  advance(): Promise<void> {
    if (this.ended) return Promise.resolve()
    return new Promise((resolve) => this.advanceWaiters.push(resolve))
  }

  async stop(): Promise<void> {
    this.ended = true
    this.wake()
    await this.mutex.idle()
    await this.feeding
    this.queue.length = 0
  }

  private async enqueue<T>(
    block: Block,
    waitForRoom: boolean,
    check: () => Promise<T>,
  ): Promise<T | 'stopped' | 'ahead' | 'full'> {
    if (this.ended) return 'stopped'
    if (block.number > this.next) return 'ahead'
    if (this.unchecked >= this.deps.limits.unchecked && !waitForRoom) return 'full'
    this.unchecked++
    try {
      return await this.mutex.run(check)
    } catch (error) {
      this.fail(error)
      return 'stopped'
    } finally {
      this.unchecked--
    }
  }

  private async checkHeader(header: Block): Promise<OfferResult | 'wanted'> {
    if (this.ended) return 'stopped'
    const { next, tip } = this
    if (header.number !== next) return header.number < next ? this.compareHeader(header) : 'ahead'
    const result = await this.untilStopped(
      this.deps.host.verifyBlock(header, { headerOnly: true, ...(tip === undefined ? {} : { after: tip }) }),
    )
    if (this.ended) return 'stopped'
    if (result === 'not-next') return header.number < this.next ? this.compareHeader(header) : 'ahead'
    return result === 'bad' ? 'refused' : 'wanted'
  }

  private async compareHeader(header: Block): Promise<OfferResult | 'wanted'> {
    const held = await this.conflictingBlock(header)
    if (held === undefined) return 'known'
    return (await this.isSigned(header, true)) ? 'wanted' : 'refused'
  }

  private async check(block: Block, from: string, waitForRoom: boolean): Promise<OfferResult> {
    while (waitForRoom && this.isFull && !this.ended) await new Promise<void>((resolve) => this.roomWaiters.push(resolve))
    if (this.ended) return 'stopped'
    const { next } = this
    if (block.number > next) return 'ahead'
    if (block.number < next) return this.compare(block, from)
    if (this.isFull) return 'full'
    const { tip } = this
    const prepared = this.prepared.get(block)
    this.prepared.delete(block)
    const early = prepared !== undefined && prepared.after === tip ? await this.untilStopped(prepared.result) : undefined
    if (this.ended) return 'stopped'
    const verify = () => this.untilStopped(this.deps.host.verifyBlock(block, tip === undefined ? {} : { after: tip }))
    const result = early === 'good' ? early : await verify()
    if (this.ended) return 'stopped'
    if (result === 'not-next') return block.number < this.next ? this.compare(block, from) : 'ahead'
    if (result === 'bad') return 'refused'
    if (result === 'forked') return this.onBrokenLink(block, from)
    this.accept(block, from)
    return 'accepted'
  }

  /** Handles a validly signed next block whose previous hash does not match the last block. */
  private async onBrokenLink(block: Block, from: string): Promise<OfferResult> {
    const held = this.tip ?? (await this.deps.host.block(block.number - 1))
    if (held === undefined) return 'refused'
    await this.deps.onFork(held, block, from)
    return 'forked'
  }

  private accept(block: Block, from: string): void {
    this.tip = block
    this.remember(block)
    const size = sizeOf(block)
    this.queue.push({ block, from, size })
    this.queuedBytes += size
    this.deps.onAccepted(block, from)
    const waiters = this.advanceWaiters
    this.advanceWaiters = []
    for (const resolve of waiters) resolve()
    this.feeding ??= this.feed()
  }

  /** Classifies a block whose number the chain already has: a duplicate, a forgery, or evidence of a fork. */
  private async compare(block: Block, from: string): Promise<OfferResult> {
    const held = await this.conflictingBlock(block)
    if (held === undefined) return 'known'
    if (!(await this.isSigned(block, false))) return 'refused'
    await this.deps.onFork(held, block, from)
    return 'forked'
  }

  /**
   * Returns the local block with the same number if it differs. Returns undefined if it is identical, or is between the
   * queue and the store.
   */
  private async conflictingBlock(block: Block): Promise<Block | undefined> {
    const { host } = this.deps
    const known = this.headers.get(block.number)
    if (known !== undefined && Buffer.compare(known, block.hash()) === 0) return undefined
    const held = this.queue.find((each) => each.block.number === block.number)?.block ?? (await host.block(block.number))
    if (held === undefined) return undefined
    this.remember(held)
    return Buffer.compare(held.hash(), block.hash()) === 0 ? undefined : held
  }

  /** Returns whether the orderers signed a block whose number the chain already has, regardless of its previous hash. */
  private async isSigned(block: Block, headerOnly: boolean): Promise<boolean> {
    const { host } = this.deps
    const parent = block.number === 0 ? undefined : await host.block(block.number - 1)
    if (parent === undefined) return false
    const result = await host.verifyBlock(block, { after: parent, headerOnly })
    return result === 'good' || result === 'forked'
  }

  private remember(block: Block): void {
    this.headers.set(block.number, block.hash())
  }

  private async feed(): Promise<void> {
    const { host, logger, flush } = this.deps
    try {
      // Forward the block before this peer starts decoding it, because other peers are waiting for it.
      await flush()
      for (let next = this.queue[0]; next !== undefined && !this.ended; next = this.queue[0]) {
        const verdict = await host.receive(next.block, next.from)
        if (verdict === 'refused' || verdict === 'ahead') {
          logger.warn({ block: next.block.number, from: next.from, verdict }, 'the peer did not accept a verified block')
          this.queue.length = 0
          this.queuedBytes = 0
          this.tip = undefined
        } else {
          this.queue.shift()
          this.queuedBytes -= next.size
        }
        this.wakeRoom()
      }
    } catch (error) {
      this.fail(error)
    } finally {
      this.feeding = undefined
      if (this.ended) this.wake()
    }
  }

  /** Stops the chain because the peer's channel has halted or is stopping. The channel logs the reason itself. */
  private fail(error: unknown): void {
    if (this.ended) return
    this.deps.logger.debug({ err: error }, 'the channel no longer accepts blocks')
    this.ended = true
    this.queue.length = 0
    this.wake()
    this.deps.onEnded()
  }

  private wakeRoom(): void {
    const waiters = this.roomWaiters
    this.roomWaiters = []
    for (const resolve of waiters) resolve()
  }

  private wake(): void {
    this.wakeRoom()
    if (this.ended) for (const end of this.verifying) end()
    const waiters = this.advanceWaiters
    this.advanceWaiters = []
    for (const resolve of waiters) resolve()
  }
}

/** Adapts a chain to the deliver client that a leader runs. Blocks from an orderer wait for room in the queue. */
export function chainSink(chain: Chain, onAccepted: (block: Block) => void): DeliverSink {
  return {
    get height() {
      return chain.next
    },
    async receive(block, orderer) {
      const result = await chain.offer(block, orderer, true)
      if (result === 'accepted') onAccepted(block)
      return result === 'forked' || result === 'full' || result === 'stopped' ? 'disconnect' : result
    },
  }
}
