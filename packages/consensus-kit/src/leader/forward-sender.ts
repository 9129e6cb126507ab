import { TransferWindow } from '../batching/transfer-window.ts'
import {
  FORWARD_MESSAGE_BYTES,
  FORWARD_WINDOW,
  FORWARD_WINDOW_ENVELOPES,
  REJECTION_POLL_RETRIES,
  RELAY_BYTES_PER_MS,
  SLOW_LINK_BYTES_PER_MS,
} from './limits.ts'
import type { Forward, ForwardAck, Rejection } from './pipeline-messages.ts'
import type { PendingSubmission, Submissions } from './submissions.ts'

export interface ForwardSenderDeps {
  readonly submissions: Submissions
  readonly send: (leader: string, message: Forward) => void
  readonly onRejected: (pending: PendingSubmission, rejection: Rejection) => void
  readonly now: () => number
  /** See `ChannelHost.backlog`. */
  readonly backlog: (leader: string) => number
  /** The milliseconds within which a forwarded envelope should be ordered. The others wait here, where they can still be refused. */
  readonly targetMs: number
  /** Returns a positive safe integer that this node has never used as a session id, even before a restart. */
  readonly newSession: () => number
  /** Returns the milliseconds without a response after which unacknowledged envelopes are resent. */
  readonly retryInterval: () => number
}

interface Session {
  readonly leader: string
  readonly term: number
  readonly id: number
  /** Sequence number of the first envelope in `unacked`. */
  base: number
  readonly unacked: PendingSubmission[]
  unackedBytes: number
  /** Envelopes whose outcome is unknown, by sequence number, with the time and `outstandingBytes` at which each was sent. */
  readonly outstanding: Map<number, { readonly pending: PendingSubmission; readonly at: number; readonly total: number }>
  outstandingBytes: number
  rejectionsSeen: number
  /** Envelopes up to this sequence number were lost and are resent one message at a time. */
  recoverTo: number
  /** The `base` at the last resend. Each message behind a lost one reports the same gap. */
  resentFrom: number
  /** Whether the last timeout found messages on their way. No more are added until a response shows that they arrive. */
  isBusy: boolean
  /** When a response last arrived, or the wait for one last started. */
  lastActivityAt: number
  /** When the first message since the last response was sent. */
  awaitingSince: number | undefined
}

/**
 * Forwards envelopes to the leader with sequence numbers and retransmission, so that each is accepted once and in
 * order. A session lasts for the leader's term. After that, the log determines the outcome of the remaining envelopes.
 */
export class ForwardSender {
  private readonly deps: ForwardSenderDeps
  private readonly window = new TransferWindow(FORWARD_WINDOW)
  private session: Session | undefined

  constructor(deps: ForwardSenderDeps) {
    this.deps = deps
  }

  start(leader: string, term: number): void {
    if (this.session?.leader === leader && this.session.term === term) return
    this.session = this.newSession(leader, term, undefined)
  }

  private newSession(leader: string, term: number, awaitingSince: number | undefined): Session {
    const id = this.deps.newSession()
    const lastActivityAt = this.deps.now()
    return {
      leader,
      term,
      id,
      base: 1,
      unacked: [],
      unackedBytes: 0,
      outstanding: new Map(),
      outstandingBytes: 0,
      rejectionsSeen: 0,
      recoverTo: 0,
      resentFrom: 0,
      isBusy: false,
      lastActivityAt,
      awaitingSince,
    }
  }

  /** The time since which a response from the leader is overdue, or undefined if none is expected. */
  get overdueSince(): number | undefined {
    const session = this.session
    return session?.awaitingSince === undefined
      ? undefined
      : session.awaitingSince + session.unackedBytes / SLOW_LINK_BYTES_PER_MS
  }

  stop(): void {
    this.session = undefined
  }

  /** Sends unsent envelopes as far as the window allows. */
  flush(): void {
    const session = this.session
    // The leader drops whatever arrives behind a gap.
    if (session === undefined || session.isBusy || session.base <= session.recoverTo) return
    const now = this.deps.now()
    const { submissions } = this.deps
    let first = session.base + session.unacked.length
    let batch: PendingSubmission[] = []
    let bytes = 0
    for (const pending of submissions.unsent) {
      const size = pending.submission.envelope.bytes.length
      const fits = session.outstandingBytes === 0 || session.outstandingBytes + size <= this.window.size
      if (!fits || session.unacked.length >= FORWARD_WINDOW_ENVELOPES) break
      if (batch.length > 0 && bytes + size > FORWARD_MESSAGE_BYTES) {
        this.send(session, first, batch)
        first += batch.length
        batch = []
        bytes = 0
      }
      pending.number = session.base + session.unacked.length
      session.unacked.push(pending)
      session.unackedBytes += size
      session.outstandingBytes += size
      session.outstanding.set(pending.number, { pending, at: now, total: session.outstandingBytes })
      submissions.setState(pending, 'sent', session.term)
      batch.push(pending)
      bytes += size
    }
    if (batch.length > 0) this.send(session, first, batch)
  }

