import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { BlockVerdict, VerificationResult, VerifyBlockOptions } from '@heddle/api/dissemination'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { isSystemFailure } from '@heddle/api/internal/ports/disk-errors'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { Clock, Environment, Logger } from '@heddle/api/utilities'
import { Mutex, messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { keepAlive } from '../../concurrency/keep-alive.ts'
import { ChainTail } from '../../deliver/chain-tail.ts'
import type { CommitGuard } from '../../extension-points/commit-guard.ts'
import { CommitGuardToken } from '../../extension-points/commit-guard.ts'
import { during, NO_STEP, type StepRecorder, StepRecorderToken } from '../../extension-points/step-recorder.ts'
import { inject, injectable } from '../../injection.ts'
import { NodeError } from '../../node/errors.ts'
import { checkJoinBlock } from '../../node/open-chain.ts'
import type { ValidatedBlock } from '../../validate/validated-block.ts'
import { type PeerLedger, PeerLedgerToken } from '../peer-ledger.ts'
import type { CommitStage } from './block-intake.ts'
import { BlockIntake } from './block-intake.ts'
import type { BlockSteps } from './block-steps.ts'
import { BlockStepsToken } from './block-steps.ts'
import { ChannelProgress } from './channel-progress.ts'
import { CommitNotifier } from './commit-notifier.ts'
import type { CommitterOptions } from './commit-options.ts'
import { CommitterOptionsToken } from './commit-options.ts'
import { PeerChannelMetrics } from './peer-channel-metrics.ts'
import type { Pending } from './pending-blocks.ts'

/** The halts that a restart does not end. Clients and operators get these codes instead of PEER_CHANNEL_HALTED. */
const HALT_CODES = ['PEER_BLOCK_FATAL', 'PEER_CHANNEL_FORKED', 'SCRUB_VERDICT_CHANGED', 'VALIDATION_DIFFERS_FROM_FABRIC']

export const CommitterToken = coreToken<Committer>('Committer')

/**
 * The commit pipeline of one channel on one peer: accept, validate, commit, publish.
 *
 * While one block is validated and committed, the following ones are decoded and their signatures are verified. A config block is a
 * barrier: no later block is accepted until it is committed. A failure that a retry cannot cure halts the channel.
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
  private readonly intake: BlockIntake
  private readonly commitMutex = new Mutex()
  private readonly configListeners = new Set<(config: ChannelConfig) => unknown>()
  private readonly commitListeners = new Set<(block: Block, validated: ValidatedBlock) => unknown>()
  /** Accepted blocks that are not committed yet, oldest first. */
  private readonly queue: Pending[] = []
  private readonly halting = Promise.withResolvers<never>()
  /** Rejects when the channel halts. */
  readonly failed = handled(this.halting.promise)
  private current: { readonly config: ChannelConfig; readonly blockNumber: number }
  private draining: Promise<void> | undefined
  private endedBy: Error | undefined

  constructor(
    @inject(PortTokens.ChannelName) private readonly channel: string,
    @inject(PortTokens.NodeName) private readonly node: string,
    @inject(PortTokens.Environment) { clock, logger, metrics }: Environment,
    @inject(PortTokens.IdentityProvider) provider: IdentityProvider,
    @inject(BlockStepsToken) private readonly steps: BlockSteps,
    @inject(PeerLedgerToken) private readonly ledger: PeerLedger,
    @inject(CommitterOptionsToken) private readonly options: CommitterOptions,
    @inject(CommitGuardToken) private readonly guard: CommitGuard,
    @inject(StepRecorderToken) private readonly recorder: StepRecorder,
  ) {
    this.clock = clock
    this.logger = logger.child({ subsystem: 'peer', channel })
    this.metrics = new PeerChannelMetrics(metrics, node, channel, ledger.height)
    this.progress = new ChannelProgress(this, clock)
    this.tail = new ChainTail(ledger.blocks)
    this.current = { config: options.config, blockNumber: options.configBlock }
    const { progress } = this
    const reporting = { progress, metrics: this.metrics, logger: this.logger }
    this.intake = new BlockIntake({ ...reporting, stage: this.stage(), steps, guard, ledger, provider, options })
    try {
      if (options.storedAtJoin !== undefined) checkJoinBlock(channel, options.joinBlock, options.storedAtJoin)
    } catch (error) {
      this.halt(error)
    }
    const refusal = guard.refusal(ledger.height)
    if (refusal !== undefined) this.halt(refusal)
  }

  /** The number of accepted blocks, committed or not. It is also the number of the block that is needed next. */
  get accepted(): number {
    return this.intake.height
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
  receive(block: Block, from: string): Promise<BlockVerdict> {
    return this.intake.receive(block, from)
  }

  /** Verifies a block as `receive` does, without queueing it. */
  verifyBlock(block: Block, options?: VerifyBlockOptions): Promise<VerificationResult> {
    return this.intake.verify(block, options)
  }

  /** Starts verifying a block that is likely to arrive next, if the pipeline is idle. */
  preverify(block: Block): void {
    this.intake.preverify(block)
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
    const keepsCode = cause instanceof HeddleError && HALT_CODES.includes(cause.code)
    const message = `channel ${channel} of ${node} halted before block ${block}: ${messageOf(cause)}`
    const failure = keepsCode ? cause : new NodeError('PEER_CHANNEL_HALTED', message, { channel, node, block }, { cause })
    this.endedBy = failure
    this.steps.stop()
    this.guard.withdraw()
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
    this.steps.stop()
    this.queue.length = Math.min(this.queue.length, 1)
    this.progress.wake()
    await this.intake.idle()
    await this.idle()
    this.tail.close(undefined)
    this.notifier.close(this.endedBy)
  }

  /** Returns this as the intake sees it. */
  private stage(): CommitStage {
    const committer = this
    return {
      queue: this.queue,
      get config() {
        return committer.config
      },
      get committed() {
        return committer.committed
      },
      get running() {
        return committer.running
      },
      get isAwaited() {
        return committer.notifier.open > 0
      },
      enqueue: (pending) => {
        this.queue.push(pending)
        this.draining ??= this.drain()
      },
      idle: () => this.idle(),
      assertRunning: () => this.assertRunning(),
      halt: (cause) => this.halt(cause),
    }
  }

  private async idle(): Promise<void> {
    await this.draining
    await this.commitMutex.idle()
  }

  private async drain(): Promise<void> {
    const { queue, ledger, steps } = this
    let step = NO_STEP
    try {
      for (let next = queue[0]; next !== undefined; next = queue[0]) {
        const started = this.clock.monotonic()
        step = this.recorder.beginCommit(next.block.number)
        const validated = await during(step.child('validate'), steps.validate(next, this.config))
        const obtaining = steps.obtainPrivateData(next.block, validated.flags)
        if (obtaining !== undefined) {
          await during(step.child('fetch private data'), obtaining)
          // The stop may have cut the collection short. The block is validated again after the next start.
          if (!this.running) break
        }
        const stored = await during(
          step.child('store'),
          this.commitMutex.run(() => ledger.commit(validated)),
        )
        this.publish(stored, validated, started)
        step.committed(validated.txIds, validated.flags)
        if (!this.running) break
      }
    } catch (error) {
      step.end(error)
      this.halt(error)
    } finally {
      this.draining = undefined
    }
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

  private assertRunning(): void {
    if (this.endedBy !== undefined) throw this.endedBy
  }
}
