import { envelopeBytes } from '@heddle/api/internal/ordering/submission'
import type { Batch, ChannelHost, Ordered, Submission } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Timers } from '@heddle/api/utilities'
import { messageOf, microtask } from '@heddle/api/utilities'
import type { BatchingOptions } from '../batching/batch-pacer.ts'
import { uniqueNumber } from '../unique-number.ts'
import { violation } from '../violation.ts'
import type { LeaderDriver } from './driver.ts'
import { ForwardReceiver, type Origin } from './forward-receiver.ts'
import { ForwardSender } from './forward-sender.ts'
import { LeaderIntake, type LeaderIntakeDeps, RECHECK } from './leader-intake.ts'
import { EXPIRY_CHECK_INTERVAL_MS, SLOW_LINK_BYTES_PER_MS } from './limits.ts'
import type { Forward, ForwardAck, ForwardedEnvelope, Rejection } from './pipeline-messages.ts'
import { rejectionError } from './rejections.ts'
import { overloaded, type PendingSubmission, Submissions, unavailable } from './submissions.ts'

/** How envelopes wait for a leader and for their block. Durations are in milliseconds. */
export interface RouterOptions {
  readonly batching: BatchingOptions
  /** How long an envelope waits for a leader, or behind others, before the client is asked to retry. Default: 10,000. */
  readonly submitTimeout: number
  /** How long an envelope that a leader has waits for its block before its outcome is reported as unknown. Default: 30,000. */
  readonly outcomeTimeout: number
  /** The bytes of forwarded envelopes that the leader queues. A costly envelope counts for more. Default: 64 MiB. */
  readonly maxForwardedBytes: number
}

export interface EnvelopeRouterDeps extends Pick<LeaderIntakeDeps, 'batchClock'> {
  readonly host: ChannelHost
  readonly timers: Timers
  readonly options: RouterOptions
  readonly driver: LeaderIntakeDeps['driver'] & Pick<LeaderDriver, 'send' | 'backlog'>
}

/**
 * Routes envelopes to this node's intake while it is the leader, and otherwise forwards them to the leader. It answers
 * each submitter once the envelope is in a locally durable block or has failed.
 */
export class EnvelopeRouter {
  private readonly deps: EnvelopeRouterDeps
  private readonly submissions: Submissions
  private readonly intake: LeaderIntake
  private readonly sender: ForwardSender
  private readonly receiver: ForwardReceiver
  private readonly awaitingConfig = new Set<PendingSubmission>()
  /** Copies whose originals this node has yet to catch up with. */
  private readonly awaitingOriginal: PendingSubmission[] = []
  private leader: string | undefined
  private term = 0
  /** Monotonic time since which there has been no leader, or undefined if there is one. */
  private leaderlessSince: number | undefined
  /** The term of the last committed entry. */
  private lastTerm = 0
  private isRouting = false
  private isClosed = false

  constructor(deps: EnvelopeRouterDeps) {
    this.deps = deps
    this.leaderlessSince = this.now
    const { host, options, timers, driver, batchClock } = deps
    const send = (to: string, message: Forward | ForwardAck): void => driver.send(to, message)
    this.submissions = new Submissions((pending) => {
      if (this.sender.forget(pending)) this.routeSoon()
    })
    this.sender = new ForwardSender({
      submissions: this.submissions,
      send,
      onRejected: (pending, rejection) => this.handleRejection(pending, rejection),
      now: () => this.now,
      backlog: (leader) => driver.backlog?.(leader) ?? host.backlog(leader),
      targetMs: options.submitTimeout / 2,
      newSession: () => uniqueNumber(host.environment),
      retryInterval: () => 3 * driver.timing.heartbeat,
    })
    this.receiver = new ForwardReceiver({
      term: () => (this.intake.isLeader ? this.term : 0),
      accept: (envelope, origin) => this.acceptForwarded(envelope, origin),
      send,
    })
    this.intake = new LeaderIntake({
      host,
      driver,
      batchClock,
      batching: options.batching,
      submissions: this.submissions,
      maxForwardedBytes: options.maxForwardedBytes,
      submitTimeout: options.submitTimeout,
      reject: (origin, code, message) => this.receiver.reject(origin, code, message),
      onCapacity: () => this.receiver.resume(),
      onDeferred: () => timers.set('retry', this.now + driver.timing.heartbeat, () => this.resume(), true),
    })
  }

