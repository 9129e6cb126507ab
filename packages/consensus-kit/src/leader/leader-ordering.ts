import type { OrderingService } from '@heddle/api'
import { handled } from '@heddle/api/internal/concurrency/handled'
import { Timers } from '@heddle/api/internal/concurrency/timers'
import type { Block } from '@heddle/api/ledger'
import type {
  ChannelHost,
  ConfigSubmission,
  Decided,
  Decision,
  Ordered,
  RecoveryStanding,
  Submission,
  Tip,
} from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { BlockFollower } from './block-follower.ts'
import type { LeaderDriver, LeaderPipeline } from './driver.ts'
import { EnvelopeRouter, type RouterOptions } from './envelope-router.ts'
import { HEIGHT_POLL_HEARTBEATS, LEADERLESS_TIMEOUTS } from './limits.ts'
import type { PipelineMessage } from './pipeline-messages.ts'
import { unavailable } from './submissions.ts'

/** Orders one channel on one node with a leader-based protocol. It connects the protocol's driver to the envelopes and the chain. */
export class LeaderOrdering implements OrderingService {
  private readonly failure = Promise.withResolvers<never>()
  readonly failed = handled(this.failure.promise)
  readonly waitLimit: number
  private readonly host: ChannelHost
  private readonly timers: Timers
  private readonly follower: BlockFollower
  private readonly router: EnvelopeRouter
  private readonly driver: LeaderDriver
  private chainDurable = Promise.resolve()
  private isLeaving = false
  private isAwaitingLeader = false
  private stopped: Promise<unknown> | undefined

  /** @param clock a clock that runs, even if that of `base` is manual */
  constructor(base: ChannelHost, clock: Clock, options: RouterOptions, createDriver: (pipeline: LeaderPipeline) => LeaderDriver) {
    const environment = { value: { ...base.environment, clock } }
    const host: ChannelHost = clock === base.environment.clock ? base : Object.create(base, { environment })
    const timers = new Timers(clock)
    this.waitLimit = options.submitTimeout
    this.host = host
    this.timers = timers
    this.follower = new BlockFollower({
      host,
      timers,
      requestHeight: (member) => this.driver.send(member, { kind: 'height-request' }),
      interval: () => HEIGHT_POLL_HEARTBEATS * this.driver.timing.heartbeat,
    })
    this.driver = createDriver({
      host,
      timers,
      follower: this.follower,
      setLeader: (leader, term) => this.setLeader(leader, term),
      commit: (term, decision) => this.commit(term, decision),
      chainDurable: () => this.chainDurable,
      resume: () => this.router.resume(),
      leave: (reason) => this.leave(reason),
      receive: (from, message) => this.handle(from, message),
      fail: (error) => this.fail(error),
    })
    this.router = new EnvelopeRouter({ host, timers, options, driver: this.driver, batchClock: base.environment.clock })
  }

  start(): Promise<void> {
    return this.driver.start()
  }

  async stop(): Promise<void> {
    if (!this.isLeaving) {
      this.isLeaving = true
      await this.driver.resign?.()
    }
    await this.shutDown()
  }

  submit(submission: Submission, signal?: AbortSignal): Promise<Ordered> {
    return this.enqueue(submission, false, signal)
  }

  configure(submission: ConfigSubmission, signal?: AbortSignal): Promise<Ordered> {
    return this.enqueue(submission, true, signal)
  }

  receive(from: string, message: Uint8Array, identity: Uint8Array): void {
    if (this.stopped === undefined) this.driver.receive(from, message, identity)
  }

  adopted(tip: Tip, block: Block, durable: Promise<void>): void {
    this.chainDurable = durable
    this.router.decided(block.data, block.number, durable)
    this.driver.adopted(tip, durable)
    this.router.recheckConfigs()
  }

  /** A node that only follows the chain is always ready. */
  get notReadyReason(): string | undefined {
    return this.driver.isConsenter ? (this.unavailableReason ?? this.router.notReadyReason) : undefined
  }

  get standing(): RecoveryStanding | undefined {
    return this.driver.standing
  }

  status(): Readonly<Record<string, unknown>> {
    return { ...this.router.status(), ...this.driver.status() }
  }

  private get unavailableReason(): string | undefined {
    if (this.isLeaving) return 'the orderer is stopped'
    return this.driver.isConsenter ? this.driver.unavailableReason : 'this orderer is not a consenter of the channel'
  }

  private enqueue(submission: Submission, isConfig: boolean, signal: AbortSignal | undefined): Promise<Ordered> {
    const reason = this.unavailableReason
    return reason === undefined ? this.router.submit(submission, isConfig, signal) : Promise.reject(unavailable(reason))
  }

  private setLeader(leader: string | undefined, term: number): void {
    // A stopping node forwards nothing to the next leader, because it could not report the outcome.
    if (this.isLeaving) return
    if (leader === undefined) this.awaitLeader()
    else {
      this.stopAwaitingLeader()
      this.follower.pause()
    }
    this.router.setLeader(leader, term)
  }

  /** Follows the chain after a long time without a leader, because this node may have been removed. */
  private awaitLeader(): void {
    if (this.isAwaitingLeader) return
    this.isAwaitingLeader = true
    const { driver, host } = this
    this.timers.set(
      'leaderless',
      host.environment.clock.monotonic() + LEADERLESS_TIMEOUTS * driver.timing.electionTimeout,
      () => {
        driver.leaderless?.()
        this.follower.follow()
      },
    )
  }

  private stopAwaitingLeader(): void {
    this.isAwaitingLeader = false
    this.timers.cancel('leaderless')
  }

  private commit(term: number, decision: Decision | undefined): Decided | undefined {
    const decided = decision && this.decide(term, decision)
    this.router.committed(term)
    return decided
  }

  private decide(term: number, { batch, consenterMetadata }: Decision): Decided {
    const { router } = this
    const envelopes = router.viewsOf(term, batch.envelopes)
    const decided = this.host.decide({ batch: { envelopes, isConfig: batch.isConfig }, consenterMetadata })
    this.chainDurable = decided.durable
    router.decided(envelopes, decided.number, decided.durable)
    if (!batch.isConfig) return decided
    this.driver.configured?.()
    router.recheckConfigs()
    return decided
  }

  private leave(reason: string): void {
    this.router.leave(unavailable(reason))
    this.stopAwaitingLeader()
    this.follower.follow()
  }

  private handle(from: string, message: PipelineMessage): boolean {
    const { host, router } = this
    if (message.kind === 'forward') return router.handleForward(from, message)
    if (message.kind === 'forward-ack') router.handleAck(from, message)
    else if (message.kind === 'height') this.follower.handleHeight(message.height)
    else this.driver.send(from, { kind: 'height', height: host.tip.number + 1 - host.load.blocks })
    return true
  }

  private fail(error: Error): void {
    if (this.stopped !== undefined) return
    this.isLeaving = true
    this.failure.reject(error)
    void handled(this.shutDown())
  }

  private shutDown(): Promise<unknown> {
    this.timers.stop()
    this.router.close()
    this.stopped ??= Promise.all([this.driver.stop(), this.follower.stop()])
    return this.stopped
  }
}
