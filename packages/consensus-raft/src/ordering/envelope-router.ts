import type { EnvelopeView } from '@heddle/core/model'
import type { BatchingOptions, ChannelHost, ConfigSubmission, OrderError, Ordered, Submission } from '@heddle/core/plugin'
import type { RoleState } from '../core/types.ts'
import { uniqueNumber } from '../driver/open-replica.ts'
import type { Timers } from '../driver/timers.ts'
import { ForwardReceiver } from '../forwarding/forward-receiver.ts'
import { ForwardSender } from '../forwarding/forward-sender.ts'
import { EXPIRY_CHECK_INTERVAL_MS } from '../limits.ts'
import type { Forward, ForwardAck, Rejection } from '../messages/message.ts'
import type { ResolvedRaftOptions } from '../options.ts'
import { type CutBatch, LeaderIntake, type ProposalOutcome, RECHECK } from './leader-intake.ts'
import { forwardedSubmission, rejectionError } from './rejections.ts'
import { type PendingSubmission, Submissions, unavailable } from './submissions.ts'

export interface EnvelopeRouterDeps {
  readonly host: ChannelHost
  readonly timers: Timers
  readonly options: ResolvedRaftOptions
  readonly heartbeat: number
  readonly maxInflightBlocks: () => number
  readonly send: (member: number, message: Forward | ForwardAck) => void
  readonly propose: (batch: CutBatch) => ProposalOutcome
  readonly admitConfig: (config: ConfigSubmission) => 'now' | 'later'
}

/**
 * Routes envelopes to this node's intake while it is the leader, and otherwise forwards them to the leader. It answers
 * each submitter once the envelope is in a locally durable block or has failed.
 */
export class EnvelopeRouter {
  private readonly deps: EnvelopeRouterDeps
  private readonly batching: Partial<BatchingOptions>
  private readonly submissions: Submissions
  private readonly intake: LeaderIntake
  private readonly sender: ForwardSender
  private readonly receiver: ForwardReceiver
  private readonly awaitingConfig = new Set<PendingSubmission>()
  private role: RoleState = { role: 'follower', term: 0, leader: 0 }
  /** Monotonic time since which there has been no leader, or undefined if there is one. */
  private leaderlessSince: number | undefined
  private lastTerm = 0
  private isRouting = false
  private isClosed = false

  constructor(deps: EnvelopeRouterDeps) {
    this.deps = deps
    this.leaderlessSince = this.now
    const { host, options, timers: _, ...rest } = deps
    this.batching = options.batching
    this.submissions = new Submissions((pending) => this.sender.forget(pending))
    this.sender = new ForwardSender({
      submissions: this.submissions,
      send: rest.send,
      onRejected: (pending, rejection) => this.handleRejection(pending, rejection),
      now: () => this.now,
      newSession: () => uniqueNumber(host.environment),
      retryInterval: 3 * rest.heartbeat,
    })
    this.receiver = new ForwardReceiver({
      term: () => (this.intake.isLeader ? this.role.term : 0),
      accept: ({ bytes, isConfig, configSequence }, origin) => {
        const submission = forwardedSubmission(bytes, configSequence)
        if (submission !== undefined) return this.intake.accept({ submission, isConfig, own: undefined, origin })
        this.receiver.reject(origin, 'ORDER_MALFORMED_ENVELOPE', 'the envelope does not parse')
        return true
      },
      send: rest.send,
    })
    this.intake = new LeaderIntake({
      ...rest,
      host,
      batching: this.batching,
      submissions: this.submissions,
      maxForwardedBytes: options.maxForwardedBytes,
      reject: (origin, code, message) => this.receiver.reject(origin, code, message),
      onCapacity: () => this.receiver.resume(),
    })
  }