  status() {
    const leadership = { role: this.intake.isLeader ? 'leader' : 'follower', leaderNode: this.leader ?? null, term: this.term }
    // A role tells tools that another node could take over.
    return { ...(this.deps.driver.isInstant !== true && leadership), waiting: this.submissions.size, ...this.intake.status() }
  }

  get notReadyReason(): string | undefined {
    if (this.leader === undefined) return 'there is no leader'
    if (this.intake.stalledFor >= this.deps.options.submitTimeout) return 'this leader cannot commit its batches'
    return this.isPartitioned ? 'the leader is not responding' : undefined
  }

  /**
   * Submits an envelope. After `submitTimeout` without a responsive leader, it rejects immediately so that the client
   * can try another orderer.
   */
  submit(submission: Submission, isConfig: boolean, signal: AbortSignal | undefined): Promise<Ordered> {
    if (this.isPartitioned) return Promise.reject(unavailable('this orderer has not reached a leader within submitTimeout'))
    return new Promise((resolve, reject) => {
      this.submissions.add(submission, isConfig, signal, this.now, { resolve, reject })
      if (this.submissions.size === 1) this.watchExpiry()
      this.routeSoon()
    })
  }

  /** Handles a change of the term or the leader. */
  setLeader(leader: string | undefined, term: number): void {
    const isLeader = leader === this.deps.host.node
    const isNew = isLeader !== this.intake.isLeader || term !== this.term
    this.term = term
    this.recordLeader(leader)
    if (isNew && this.intake.isLeader) {
      this.intake.endTerm()
      this.receiver.reset()
    }
    if (isNew && isLeader) {
      this.sender.stop()
      this.intake.startTerm(term)
    }
    // The session survives while no leader is known, because the same term cannot have a different leader.
    if (!isLeader && leader !== undefined) this.sender.start(leader, term)
    this.route()
  }

  /**
   * Returns the envelopes of the next block, with those that this node has parsed as views.
   *
   * @throws OrderError ORDER_PROTOCOL_VIOLATION if this node has proposed other envelopes for that block
   */
  viewsOf(term: number, envelopes: Batch['envelopes']): Batch['envelopes'] {
    const own = this.intake.nextProposal(term)
    if (own === undefined) return envelopes.map((each) => this.submissions.viewOf(envelopeBytes(each)) ?? each)
    if (own.length === envelopes.length && own.every(({ bytes }, i) => Buffer.compare(bytes, envelopeBytes(envelopes[i]!)) === 0))
      return own
    throw violation('unaltered', `block ${this.deps.host.tip.number + 1} differs from the batch that this leader proposed`)
  }

  /** Reports that envelopes were included in a block. */
  decided(envelopes: Batch['envelopes'], blockNumber: number, durable: Promise<void>): void {
    this.submissions.decided(envelopes, blockNumber, durable)
    durable.then(
      () => this.resume(),
      // The chain has halted.
      () => {},
    )
  }

  /** Reports that an entry was committed. */
  committed(term: number): void {
    this.intake.committed(term)
    if (term <= this.lastTerm) return
    this.lastTerm = term
    this.submissions.fence(term)
    this.routeSoon()
  }

  /** Retries proposals that were blocked. */
  resume(): void {
    this.intake.resume()
  }

  handleForward(member: string, message: Forward): boolean {
    return this.receiver.handleForward(member, message)
  }

  handleAck(member: string, message: ForwardAck): void {
    this.sender.handleAck(member, message)
    this.routeSoon()
  }

  /** Recomputes config updates that the leader rejected as outdated, once this node's configuration has advanced. */
  recheckConfigs(): void {
    for (const pending of this.awaitingConfig) {
      if (pending.submission.configSequence === this.deps.host.config.sequence) continue
      this.awaitingConfig.delete(pending)
      if (!pending.isOpen) continue
      this.deps.host.recheckConfig(pending.submission).then(
        (submission) => {
          this.submissions.replace(pending, submission)
          this.submissions.setState(pending, 'unsent')
          this.routeSoon()
        },
        (error) => this.submissions.reject(pending, error),
      )
    }
  }

