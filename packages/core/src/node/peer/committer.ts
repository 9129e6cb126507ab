import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { BlockVerdict, VerificationResult, VerifyBlockOptions } from '@heddle/api/dissemination'
import { BlockRefused } from '@heddle/api/dissemination'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { keepAlive } from '@heddle/api/internal/concurrency/keep-alive'
import { type Retrier, RetrierToken } from '@heddle/api/internal/concurrency/retrier'
import { isTransient } from '@heddle/api/internal/model/errors'
import { isSystemFailure } from '@heddle/api/internal/ports/disk-errors'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { DecodeError } from '@heddle/api/model'
import type { Clock, Environment, Logger } from '@heddle/api/utilities'
import { Mutex, messageOf, scaledToMemory } from '@heddle/api/utilities'
import { acceptBlock, isConfigBlock, verifyBlockAfter } from '../../channel/block/block-acceptance.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { type FabricChannelConfig } from '../../config/fabric-channel.ts'
import { type PeerLedger, PeerLedgerToken } from '../../flow/commit/peer-ledger.ts'
import { ChainTail } from '../../flow/deliver/chain-tail.ts'
import { type PrivateDataExchange, PrivateDataExchangeToken, type WantedWriteSet } from '../../flow/private-data/exchange.ts'
import type { PreparedBlock } from '../../flow/validate/block-validation.ts'
import { type BlockValidator, BlockValidatorToken } from '../../flow/validate/block-validator.ts'
import { ValidationHalted } from '../../flow/validate/errors.ts'
import type { ValidatedBlock } from '../../flow/validate/validated-block.ts'
import { inject, injectable } from '../../injection.ts'
import { NodeError } from '../errors.ts'
import { MAX_PENDING_BLOCK_BYTES } from '../limits.ts'
import { checkJoinBlock } from '../open-chain.ts'
import { ChannelProgress } from './channel-progress.ts'
import { CommitNotifier } from './commit-notifier.ts'
import type { BlockAttempts } from './deaths/block-attempts.ts'
import { PeerChannelMetrics } from './peer-channel-metrics.ts'
import { canEnqueue, type Pending } from './pending-blocks.ts'
import { type TrustedMsps, TrustedMspsToken } from './private-data/trusted-msps.ts'
import { VerifiedBlockCache } from './verified-block-cache.ts'

/** What the network's configuration says about the commits of a channel. */
export interface CommitSettings {
  /** How many blocks may wait between acceptance and commit. */
  readonly pendingBlocks: number
  /** Set if the channel is shared with Fabric. */
  readonly fabric?: FabricChannelConfig | undefined
}

export interface CommitterOptions extends CommitSettings {
  /** The channel config at the end of the ledger. */
  readonly config: ChannelConfig
  /** The number of the block that carried `config`. */
  readonly configBlock: number
  /** The config block that the organization checked when it joined. The chain must contain it. */
  readonly joinBlock?: Block | undefined
  /** The ledger's block with the number of `joinBlock`, if it has one. */
  readonly storedAtJoin?: Block | undefined
  /** Says which blocks must be committed one at a time, after a death of the process. */
  readonly attempts?: BlockAttempts | undefined
  /** Lets the other nodes of this process run. Absent if none of them ever waits for a disk. */
  readonly yieldToEventLoop?: () => Promise<void>
}

export const CommitterToken = coreToken<Committer>('Committer')
export const CommitterOptionsToken = coreToken<CommitterOptions>('CommitterOptions')

/**
 * The commit pipeline of one channel on one peer: accept, validate, commit, publish.
 *
 * While one block is validated and committed, the following ones are decoded and their signatures are verified. A config block is a
 * barrier: no later block is accepted until it is committed. An infrastructure failure marks no transaction invalid: a
 * transient one is retried, and any other halts the channel.
 */