  handleAck(from: string, message: ForwardAck): void {
    const session = this.session
    if (session === undefined || session.leader !== from || session.id !== message.session) return
    session.lastActivityAt = this.deps.now()
    session.awaitingSince = undefined
    session.isBusy = false
    const count = message.upTo - session.base + 1
    if (count > session.unacked.length) return
    if (count > 0) {
      for (const { submission } of session.unacked.splice(0, count)) session.unackedBytes -= submission.envelope.bytes.length
      session.base += count
    }
    if (message.firstRejection <= session.rejectionsSeen) {
      const unseen = message.rejections.slice(session.rejectionsSeen - message.firstRejection)
      session.rejectionsSeen += unseen.length
      for (const rejection of unseen) {
        const pending = session.outstanding.get(rejection.number)?.pending
        if (pending !== undefined && this.forget(pending)) this.deps.onRejected(pending, rejection)
      }
    }
    const isRecovering = count > 0 && session.base <= session.recoverTo
    if ((message.resend || isRecovering) && session.unacked.length > 0 && session.resentFrom !== session.base)
      this.resend(session)
    this.flush()
  }

  /** Stops tracking an envelope that has an outcome. Returns whether that makes room for another. */
  forget(pending: PendingSubmission): boolean {
    const { session, deps } = this
    const sent = session?.outstanding.get(pending.number)
    if (session === undefined || sent?.pending !== pending) return false
    session.outstanding.delete(pending.number)
    session.outstandingBytes -= pending.submission.envelope.bytes.length
    const elapsed = deps.now() - sent.at
    if (pending.state === 'decided' || elapsed > deps.targetMs) this.window.finished(sent.total, elapsed, deps.targetMs)
    return true
  }

  /** When `tick` is next due. */
  get deadline(): number {
    const session = this.session
    // Unacknowledged envelopes can hold up new ones, even if nobody waits for them any more.
    if (session === undefined || (session.outstanding.size + session.unacked.length === 0 && session.awaitingSince === undefined))
      return Number.POSITIVE_INFINITY
    const timeout =
      this.deps.retryInterval() * (session.outstanding.size > 0 && session.unacked.length > 0 ? 1 : REJECTION_POLL_RETRIES)
    return session.lastActivityAt + timeout + session.unackedBytes / RELAY_BYTES_PER_MS
  }

  tick(): void {
    let session = this.session
    if (session === undefined || this.deps.now() < this.deadline) return
    session.lastActivityAt = this.deps.now()
    const wasBusy = session.isBusy
    session.isBusy = session.unacked.length > 0 && this.deps.backlog(session.leader) > 0
    // The response to a message that has only just arrived needs another interval.
    if (session.isBusy || wasBusy) return
    // No caller is waiting, so start an empty session that only checks whether the leader is reachable again.
    if (session.outstanding.size === 0)
      session = this.session = this.newSession(session.leader, session.term, session.awaitingSince)
    if (session.unacked.length > 0) this.resend(session)
    else this.send(session, session.base, [])
  }

  private resend(session: Session): void {
    session.resentFrom = session.base
    session.recoverTo = session.base + session.unacked.length - 1
    const batch: PendingSubmission[] = []
    let bytes = 0
    for (const pending of session.unacked) {
      bytes += pending.submission.envelope.bytes.length
      if (batch.length > 0 && bytes > FORWARD_MESSAGE_BYTES) break
      batch.push(pending)
    }
    this.send(session, session.base, batch)
  }

  private send(session: Session, first: number, batch: readonly PendingSubmission[]): void {
    // Further envelopes must not postpone a retransmission: the leader ignores a session whose first message was lost.
    if (session.awaitingSince === undefined) session.awaitingSince = session.lastActivityAt = this.deps.now()
    const envelopes = batch.map(({ submission, isConfig }) => ({
      bytes: submission.envelope.bytes,
      configSequence: submission.configSequence,
      isConfig,
    }))
    const { term, id, rejectionsSeen } = session
    this.deps.send(session.leader, { kind: 'forward', term, session: id, first, rejectionsSeen, envelopes })
  }
}