  /** Called when this node is no longer a consenter. Envelopes that a leader already has may still be ordered. */
  leave(reason: OrderError): void {
    this.recordLeader(undefined)
    this.intake.endTerm()
    this.receiver.reset()
    this.sender.stop()
    for (const pending of [...this.submissions.unsent]) this.submissions.reject(pending, reason)
  }

  close(): void {
    this.isClosed = true
    this.intake.stop()
    this.sender.stop()
    this.submissions.close('the orderer is stopping')
  }

  /** Returns false if the leader's queue is full. */
  private acceptForwarded({ bytes, isConfig, configSequence }: ForwardedEnvelope, origin: Origin): boolean {
    let submission: Submission
    try {
      submission = this.deps.host.forwarded(bytes, isConfig, configSequence)
    } catch (error) {
      if (!(error instanceof OrderError)) throw error
      this.receiver.reject(origin, error.code, messageOf(error))
      return true
    }
    return this.intake.accept({ submission, isConfig, own: undefined, origin, since: this.now })
  }

  /** Routes in a microtask, so that envelopes that arrive together are sent together. */
  private routeSoon(): void {
    if (this.isRouting) return
    this.isRouting = true
    microtask(() => {
      this.isRouting = false
      this.route()
    })
  }

  private get now(): number {
    return this.deps.host.environment.clock.monotonic()
  }

  private recordLeader(leader: string | undefined): void {
    this.leader = leader
    if (leader !== undefined) this.leaderlessSince = undefined
    else this.leaderlessSince ??= this.now
  }

  /** Whether there has been no leader, or no response from the leader, for `submitTimeout`. */
  private get isPartitioned(): boolean {
    const since = Math.min(this.leaderlessSince ?? Infinity, this.sender.overdueSince ?? Infinity)
    return this.now - since >= this.deps.options.submitTimeout
  }

  /** Passes unsent envelopes to the leader, if there is one. */
  private route(): void {
    if (this.isClosed) return
    if (this.intake.isLeader) {
      for (const own of [...this.submissions.unsent]) {
        const { submission, isConfig, since } = own
        this.intake.accept({ submission, isConfig, own, origin: undefined, since })
      }
    } else if (this.leader !== undefined) this.sender.flush()
    this.watchForwarding()
  }

  private watchForwarding(): void {
    this.deps.timers.set('forward', this.sender.deadline, () => {
      this.sender.tick()
      this.watchForwarding()
    })
  }

  private watchExpiry(): void {
    const check = (): void => {
      const { options, host } = this.deps
      const withTransfers = (bytes: number): number =>
        options.outcomeTimeout + (bytes * host.members.length) / SLOW_LINK_BYTES_PER_MS
      const refusal = () =>
        this.notReadyReason === undefined ? overloaded() : unavailable('no leader accepted the envelope in time')
      // A partitioned node fails everything immediately, because another orderer can report the outcome sooner.
      if (this.isPartitioned) this.submissions.expire(this.now, 0, () => 0, refusal)
      else this.submissions.expire(this.now, options.submitTimeout, withTransfers, refusal)
      for (const copy of this.awaitingOriginal.splice(0)) this.settleCopy(copy)
      if (this.submissions.size > 0) this.watchExpiry()
    }
    // A client is waiting for the result, so the timer keeps the process alive.
    this.deps.timers.set('expiry', this.now + EXPIRY_CHECK_INTERVAL_MS, check, true)
  }

  /** Handles the leader's rejection of a forwarded envelope. */
  private handleRejection(pending: PendingSubmission, { code, message }: Rejection): void {
    if (code === 'ORDER_DUPLICATE_TRANSACTION') {
      this.settleCopy(pending)
      return
    }
    if (code !== RECHECK) {
      this.submissions.reject(pending, rejectionError(code, message))
      return
    }
    this.submissions.setState(pending, 'checking')
    this.awaitingConfig.add(pending)
    this.recheckConfigs()
  }

  /** Answers a submission whose transaction the leader already has. The original may have another signature, so its bytes need not match. */
  private settleCopy(pending: PendingSubmission): void {
    if (!pending.isOpen) return
    this.deps.host.blockOf(pending.submission.envelope).then(
      (blockNumber) => {
        if (blockNumber === undefined) this.awaitingOriginal.push(pending)
        else this.submissions.resolve(pending, { blockNumber, isCopy: true })
      },
      (error: Error) => this.submissions.reject(pending, error),
    )
  }
}