@injectable()
export class Committer {
  /** Reports the outcome of transactions to the clients that wait for them. */
  readonly notifier = new CommitNotifier()
  /** The most recent committed blocks, for readers that follow the chain. */
  readonly tail: ChainTail
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly metrics: PeerChannelMetrics
  private readonly progress: ChannelProgress
  private readonly intakeMutex = new Mutex()
  private readonly commitMutex = new Mutex()
  private readonly verifiedBlocks = new VerifiedBlockCache()
  private readonly configListeners = new Set<(config: ChannelConfig) => unknown>()
  private readonly commitListeners = new Set<(block: Block, validated: ValidatedBlock) => unknown>()
  /** Accepted blocks that are not committed yet, oldest first. */
  private readonly queue: Pending[] = []
  private readonly maxPendingBytes = scaledToMemory(MAX_PENDING_BLOCK_BYTES)
  private readonly stopping = new AbortController()
  private readonly halting = Promise.withResolvers<never>()
  /** Rejects when the channel halts. */
  readonly failed = handled(this.halting.promise)
  private current: { readonly config: ChannelConfig; readonly blockNumber: number }
  private acceptedHeight: number
  private acceptedHash: Uint8Array
  private draining: Promise<void> | undefined
  private endedBy: Error | undefined

  constructor(
    @inject(PortTokens.ChannelName) private readonly channel: string,
    @inject(PortTokens.NodeName) private readonly node: string,
    @inject(PortTokens.Environment) { clock, logger, metrics }: Environment,
    @inject(PortTokens.IdentityProvider) private readonly identityProvider: IdentityProvider,
    @inject(BlockValidatorToken) private readonly validator: BlockValidator,
    @inject(PeerLedgerToken) private readonly ledger: PeerLedger,
    @inject(CommitterOptionsToken) private readonly options: CommitterOptions,
    @inject(RetrierToken) private readonly retrier: Retrier,
    @inject(PrivateDataExchangeToken) private readonly exchange: PrivateDataExchange,
    @inject(TrustedMspsToken) private readonly trustedMsps: TrustedMsps,
  ) {
    this.clock = clock
    this.logger = logger.child({ subsystem: 'peer', channel })
    this.metrics = new PeerChannelMetrics(metrics, node, channel, ledger.height)
    this.progress = new ChannelProgress(this, clock)
    this.tail = new ChainTail(ledger.blocks)
    this.current = { config: options.config, blockNumber: options.configBlock }
    this.acceptedHeight = ledger.height
    this.acceptedHash = ledger.blocks.lastHash ?? new Uint8Array(0)
    ledger.onFailure = (error) => this.halt(error)
    try {
      if (options.storedAtJoin !== undefined) checkJoinBlock(channel, options.joinBlock, options.storedAtJoin)
    } catch (error) {
      this.halt(error)
    }
    const refusal = options.attempts?.refusal(ledger.height)
    if (refusal !== undefined) this.halt(refusal)
  }

  /** The number of accepted blocks, committed or not. It is also the number of the block that is needed next. */
  get accepted(): number {
    return this.acceptedHeight
  }

  /** The number of committed blocks. */
  get committed(): number {
    return this.ledger.height
  }

  /** The number of blocks that wait for their commit. */
  get pending(): number {
    return this.queue.length
  }

  /** The current channel config. */
  get config(): ChannelConfig {
    return this.current.config
  }

  /** The number of the block that carried the current config. */
  get configBlock(): number {
    return this.current.blockNumber
  }

  /** Set if the channel is shared with Fabric. */
  get fabric(): FabricChannelConfig | undefined {
    return this.options.fabric
  }

  /** The height at which the ledger will contain the join block. Undefined if it already does, or if there is no such block. */
  get pendingJoinHeight(): number | undefined {
    const { joinBlock } = this.options
    return joinBlock !== undefined && this.committed <= joinBlock.number ? joinBlock.number + 1 : undefined
  }

  get running(): boolean {
    return this.endedBy === undefined
  }

  /** Why the pipeline halted or stopped; undefined while it runs. */
  get failure(): Error | undefined {
    return this.endedBy
  }

