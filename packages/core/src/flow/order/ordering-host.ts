import type { Identity, IdentityProvider, OrderingService } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'
import { extractConfigUpdate } from '@heddle/api/internal/channel/config-envelope'
import { mayHaveRole } from '@heddle/api/internal/channel/roles'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { EnvelopeView } from '@heddle/api/ledger'
import type { Ordered, RecoveryStanding, Tip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { RemoteNode } from '@heddle/api/transport'
import type { Awaitable, Environment, Logger } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { inject, injectable } from '../../injection.ts'
import { DeliverService } from '../deliver/deliver-service.ts'
import type { Scrubber, ScrubStatus } from '../scrub/scrubber.ts'
import { tipOf } from './block-assembly.ts'
import { type ChainSupport, ChainSupportToken, type OrderingOptions, OrderingOptionsToken } from './chain-support.ts'
import { ConfigScheduler } from './config-scheduler.ts'
import type { InFlightEnvelopes, PendingEnvelope } from './in-flight-envelopes.ts'
import { checked } from './ingress-filters.ts'
import type { Epoch, Handover } from './migration/epoch.ts'
import type { OrderedChain } from './ordered-chain.ts'
import { OrderingMetrics } from './ordering-metrics.ts'
import { type ChainConflict, conflictIn, type RecoveryStatus } from './recovery/recovery-status.ts'

/** The status of one channel on one orderer, for operators. */
export interface OrderingStatus {
  readonly channel: string
  readonly consensusType: string
  /** The number of durable blocks. */
  readonly height: number
  /** The number of the last decided block. */
  readonly tip: number
  readonly configSequence: number
  readonly inFlight: { readonly envelopes: number; readonly bytes: number }
  readonly halted: { readonly code: string; readonly message: string } | undefined
  /** Describes a damaged block that the node has read. */
  readonly damage: string | undefined
  /** Undefined in a network in memory. */
  readonly scrub?: ScrubStatus | undefined
  /** Whether the channel accepts only the config updates of a migration. */
  readonly isMaintenance: boolean
  /** Why this running orderer cannot order at the moment, for example because there is no leader or the log is unreachable. */
  readonly notReadyReason: string | undefined
  /** Set while the orderer makes sure that it has not lost blocks or votes. */
  readonly recovery?: RecoveryStatus | undefined
  /** Set if the orderer has halted because other nodes have another chain. */
  readonly conflict?: ChainConflict | undefined
  /** The plugin's own status, and its standing. */
  readonly consensus: Readonly<Record<string, unknown>> & Partial<RecoveryStanding>
}

const asCopy = ({ blockNumber }: Ordered): Ordered => ({ blockNumber, isCopy: true })

export const OrderingHostToken = coreToken<OrderingHost>('OrderingHost')

/** The broadcast and deliver services of one channel on an orderer. It filters envelopes, passes them to consensus and serves the blocks. */
@injectable()
export class OrderingHost {
  /** Set once the channel is served, if it is on a disk. */
  scrubber: Scrubber | undefined
  private readonly logger: Logger
  private readonly chain: OrderedChain
  private readonly inFlight: InFlightEnvelopes
  private readonly metrics: OrderingMetrics
  private readonly deliveries: DeliverService
  private readonly failure = Promise.withResolvers<never>()
  private readonly configScheduler: ConfigScheduler
  private state: 'opened' | 'serving' | 'stopped' = 'opened'
  private halted: Error | undefined

  constructor(
    @inject(PortTokens.ChannelName) readonly channel: string,
    @inject(PortTokens.Environment) private readonly environment: Environment,
    @inject(PortTokens.IdentityProvider) provider: IdentityProvider,
    @inject(PortTokens.BlockStore) private readonly store: BlockStore,
    @inject(ChainSupportToken) private readonly support: ChainSupport,
    @inject(PortTokens.OrderingService) private readonly service: OrderingService,
    @inject(OrderingOptionsToken) private readonly options: OrderingOptions,
  ) {
    const { chain, inFlight } = support
    this.chain = chain
    this.inFlight = inFlight
    this.logger = environment.logger.child({ subsystem: 'order', channel })
    this.metrics = new OrderingMetrics(environment, channel, chain.tail.height)
    this.configScheduler = new ConfigScheduler(environment.clock, () => support.members().length)
    this.deliveries = new DeliverService({
      channel,
      provider,
      chain,
      clock: environment.clock,
      notReadyReason: () => service.notReadyReason,
      isRecovering: () => !support.recovery.isIntact,
      onReaderAhead(reader, node, from) {
        if (mayHaveRole(chain.config.membership, reader, 'peer'))
          support.recovery.claimed(reader.mspId, node ?? `a peer of ${encodeURIComponent(reader.mspId)}`, from)
      },
    })
    support.listener = {
      durable: (blocks) => this.blocksDurable(blocks),
      configured: (next) => this.configured(next),
      halted: (error) => this.onHalted(error),
      adopted: (tip, block, durable) => service.adopted(tip, block, durable),
    }
    this.failure.promise.catch(() => {})
    chain.onHandover((handover) => this.settleAfter(handover))
    service.failed.catch((error) => chain.halt(error))
  }

  get config(): ChannelConfig {
    return this.chain.config
  }

  get epoch(): Epoch {
    return this.chain.epoch
  }

  /** The last decided block, which may not be durable yet. */
  get tip(): Tip {
    return this.chain.tip
  }

  /** The number of durable blocks. */
  get height(): number {
    return this.chain.tail.height
  }

  /** Rejects when ordering of the channel ends for any reason other than `stop`. */
  get failed(): Promise<never> {
    return this.failure.promise
  }

  /** Returns the names of the channel's orderers under the current configuration. */
  members(): readonly string[] {
    return this.support.members()
  }

  async start(): Promise<void> {
    this.environment.transport.onMessage('order', this.channel, (from, message) => {
      if (this.support.acceptsMessagesFrom(from.name)) this.service.receive(from.name, message, this.support.senderIdentity(from))
    })
    this.environment.transport.onStream('deliver', this.channel, (from, message, signal) => this.encoded(from, message, signal))
    await this.service.start()
    if (this.state === 'opened') this.state = 'serving'
  }

  /** Stops ingress and consensus. Decided blocks are still written, and every pending broadcast is settled. */
  async stop(): Promise<void> {
    if (this.state === 'stopped') return
    this.state = 'stopped'
    this.configScheduler.stop()
    this.environment.transport.withdraw('deliver', this.channel)
    try {
      // The plugin may still need to exchange messages with other orderers while it stops.
      await this.service.stop()
    } finally {
      this.environment.transport.withdraw('order', this.channel)
      // Pending broadcasts are settled even if the plugin fails to stop.
      await this.chain.stop()
      this.rejectPending()
    }
  }

  /**
   * Filters an envelope, submits it to consensus, and resolves when it is in a durable block. Resending an envelope
   * that is in flight or in the chain returns the outcome of the original.
   *
   * @param peerHeight the number of blocks of the peer that submits the envelope, if a peer does
   * @throws OrderError whose duty tells the caller what to do; ORDERER_OVERLOADED if the envelope could not be ordered in time
   */
  broadcast(envelope: Uint8Array | EnvelopeView, signal?: AbortSignal, peerHeight = 0): Promise<Ordered> {
    try {
      this.assertServing()
      if (this.support.recovery.isAtStartingTip) this.assertNotBehind(peerHeight)
      const { signerProblem } = this.support
      if (signerProblem !== undefined) throw new OrderError('ORDER_UNAVAILABLE', signerProblem, { channel: this.channel })
      const view = envelope instanceof Uint8Array ? new EnvelopeView(envelope) : envelope
      const kind = this.support.filters.classify(view)
      if (signal?.aborted === true) {
        throw new OrderError(
          'ORDER_ABORTED',
          'the caller aborted before the envelope was processed',
          {},
          { cause: signal.reason },
        )
      }
      const duplicate = this.inFlight.findDuplicate(view)
      if (duplicate !== undefined) return duplicate.wait(signal).then(asCopy)
      const entry = this.inFlight.add(view)
      const outcome = entry.wait(signal)
      if (kind === 'normal') this.unlessOrdered(entry, () => this.processNormal(entry))
      else this.processConfig(entry).catch((error) => this.fail(entry, error))
      return outcome
    } catch (error) {
      if (error instanceof HeddleError) this.metrics.refused(error.code)
      return Promise.reject(error)
    }
  }

  /**
   * Yields the durable blocks starting at `from`, then new blocks as they arrive, until aborted. Consumers in this
   * process share the decoded objects. A slow reader uses no extra memory, because it reads from the store.
   *
   * @param to the last block to deliver. Default: no limit.
   */
  deliver(from: number, signal?: AbortSignal, to: number = Number.MAX_SAFE_INTEGER): AsyncGenerator<Block, void, undefined> {
    // A peer starts at its last block.
    if (from >= this.height) this.support.recovery.recheck()
    return this.metrics.trackStream(this.chain.tail.follow(from, to, signal))
  }

  /** Calls `announced` with each signed block whose write starts, until aborted. These blocks may never become durable. */
  announce(announced: (block: Block) => void, signal: AbortSignal): void {
    this.chain.onWriting(announced, signal)
  }

  /**
   * Yields the blocks that a remote client requests in a signed DELIVER_SEEK_INFO envelope, for as long as the client
   * is authorized.
   *
   * @param onAuthenticated called with the client's identity once its signature is verified
   * @throws OrderError (on the first read) ORDER_FORBIDDEN, ORDER_BLOCK_NOT_FOUND, ...
   */
  deliverTo(
    envelope: Uint8Array,
    signal: AbortSignal,
    onAuthenticated?: (reader: Identity) => void,
  ): AsyncGenerator<Block, void, undefined> {
    return this.metrics.trackStream(this.deliveries.forClient(envelope, signal, onAuthenticated))
  }

  /** Returns a durable block. `config` selects the latest config block. */
  async block(at: number | 'newest' | 'oldest' | 'config'): Promise<Block | undefined> {
    const { store } = this
    if (typeof at === 'number') return store.get(at)
    const newest = await store.get(at === 'oldest' ? 0 : this.height - 1)
    return at === 'config' && newest !== undefined ? store.get(tipOf(newest).lastConfig) : newest
  }

  status(): OrderingStatus {
    const { config, tip } = this.chain
    const { halted } = this
    const { standing } = this.service
    return {
      channel: this.channel,
      consensusType: config.ordering.consensusType,
      height: this.height,
      tip: tip.number,
      configSequence: config.sequence,
      inFlight: { envelopes: this.inFlight.count, bytes: this.inFlight.bytes },
      halted: halted && { code: halted instanceof HeddleError ? halted.code : halted.name, message: halted.message },
      damage: this.scrubber?.damage ?? this.store.damage?.message,
      scrub: this.scrubber?.status,
      isMaintenance: config.ordering.maintenance,
      notReadyReason: halted === undefined ? (this.service.notReadyReason ?? this.support.signerProblem) : undefined,
      recovery: this.support.recovery.status,
      conflict: conflictIn(halted),
      consensus: {
        ...this.service.status(),
        hasLostState: standing?.hasLostState === true,
        needsReadmission: standing?.needsReadmission === true,
      },
    }
  }

  private async *encoded(
    from: RemoteNode,
    message: Uint8Array,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    const blocks = this.deliveries.forNode(from, message, signal)
    for await (const block of this.metrics.trackStream(blocks)) yield block.encode()
  }

  /** Filters an envelope and submits it to consensus. It starts over if the configuration changes during the check. */
  private processNormal(entry: PendingEnvelope): void {
    const config = this.chain.config
    const proceed = (error: Error | undefined): void => {
      this.support.ingress--
      // Consensus may have ordered another orderer's copy during the check.
      this.unlessOrdered(entry, () => this.afterFilters(entry, config, error))
    }
    this.support.ingress++
    this.support.filters.check(config, entry.view, 'normal', (error) => {
      const refusal = error ?? this.refusalOf(entry)
      if (refusal instanceof Promise) refusal.then(proceed, proceed)
      else proceed(refusal)
    })
  }

  private refusalOf({ view }: PendingEnvelope): Awaitable<Error | undefined> {
    try {
      return this.support.refusalOf(view)
    } catch (error) {
      return error as Error
    }
  }

  private afterFilters(entry: PendingEnvelope, config: ChannelConfig, error: Error | undefined): void {
    if (error !== undefined) this.fail(entry, error)
    else if (this.state !== 'serving' || this.halted !== undefined) this.fail(entry, this.unavailable())
    else if (entry.abandoned) this.fail(entry, new OrderError('ORDER_ABORTED', 'all callers stopped waiting for the envelope'))
    else if (this.chain.config !== config) this.processNormal(entry)
    else this.submit(entry, config.sequence)
  }

  /**
   * Answers a late copy with the block that contains the envelope, and otherwise calls `proceed` before the tip moves. Clients
   * send a copy after an unknown outcome, and to all orderers of a BFT channel. An attacker takes copies from the blocks.
   */
  private unlessOrdered(entry: PendingEnvelope, proceed: () => void): void {
    const { chain } = this
    const { tip } = chain
    const fail = (error: unknown): void => this.fail(entry, error)
    try {
      const known = chain.envelopes.findKnown([replayKey(entry.view)])
      const done = andThen(known, (key) => {
        if (key === undefined) return chain.tip === tip || !chain.isBft ? proceed() : this.unlessOrdered(entry, proceed)
        return this.answerLateCopy(entry)
      })
      if (done instanceof Promise) done.catch(fail)
    } catch (error) {
      fail(error)
    }
  }

  private async answerLateCopy(entry: PendingEnvelope): Promise<void> {
    const { chain, support } = this
    const { view } = entry
    this.inFlight.chargeCopy(entry)
    // From here on, a failure must not report the envelope as not ordered.
    entry.submitted = true
    const authenticate = (): Promise<void> => checked((done) => support.filters.check(chain.config, view, 'normal', done))
    this.settle(entry, { blockNumber: (await chain.blockOf(view, authenticate))!, isCopy: true })
  }

  private submit(entry: PendingEnvelope, configSequence: number): void {
    const original = this.inFlight.findDuplicate(entry.view)
    let ordering: Promise<Ordered>
    try {
      const isFirst = original?.submitted !== true
      if (isFirst) this.inFlight.charge(entry, this.chain.config.membership.identity(entry.view.creator), this.service.waitLimit)
      entry.submitted = true
      // A plugin written in plain JavaScript may not return a promise.
      if (isFirst) ordering = Promise.resolve(this.service.submit(submissionOf(entry.view, configSequence), entry.signal))
      else ordering = original.wait(entry.signal).then(asCopy)
    } catch (error) {
      this.fail(entry, error)
      return
    }
    ordering.then(
      (ordered) => this.settle(entry, ordered),
      (error) => this.fail(entry, error),
    )
  }

  private async processConfig(entry: PendingEnvelope): Promise<void> {
    const { view } = entry
    try {
      const submitter = await this.support.configs.submitterOf(view)
      await this.configScheduler.run(submitter, view.bytes.length, () => this.orderConfig(entry))
    } catch (error) {
      if (!this.isLateConfig(entry)) throw error
      await this.answerLateCopy(entry)
    }
  }

  private async orderConfig(entry: PendingEnvelope): Promise<void> {
    this.assertServing()
    const submission = await this.support.configs.propose(entry.view)
    if (this.isLateConfig(entry)) return this.answerLateCopy(entry)
    this.assertServing()
    if (entry.abandoned) throw new OrderError('ORDER_ABORTED', 'all callers stopped waiting for the config update')
    entry.submitted = true
    // After a handover, the previous plugin may never answer.
    this.settle(entry, await Promise.race([this.service.configure(submission, entry.signal), entry.promise()]))
  }

  /** An update no longer applies once it is ordered, so a refused one may be a late copy. */
  private isLateConfig({ view, submitted }: PendingEnvelope): boolean {
    return !submitted && this.chain.isBft && this.chain.envelopes.hasConfigUpdate(view)
  }

  private settle(entry: PendingEnvelope, ordered: Ordered): void {
    if (typeof ordered?.blockNumber !== 'number') {
      this.fail(entry, new TypeError(`the ordering plugin resolved without a block number: ${String(ordered)}`))
      return
    }
    this.release(entry, true)
    entry.resolve(ordered)
  }

  private fail(entry: PendingEnvelope, error: unknown): void {
    if (entry.settled) return
    this.release(entry, false)
    const failure = this.toHeddleError(error, entry)
    this.metrics.refused(failure.code)
    entry.reject(failure)
  }

  private release(entry: PendingEnvelope, isOrdered: boolean): void {
    this.inFlight.remove(entry, isOrdered)
    // The gauge is otherwise updated only with each block, so it would stay above zero after the last one.
    if (this.inFlight.count === 0) this.metrics.load(0)
  }

  /**
   * Converts any failure into a HeddleError. After an unexpected failure, the outcome is unknown if consensus has
   * received the envelope.
   */
  private toHeddleError(error: unknown, entry: PendingEnvelope): HeddleError {
    if (error instanceof OrderError) return entry.submitted ? error : this.withConfigSequence(error)
    if (!entry.submitted && error instanceof HeddleError) return error
    this.logger.error({ err: error, txId: entry.view.txId }, 'ordering failed unexpectedly')
    const code = entry.submitted ? 'ORDER_OUTCOME_UNKNOWN' : 'ORDER_UNAVAILABLE'
    return new OrderError(code, `ordering failed: ${String(error)}`, {}, { cause: error })
  }

  /**
   * Adds the config sequence to a rejection, so that a client that knows a later configuration can try an orderer that
   * has it.
   */
  private withConfigSequence(error: OrderError): OrderError {
    if (error.duty !== 'fix-input') return error
    const data = { ...error.data, configSequence: this.chain.config.sequence }
    return new OrderError(error.code as 'ORDER_FORBIDDEN', messageOf(error), data, { cause: error.cause })
  }

  private blocksDurable(blocks: readonly Block[]): void {
    for (const block of blocks) this.metrics.block(block)
    this.metrics.load(this.inFlight.count)
  }

  private configured(next: ChannelConfig): void {
    this.logger.info({ sequence: next.sequence, block: this.chain.tip.number }, 'channel configuration updated')
    this.options.onConfig?.(next)
  }

  /** Answers the envelopes that the previous plugin still holds. One of them may be the update in the handover block. */
  private settleAfter({ block, durable }: Handover): void {
    const held = this.inFlight.entries().filter(({ submitted }) => submitted)
    const settleAll = (): void => {
      const { payload } = new EnvelopeView(extractConfigUpdate(block.envelope(0)))
      for (const entry of held)
        if (Buffer.compare(entry.view.payload, payload) === 0) this.settle(entry, { blockNumber: block.number })
        else this.fail(entry, new OrderError('ORDER_OUTCOME_UNKNOWN', 'consensus was handed over before it answered'))
    }
    // A failed write halts the channel, which answers them.
    durable.then(settleAll).catch(() => {})
  }

  private onHalted(error: Error): void {
    this.halted = error
    this.logger.error({ err: error, tip: this.chain.tip.number }, 'ordering of the channel has halted')
    this.failure.reject(error)
    this.rejectPending()
  }

  private rejectPending(): void {
    for (const entry of this.inFlight.entries()) {
      const error = entry.submitted
        ? new OrderError('ORDER_OUTCOME_UNKNOWN', 'ordering ended before the envelope was known to be durable', {
            txId: entry.view.txId,
          })
        : this.unavailable()
      this.fail(entry, error)
    }
  }

  /** Ordering anything while a peer has more blocks could begin a second chain. A height without proof affects only that peer's envelopes. */
  private assertNotBehind(peerHeight: number): void {
    const { recovery } = this.support
    if (peerHeight <= this.height && !recovery.isProvenBehind) return
    recovery.recheck()
    const message = `this orderer has ${this.height} blocks of ${this.channel}, but ${recovery.isProvenBehind ? 'a peer has more' : `the peer has ${peerHeight}`}; the status of the channel shows how to continue`
    throw new OrderError('ORDER_UNAVAILABLE', message, { channel: this.channel })
  }

  private assertServing(): void {
    if (this.state !== 'serving' || this.halted !== undefined) throw this.unavailable()
  }

  private unavailable(): OrderError {
    const state =
      this.halted === undefined ? `is ${this.state === 'opened' ? 'starting' : 'stopped'}` : `has halted: ${this.halted.message}`
    return new OrderError(
      'ORDER_UNAVAILABLE',
      `ordering of ${this.channel} ${state}`,
      { channel: this.channel },
      { cause: this.halted },
    )
  }
}
