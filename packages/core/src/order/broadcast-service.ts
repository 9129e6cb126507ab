import type { OrderingService } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import type { Signer } from '@heddle/api/identity'
import { extractConfigUpdate } from '@heddle/api/internal/channel/config-envelope'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import { EnvelopeView } from '@heddle/api/ledger'
import type { Ordered } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Awaitable, Clock, Environment, Logger } from '@heddle/api/utilities'
import { messageOf } from '@heddle/api/utilities'
import { signerProblemOf } from '../channel/block/block-signers.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import type { ChainGuard } from '../extension-points/chain-guard.ts'
import { ChainGuardToken } from '../extension-points/chain-guard.ts'
import type { InteropRules } from '../extension-points/interop-rules.ts'
import { InteropRulesToken } from '../extension-points/interop-rules.ts'
import { during, type StepRecorder, StepRecorderToken } from '../extension-points/step-recorder.ts'
import { inject, injectable } from '../injection.ts'
import type { ConfigProcessor } from './config-processor.ts'
import { ConfigProcessorToken } from './config-processor.ts'
import { ConfigScheduler } from './config-scheduler.ts'
import { deadlineRefusal } from './deadline-refusal.ts'
import type { Handover } from './epoch.ts'
import type { InFlightEnvelopes, PendingEnvelope } from './in-flight-envelopes.ts'
import { InFlightEnvelopesToken } from './in-flight-envelopes.ts'
import type { IngressFilters } from './ingress-filters.ts'
import { checked, IngressFiltersToken } from './ingress-filters.ts'
import type { OrderedChain } from './ordered-chain.ts'
import { OrderedChainToken } from './ordered-chain.ts'
import type { OrdererSet } from './orderer-set.ts'
import { OrdererSetToken } from './orderer-set.ts'
import type { OrderingMetrics } from './ordering-metrics.ts'
import { OrderingMetricsToken } from './ordering-metrics.ts'

const asCopy = ({ blockNumber }: Ordered): Ordered => ({ blockNumber, isCopy: true })

export const BroadcastServiceToken = coreToken<BroadcastService>('BroadcastService')

/** Takes the envelopes of one channel on an orderer: it filters them, passes them to consensus, and answers when they are in a durable block. */
@injectable()
export class BroadcastService {
  /** The number of envelopes that are in the ingress filters. */
  inIngress = 0
  private readonly clock: Clock
  private readonly logger: Logger
  private readonly configScheduler: ConfigScheduler
  private state: 'opened' | 'serving' | 'stopped' = 'opened'
  private halted: Error | undefined
  private checkedSigner:
    | { readonly config: ChannelConfig; readonly identity: Uint8Array; readonly problem: string | undefined }
    | undefined