  /**
   * Verifies the next block's hash chain and orderer signatures, and queues it. Resolves before the block is committed, as soon as
   * there is room in the queue.
   *
   * @param from the source of the block, for the log
   * @throws NodeError NODE_STOPPED, PEER_CHANNEL_HALTED, PEER_CHANNEL_FORKED
   */
  async receive(block: Block, from: string): Promise<BlockVerdict> {
    this.assertRunning()
    if (block.number < this.acceptedHeight) return 'known'
    if (block.number > this.acceptedHeight) return 'ahead'
    this.progress.offer(block.number)
    // Several sources may offer the same block at the same time.
    return this.intakeMutex.run(() => (this.needsAttempt(block) ? this.attempt(block, from) : this.accept(block, from)))
  }

  /** Verifies a block as `receive` does, without queueing it. */
  async verifyBlock(block: Block, { after, headerOnly = false }: VerifyBlockOptions = {}): Promise<VerificationResult> {
    this.assertRunning()
    if (block.number !== (after === undefined ? this.acceptedHeight : after.number + 1)) return 'not-next'
    await this.configBlocksCommitted(after)
    const { config } = this
    const previousHash = after?.hash() ?? this.acceptedHash
    const result = await verifyBlockAfter(block, previousHash, headerOnly, config, this.identityProvider)
    if (typeof result === 'string') return result
    // A block whose metadata must be cleaned is verified again when it is received.
    if (result === block && !headerOnly) this.verifiedBlocks.add(block, { previousHash, config })
    return 'good'
  }

  /** Starts verifying a block that is likely to arrive next, if the pipeline is idle. */
  preverify(block: Block): void {
    if (!this.running || this.queue.length > 0 || block.number !== this.acceptedHeight || this.shouldYield) return
    if (this.needsAttempt(block)) return
    this.verifiedBlocks.prepare(block, async () =>
      (await this.verifyBlock(block)) === 'good' ? this.validator.prepare(block) : undefined,
    )
  }

  /** Calls the listener whenever a config block has been committed, until the returned function is called. */
  onConfig(listener: (config: ChannelConfig) => unknown): () => void {
    this.configListeners.add(listener)
    return () => this.configListeners.delete(listener)
  }

  /** Calls the listener with each block as it was stored, after its commit, until the returned function is called. */
  onCommit(listener: (block: Block, validated: ValidatedBlock) => unknown): () => void {
    this.commitListeners.add(listener)
    return () => this.commitListeners.delete(listener)
  }

  /** Resolves when `height` blocks are committed, the pipeline has ended, or the signal aborts. */
  reach(height: number, signal?: AbortSignal): Promise<void> {
    const reached = this.progress.reach(height, signal)
    // While all orderers are down only an unreferenced retry timer is pending, and the process would exit.
    return this.committed >= height ? reached : keepAlive(this.clock, reached)
  }

  /** Waits briefly for the block that completes `height` if it has arrived already. Returns undefined if there is nothing to wait for. */
  settle(height: number): Promise<void> | undefined {
    return this.progress.settle(height)
  }

  /** Runs a task after the commit in progress, and holds back the next commit until the task has finished. */
  betweenCommits<T>(task: () => Promise<T>): Promise<T> {
    return this.commitMutex.run(() => {
      this.assertRunning()
      return task()
    })
  }

  /** Halts the channel until the peer restarts. Returns the error that callers get from now on. */
  halt(cause: unknown): Error {
    if (this.endedBy !== undefined) return this.endedBy
    const { channel, node, committed: block } = this
    const keepsCode =
      cause instanceof HeddleError &&
      ['PEER_BLOCK_FATAL', 'PEER_CHANNEL_FORKED', 'SCRUB_VERDICT_CHANGED', 'VALIDATION_DIFFERS_FROM_FABRIC'].includes(cause.code)
    const message = `channel ${channel} of ${node} halted before block ${block}: ${messageOf(cause)}`
    const failure = keepsCode ? cause : new NodeError('PEER_CHANNEL_HALTED', message, { channel, node, block }, { cause })
    this.endedBy = failure
    this.options.attempts?.withdraw()
    this.logger.fatal(
      { err: cause, block },
      isSystemFailure(cause)
        ? 'channel halted until the node has reopened its stores'
        : 'channel halted; unless the node now restarts by itself, fix the cause and restart it',
    )
    this.metrics.halted()
    this.queue.length = 0
    this.progress.wake()
    this.tail.close(failure)
    this.notifier.close(failure)
    this.halting.reject(failure)
    return failure
  }