  status() {
    return { waiting: this.submissions.size, ...this.intake.status() }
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

  /** Handles a change of role, term or leader. */
  roleChanged(role: RoleState): void {
    const before = this.role
    this.setRole(role)
    const isLeader = role.role === 'leader'
    const isNew = before.role !== role.role || before.term !== role.term
    if (isNew && before.role === 'leader') {
      this.intake.endTerm()
      this.receiver.reset()
    }
    if (isNew && isLeader) {
      this.sender.stop()
      this.receiver.reset()
      this.intake.startTerm(role.term)
    }
    // The session survives while no leader is known, because the same term cannot have a different leader.
    if (!isLeader && role.leader !== 0) this.sender.start(role.leader, role.term)
    this.route()
  }

  /** Returns the parsed envelopes of an entry, if this node proposed it. */
  proposed(index: number, term: number): readonly EnvelopeView[] | undefined {
    return this.intake.proposalAt(index, term)?.items.map(({ submission }) => submission.envelope)
  }

  viewOf(bytes: Uint8Array): EnvelopeView | undefined {
    return this.submissions.viewOf(bytes)
  }

  /** Reports that envelopes were included in a block. */
  decided(envelopes: readonly (Uint8Array | EnvelopeView)[], blockNumber: number, durable: Promise<void>): void {
    this.submissions.decided(envelopes, blockNumber, durable)
  }

  /** Reports that an entry was applied. */
  applied(index: number, term: number): void {
    this.intake.applied(index, term)
    this.fence(term)
  }

  /** Reports that the blocks of all entries up to `index` were pulled from other orderers. */
  skipped(index: number, term: number): void {
    this.intake.discardProposals(index)
    this.fence(term)
    this.routeSoon()
  }

  /** Retries proposals that were blocked. */
  resume(): void {
    this.intake.resume()
  }

  handleForward(member: number, message: Forward): boolean {
    return this.receiver.handleForward(member, message)
  }

  handleAck(member: number, message: ForwardAck): void {
    this.sender.handleAck(member, message)
    this.routeSoon()
  }

  /** Recomputes config updates that the leader rejected as outdated, once this node's configuration has advanced. */
  recheckConfigs(): void {
    for (const pending of this.awaitingConfig) {
      if (pending.submission.configSequence === this.deps.host.config.sequence) continue
      this.awaitingConfig.delete(pending)
      if (!this.submissions.has(pending)) continue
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
    this.setRole({ role: 'follower', term: this.role.term, leader: 0 })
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

  /** Routes in a microtask, so that envelopes that arrive together are sent together. */
  routeSoon(): void {
    if (this.isRouting) return
    this.isRouting = true
    queueMicrotask(() => {
      this.isRouting = false
      this.route()
    })
  }

  private get now(): number {
    return this.deps.host.environment.clock.monotonic()
  }

  private setRole(role: RoleState): void {
    this.role = role
    if (role.leader !== 0) this.leaderlessSince = undefined
    else this.leaderlessSince ??= this.now
  }

  /** Whether there has been no leader, or no response from the leader, for `submitTimeout`. */
  get isPartitioned(): boolean {
    const since = Math.min(this.leaderlessSince ?? Infinity, this.sender.overdueSince ?? Infinity)
    return this.now - since >= this.deps.options.submitTimeout
  }

  /** Passes unsent envelopes to the leader, if there is one. */
  private route(): void {
    if (this.isClosed) return
    if (this.intake.isLeader) {
      for (const own of [...this.submissions.unsent]) {
        const { submission, isConfig } = own
        this.intake.accept({ submission, isConfig, own, origin: undefined })
      }
    } else if (this.role.leader !== 0) this.sender.flush()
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
      const { submitTimeout, outcomeTimeout } = this.deps.options
      // A partitioned node fails everything immediately, because another orderer can report the outcome sooner.
      if (this.isPartitioned) this.submissions.expire(this.now, 0, 0)
      else this.submissions.expire(this.now, submitTimeout, outcomeTimeout)
      if (this.submissions.size > 0) this.watchExpiry()
    }
    // A client is waiting for the result, so the timer keeps the process alive.
    this.deps.timers.set('expiry', this.now + EXPIRY_CHECK_INTERVAL_MS, check, true)
  }

  private fence(term: number): void {
    if (term <= this.lastTerm) return
    this.lastTerm = term
    this.submissions.fence(term)
  }

  /** Handles the leader's rejection of a forwarded envelope. */
  private handleRejection(pending: PendingSubmission, { code, message }: Rejection): void {
    if (code !== RECHECK) {
      this.submissions.reject(pending, rejectionError(code, message))
      return
    }
    this.submissions.setState(pending, 'checking')
    this.awaitingConfig.add(pending)
    this.recheckConfigs()
  }
}