  constructor(
    @inject(PortTokens.ChannelName) private readonly channel: string,
    @inject(PortTokens.Environment) { clock, logger }: Environment,
    @inject(PortTokens.Signer) private readonly signer: Signer,
    @inject(OrderedChainToken) private readonly chain: OrderedChain,
    @inject(OrdererSetToken) { members }: OrdererSet,
    @inject(IngressFiltersToken) private readonly filters: IngressFilters,
    @inject(ConfigProcessorToken) private readonly configs: ConfigProcessor,
    @inject(InFlightEnvelopesToken) readonly inFlight: InFlightEnvelopes,
    @inject(PortTokens.OrderingService) private readonly service: OrderingService,
    @inject(OrderingMetricsToken) private readonly metrics: OrderingMetrics,
    @inject(ChainGuardToken) private readonly guard: ChainGuard,
    @inject(InteropRulesToken) private readonly interop: InteropRules,
    @inject(StepRecorderToken) private readonly steps: StepRecorder,
  ) {
    this.clock = clock
    this.logger = logger.child({ subsystem: 'order', channel })
    this.configScheduler = new ConfigScheduler(clock, () => members().length)
    chain.onHandover((handover) => this.settleAfter(handover))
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
      if (this.guard.isAtStartingTip) this.assertNotBehind(peerHeight)
      const { signerProblem } = this
      if (signerProblem !== undefined) throw new OrderError('ORDER_UNAVAILABLE', signerProblem, { channel: this.channel })
      const view = envelope instanceof Uint8Array ? new EnvelopeView(envelope) : envelope
      const kind = this.filters.classify(view)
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
      const outcome = during(this.steps.begin('order', { transactionId: view.txId }), entry.wait(signal))
      if (kind === 'normal') this.unlessOrdered(entry, () => this.processNormal(entry))
      else this.processConfig(entry).catch((error) => this.fail(entry, error))
      return outcome
    } catch (error) {
      if (error instanceof HeddleError) this.metrics.refused(error.code)
      return Promise.reject(error)
    }
  }

  /** Why this orderer must not take envelopes: a block that peers refuse would stop them for good. */
  get signerProblem(): string | undefined {
    const { config } = this.chain
    const { identity } = this.signer
    if (this.checkedSigner?.config !== config || this.checkedSigner.identity !== identity)
      this.checkedSigner = { config, identity, problem: signerProblemOf(config, identity) }
    return this.checkedSigner.problem
  }

  /** Starts taking envelopes, unless `close` was called. */
  open(): void {
    if (this.state === 'opened') this.state = 'serving'
  }

  /** Stops taking envelopes. Those in flight wait for consensus, or for `rejectPending`. */
  close(): void {
    this.state = 'stopped'
    this.configScheduler.stop()
  }

  /** Refuses all further envelopes, and answers those in flight. */
  halt(error: Error): void {
    this.halted = error
    this.rejectPending()
  }

  /** Answers every envelope in flight with an error. */
  rejectPending(): void {
    for (const entry of this.inFlight.entries()) {
      const error = entry.submitted
        ? new OrderError('ORDER_OUTCOME_UNKNOWN', 'ordering ended before the envelope was known to be durable', {
            txId: entry.view.txId,
          })
        : this.unavailable()
      this.fail(entry, error)
    }
  }

  /** Filters an envelope and submits it to consensus. It starts over if the configuration changes during the check. */
  private processNormal(entry: PendingEnvelope): void {
    const config = this.chain.config
    const proceed = (error: Error | undefined): void => {
      this.inIngress--
      // Consensus may have ordered another orderer's copy during the check.
      this.unlessOrdered(entry, () => this.afterFilters(entry, config, error))
    }
    this.inIngress++
    this.filters.check(config, entry.view, 'normal', (error) => {
      const refusal = error ?? this.refusalOf(entry)
      if (refusal instanceof Promise) refusal.then(proceed, proceed)
      else proceed(refusal)
    })
  }

  /** Returns why the orderer refuses a transaction that has passed the filters. Orderers need not agree on this. */
  private refusalOf({ view }: PendingEnvelope): Awaitable<Error | undefined> {
    try {
      return deadlineRefusal(view, this.clock, this.inFlight) ?? this.interop.ingressRefusal(view, this.chain.config)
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
    const { chain, filters } = this
    const { view } = entry
    this.inFlight.chargeCopy(entry)
    // From here on, a failure must not report the envelope as not ordered.
    entry.submitted = true
    const authenticate = (): Promise<void> => checked((done) => filters.check(chain.config, view, 'normal', done))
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
      const submitter = await this.configs.submitterOf(view)
      await this.configScheduler.run(submitter, view.bytes.length, () => this.orderConfig(entry))
    } catch (error) {
      if (!this.isLateConfig(entry)) throw error
      await this.answerLateCopy(entry)
    }
  }

  private async orderConfig(entry: PendingEnvelope): Promise<void> {
    this.assertServing()
    const submission = await this.configs.propose(entry.view)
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

  /** Ordering anything while a peer has more blocks could begin a second chain. A height without proof affects only that peer's envelopes. */
  private assertNotBehind(peerHeight: number): void {
    const { guard } = this
    if (peerHeight <= this.chain.tail.height && !guard.isProvenBehind) return
    guard.recheck()
    const message = `this orderer has ${this.chain.tail.height} blocks of ${this.channel}, but ${guard.isProvenBehind ? 'a peer has more' : `the peer has ${peerHeight}`}; the status of the channel shows how to continue`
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