  /** Finishes the commit in progress, drops the other queued blocks, and ends all readers and waiters. */
  async stop(): Promise<void> {
    this.endedBy ??= new NodeError('NODE_STOPPED', `peer ${this.node} is stopping`)
    this.stopping.abort()
    this.queue.length = Math.min(this.queue.length, 1)
    this.progress.wake()
    await this.intakeMutex.idle()
    await this.draining
    await this.commitMutex.idle()
    this.tail.close(undefined)
    this.notifier.close(this.endedBy)
  }

  /**
   * No client waits for a transaction here, but one may at another peer of this process. That peer goes first, and this one does its
   * work while the other waits for its disk.
   */
  private get shouldYield(): boolean {
    return this.options.yieldToEventLoop !== undefined && this.queue.length === 0 && this.notifier.open === 0
  }

  private needsAttempt({ number }: Block): boolean {
    return number === this.acceptedHeight && this.options.attempts?.isNeeded(number) === true
  }

  /** Accepts and commits a block with no other in the pipeline, so that a death of the process can be attributed to it. */
  private async attempt(block: Block, from: string): Promise<BlockVerdict> {
    const attempts = this.options.attempts!
    await this.draining
    await this.commitMutex.idle()
    this.assertRunning()
    const refusal = attempts.refusal(block.number)
    if (refusal !== undefined) throw this.halt(refusal)
    const commit = () => this.accept(block, from).finally(() => this.draining)
    return attempts
      .run(block.number, commit, () => this.committed > block.number)
      .catch((error) => Promise.reject(this.halt(error)))
  }

  private async accept(offered: Block, from: string): Promise<BlockVerdict> {
    let block = offered
    const { queue, options } = this
    if (this.shouldYield) {
      this.progress.postpone(block.number)
      await options.yieldToEventLoop?.()
    }
    while (this.running && !canEnqueue(block, queue, options.pendingBlocks, this.maxPendingBytes)) await this.progress.changed()
    this.assertRunning()
    if (block.number !== this.acceptedHeight) return block.number < this.acceptedHeight ? 'known' : 'ahead'
    const preparing = this.verifiedBlocks.takePrepared(block)
    const early = preparing === undefined ? undefined : await preparing
    const { config, acceptedHash: lastHash } = this
    const isVerified = this.verifiedBlocks.takeVerified(block, { previousHash: lastHash, config })
    try {
      const verify = async () => acceptBlock(block, { height: block.number, lastHash }, config, this.identityProvider)
      if (!isVerified) block = await verify().catch((error) => this.retry('verification', block, error, verify))
    } catch (error) {
      if (!(error instanceof BlockRefused || error instanceof DecodeError)) throw this.halt(error)
      this.metrics.refused()
      this.progress.refuse(block.number)
      this.logger.warn({ from, block: block.number, err: error }, 'refused a block')
      return 'refused'
    }
    this.assertRunning()
    const prepared = (isVerified && early) || this.prepare(block)
    const entry = { block, isConfig: isConfigBlock(block), prepared: prepared instanceof Promise ? await prepared : prepared }
    this.assertRunning()
    queue.push(entry)
    this.acceptedHeight = block.number + 1
    this.acceptedHash = block.hash()
    this.draining ??= this.drain()
    return 'accepted'
  }

  private prepare(block: Block): PreparedBlock | Promise<PreparedBlock> {
    try {
      return this.validator.prepare(block)
    } catch (error) {
      // No block can cause this. A plugin failed, and it would fail for a block from any other source too.
      return this.retry('validation', block, error, () => this.validator.prepare(block)).catch((cause) => {
        throw this.halt(cause)
      })
    }
  }

