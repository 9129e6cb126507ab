import type { IdentityProvider } from '@heddle/api'
import type { BlockVerdict, VerificationResult, VerifyBlockOptions } from '@heddle/api/dissemination'
import { BlockRefused } from '@heddle/api/dissemination'
import type { Block } from '@heddle/api/ledger'
import { DecodeError } from '@heddle/api/model'
import type { Logger } from '@heddle/api/utilities'
import { Mutex, scaledToMemory } from '@heddle/api/utilities'
import { acceptBlock, isConfigBlock, verifyBlockAfter } from '../../channel/block/block-acceptance.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import type { CommitGuard } from '../../extension-points/commit-guard.ts'
import { MAX_PENDING_BLOCK_BYTES } from '../../node/limits.ts'
import type { PeerLedger } from '../peer-ledger.ts'
import type { BlockSteps } from './block-steps.ts'
import type { ChannelProgress } from './channel-progress.ts'
import type { CommitterOptions } from './commit-options.ts'
import type { PeerChannelMetrics } from './peer-channel-metrics.ts'
import { canEnqueue, type Pending } from './pending-blocks.ts'
import { VerifiedBlockCache } from './verified-block-cache.ts'

/** The stage after the intake. */
export interface CommitStage {
  /** The accepted blocks that are not committed yet, oldest first. */
  readonly queue: readonly Pending[]
  readonly config: ChannelConfig
  readonly committed: number
  readonly running: boolean
  /** Whether a client waits for a transaction at this peer. */
  readonly isAwaited: boolean
  enqueue(pending: Pending): void
  /** Resolves when no block is queued or being committed. */
  idle(): Promise<void>
  /** Throws why the pipeline has ended, if it has. */
  assertRunning(): void
  halt(cause: unknown): Error
}

interface BlockIntakeDeps {
  readonly stage: CommitStage
  readonly steps: BlockSteps
  readonly guard: CommitGuard
  readonly ledger: PeerLedger
  readonly provider: IdentityProvider
  readonly options: CommitterOptions
  readonly progress: ChannelProgress
  readonly metrics: PeerChannelMetrics
  readonly logger: Logger
}

/** Accepts the blocks of a channel in order: it verifies the hash chain and the orderers' signatures, and queues each block for its commit. */
export class BlockIntake {
  /** The number of accepted blocks, committed or not. */
  height: number
  private lastHash: Uint8Array
  private readonly mutex = new Mutex()
  private readonly verifiedBlocks = new VerifiedBlockCache()
  private readonly maxPendingBytes = scaledToMemory(MAX_PENDING_BLOCK_BYTES)

  constructor(private readonly deps: BlockIntakeDeps) {
    this.height = deps.ledger.height
    this.lastHash = deps.ledger.blocks.lastHash ?? new Uint8Array(0)
  }

  /** See `Committer.receive`. */
  async receive(block: Block, from: string): Promise<BlockVerdict> {
    this.deps.stage.assertRunning()
    if (block.number < this.height) return 'known'
    if (block.number > this.height) return 'ahead'
    this.deps.progress.offer(block.number)
    // Several sources may offer the same block at the same time.
    return this.mutex.run(() => (this.isGuarded(block) ? this.acceptGuarded(block, from) : this.accept(block, from)))
  }

  /** See `Committer.verifyBlock`. */
  async verify(block: Block, { after, headerOnly = false }: VerifyBlockOptions = {}): Promise<VerificationResult> {
    const { stage, provider } = this.deps
    stage.assertRunning()
    if (block.number !== (after === undefined ? this.height : after.number + 1)) return 'not-next'
    await this.configBlocksCommitted(after)
    const { config } = stage
    const previousHash = after?.hash() ?? this.lastHash
    const result = await verifyBlockAfter(block, previousHash, headerOnly, config, provider)
    if (typeof result === 'string') return result
    // A block whose metadata must be cleaned is verified again when it is received.
    if (result === block && !headerOnly) this.verifiedBlocks.add(block, { previousHash, config })
    return 'good'
  }

  /** See `Committer.preverify`. */
  preverify(block: Block): void {
    const { stage, steps } = this.deps
    if (!stage.running || stage.queue.length > 0 || block.number !== this.height || this.shouldYield) return
    if (this.isGuarded(block)) return
    this.verifiedBlocks.prepare(block, async () =>
      (await this.verify(block)) === 'good' ? steps.validator.prepare(block) : undefined,
    )
  }

  /** Resolves when no block is being accepted. */
  idle(): Promise<void> {
    return this.mutex.idle()
  }

  /**
   * No client waits for a transaction here, but one may at another peer of this process. That peer goes first, and this one does its
   * work while the other waits for its disk.
   */
  private get shouldYield(): boolean {
    const { options, stage } = this.deps
    return options.yieldToEventLoop !== undefined && stage.queue.length === 0 && !stage.isAwaited
  }

  private isGuarded({ number }: Block): boolean {
    return number === this.height && this.deps.guard.isNeeded(number)
  }

  /** Accepts and commits a block with no other in the pipeline, so that whatever happens meanwhile can be attributed to it. */
  private async acceptGuarded(block: Block, from: string): Promise<BlockVerdict> {
    const { stage, guard } = this.deps
    await stage.idle()
    stage.assertRunning()
    const refusal = guard.refusal(block.number)
    if (refusal !== undefined) throw stage.halt(refusal)
    const commit = () => this.accept(block, from).finally(() => stage.idle())
    return guard
      .run(block.number, commit, () => stage.committed > block.number)
      .catch((error) => Promise.reject(stage.halt(error)))
  }

  private async accept(offered: Block, from: string): Promise<BlockVerdict> {
    let block = offered
    const { stage, steps, options, progress, provider } = this.deps
    if (this.shouldYield) {
      progress.postpone(block.number)
      await options.yieldToEventLoop?.()
    }
    while (stage.running && !canEnqueue(block, stage.queue, options.pendingBlocks, this.maxPendingBytes)) await progress.changed()
    stage.assertRunning()
    if (block.number !== this.height) return block.number < this.height ? 'known' : 'ahead'
    const preparing = this.verifiedBlocks.takePrepared(block)
    const early = preparing === undefined ? undefined : await preparing
    const { lastHash } = this
    const { config } = stage
    const isVerified = this.verifiedBlocks.takeVerified(block, { previousHash: lastHash, config })
    try {
      const verify = async () => acceptBlock(block, { height: block.number, lastHash }, config, provider)
      if (!isVerified) block = await verify().catch((error) => steps.retry('verification', block, error, verify))
    } catch (error) {
      if (!(error instanceof BlockRefused || error instanceof DecodeError)) throw stage.halt(error)
      this.deps.metrics.refused()
      progress.refuse(block.number)
      this.deps.logger.warn({ from, block: block.number, err: error }, 'refused a block')
      return 'refused'
    }
    stage.assertRunning()
    let prepared = (isVerified && early) || steps.prepare(block)
    if (prepared instanceof Promise) prepared = await prepared.catch((cause) => Promise.reject(stage.halt(cause)))
    stage.assertRunning()
    this.height = block.number + 1
    this.lastHash = block.hash()
    stage.enqueue({ block, isConfig: isConfigBlock(block), prepared })
    return 'accepted'
  }

  /** Waits until all queued config blocks are committed, and `after` too if it is one. */
  private async configBlocksCommitted(after: Block | undefined): Promise<void> {
    const { stage, progress } = this.deps
    const awaited = after !== undefined && isConfigBlock(after) ? after.number : -1
    while (stage.running && (stage.committed <= awaited || stage.queue.some(({ isConfig }) => isConfig))) await progress.changed()
    stage.assertRunning()
  }
}