  /**
   * Repeats a stage that has no effect when it fails. This covers the synchronous methods of a port, which cannot be retried with backoff
   * one by one. The validator's caches hold only committed state and change only after it succeeds, so a failed attempt leaves them valid.
   */
  private retry<T>(stage: string, block: Block, error: unknown, attempt: () => T | Promise<T>): Promise<T> {
    const isRetryable = (thrown: unknown): boolean =>
      this.running && !(thrown instanceof BlockRefused) && isTransient(thrown instanceof ValidationHalted ? thrown.cause : thrown)
    return this.retrier.retry(`${stage} of block ${block.number} of channel ${this.channel}`, error, attempt, { isRetryable })
  }

  private async drain(): Promise<void> {
    const { queue, ledger } = this
    try {
      for (let next = queue[0]; next !== undefined; next = queue[0]) {
        const started = this.clock.monotonic()
        const { block } = next
        const context = { ...ledger.context(this.config), isSharedWithFabric: this.fabric !== undefined }
        let validated: ValidatedBlock
        try {
          validated = await this.validator.validate(next.prepared, context)
        } catch (error) {
          validated = await this.retry('validation', block, error, () =>
            this.validator.validate(this.validator.prepare(block), context),
          )
        }
        checkJoinBlock(this.channel, this.options.joinBlock, block, validated.flags)
        if (validated.nextConfig !== undefined) await this.followMsps(block, validated.flags, validated.nextConfig)
        const obtaining = ledger.privateData.prepare(block, validated.flags, (wanted) => this.collect(block, wanted))
        if (obtaining !== undefined) {
          await obtaining
          // The stop may have cut the collection short. The block is validated again after the next start.
          if (!this.running) break
        }
        const stored = await this.commitMutex.run(() => ledger.commit(validated))
        this.publish(stored, validated, started)
        if (!this.running) break
      }
    } catch (error) {
      this.halt(error)
    } finally {
      this.draining = undefined
    }
  }

  private followMsps(block: Block, flags: Uint8Array, next: ChannelConfig): Promise<void> {
    const follow = () => this.trustedMsps.follow(this.config, next, block, flags)
    return follow().catch((error) => this.retry('the MSP check', block, error, follow))
  }

  /** Missing private data never halts a channel: the ledger records the gap, and reconciliation fills it. */
  private collect(block: Block, wanted: readonly WantedWriteSet[]): Promise<readonly BlockWriteSet[]> {
    const collect = () => this.exchange.collect(block.number, wanted, this.stopping.signal)
    return (this.options.attempts?.whileWaiting(collect) ?? collect()).catch((err: unknown) => {
      if (this.running) this.logger.warn({ err, block: block.number }, 'failed to collect private data; committing without it')
      return []
    })
  }

  private publish(stored: Block, validated: ValidatedBlock, started: number): void {
    const { nextConfig: config } = validated
    if (config !== undefined) {
      this.current = { config, blockNumber: stored.number }
      this.logger.info({ sequence: config.sequence }, 'the channel has a new configuration')
      this.emit('config', this.configListeners, config)
    }
    this.queue.shift()
    this.tail.extended([stored])
    this.notifier.committed(validated)
    this.metrics.committed(stored, validated.flags, this.clock.monotonic() - started)
    this.progress.wake()
    this.emit('commit', this.commitListeners, stored, validated)
  }

  /** The block is committed whatever a listener does, so a failing listener is only logged. */
  private emit<A extends unknown[]>(event: string, listeners: Iterable<(...args: A) => unknown>, ...args: A): void {
    const failed = (err: unknown): void => this.logger.error({ err }, `a ${event} listener failed`)
    for (const listener of listeners) {
      try {
        const result = listener(...args)
        if (result instanceof Promise) result.catch(failed)
      } catch (error) {
        failed(error)
      }
    }
  }

  /** Waits until all queued config blocks are committed, and `after` too if it is one. */
  private async configBlocksCommitted(after: Block | undefined): Promise<void> {
    const awaited = after !== undefined && isConfigBlock(after) ? after.number : -1
    while (this.running && (this.committed <= awaited || this.queue.some(({ isConfig }) => isConfig)))
      await this.progress.changed()
    this.assertRunning()
  }

  private assertRunning(): void {
    if (this.endedBy !== undefined) throw this.endedBy
  }
}
