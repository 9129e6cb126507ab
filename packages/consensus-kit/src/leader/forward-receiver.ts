import { microtask } from '@heddle/api/utilities'
import { MAX_CLOSED_SESSIONS, MAX_OPEN_SESSIONS } from './limits.ts'
import type { Forward, ForwardAck, ForwardedEnvelope, Rejection } from './pipeline-messages.ts'

/** Identifies a forwarded envelope by sender, session and sequence number. */
export interface Origin {
  readonly member: string
  readonly session: number
  readonly number: number
}

export interface ForwardReceiverDeps {
  /** Returns the term in which this node is the leader, or 0. */
  readonly term: () => number
  /** Accepts an envelope. Returns false if the queue is full. */
  readonly accept: (envelope: ForwardedEnvelope, origin: Origin) => boolean
  readonly send: (member: string, message: ForwardAck) => void
}

interface Sender {
  readonly member: string
  readonly session: number
  upTo: number
  firstRejection: number
  rejections: Rejection[]
  /** Whether the sender's last envelope did not fit in the queue. */
  blocked: boolean
}

/** Receives the envelopes that followers forward to this leader, in order and without duplicates. State lasts for one term. */
export class ForwardReceiver {
  private readonly deps: ForwardReceiverDeps
  /** By session. A restarted member has several, because messages from before the restart may arrive late. */
  private readonly senders = new Map<number, Sender>()
  private readonly pendingAcks = new Set<number>()
  /** Sessions of this term that newer sessions of the same member have evicted. Their late messages are dropped. */
  private closed = new Set<number>()

  constructor(deps: ForwardReceiverDeps) {
    this.deps = deps
  }

  /** Clears all sessions when the term changes. The log determines the outcome of accepted envelopes. */
  reset(): void {
    this.senders.clear()
    this.closed.clear()
    this.pendingAcks.clear()
  }

  /** Returns false if the message is for another term or a closed session. */
  handleForward(member: string, message: Forward): boolean {
    if (message.term === 0 || message.term !== this.deps.term()) return false
    const { session } = message
    let sender = this.senders.get(session)
    if (sender === undefined) {
      // A session starts with envelope 1; anything else is a late message.
      if (message.first !== 1 || this.closed.has(session)) return false
      this.evictOldestSession(member)
      sender = { member, session, upTo: 0, firstRejection: 0, rejections: [], blocked: false }
      this.senders.set(session, sender)
    }
    if (sender.member !== member) return false
    const seen = Math.min(message.rejectionsSeen - sender.firstRejection, sender.rejections.length)
    if (seen > 0) {
      sender.rejections.splice(0, seen)
      sender.firstRejection += seen
    }
    const resend = this.acceptAll(sender, message)
    this.sendAck(sender, resend)
    return true
  }

  reject({ session, number }: Origin, code: string, message: string): void {
    const sender = this.senders.get(session)
    if (sender === undefined) return
    sender.rejections.push({ number, code, message })
    // Rejections that occur together are sent in one message.
    if (this.pendingAcks.size === 0) {
      microtask(() => {
        for (const each of this.pendingAcks) this.sendAck(this.senders.get(each), false)
        this.pendingAcks.clear()
      })
    }
    this.pendingAcks.add(session)
  }

  /** Tells blocked senders that the queue has room again. */
  resume(): void {
    for (const sender of this.senders.values()) {
      if (!sender.blocked) continue
      sender.blocked = false
      this.sendAck(sender, true)
    }
  }

  /** Evicts a member's oldest session if it has too many. */
  private evictOldestSession(member: string): void {
    const own = [...this.senders.values()].filter((sender) => sender.member === member)
    if (own.length < MAX_OPEN_SESSIONS) return
    const { session } = own[0]!
    this.senders.delete(session)
    if (this.closed.size >= MAX_CLOSED_SESSIONS) this.closed = new Set([...this.closed].slice(MAX_CLOSED_SESSIONS / 2))
    this.closed.add(session)
  }

  /** Accepts the envelopes in order. Returns true if there is a gap before them. */
  private acceptAll(sender: Sender, { first, envelopes }: Forward): boolean {
    const { member, session } = sender
    for (const [i, envelope] of envelopes.entries()) {
      const number = first + i
      if (number <= sender.upTo) continue
      if (number > sender.upTo + 1) return true
      if (!this.deps.accept(envelope, { member, session, number })) {
        sender.blocked = true
        return false
      }
      sender.upTo = number
    }
    return false
  }

  private sendAck(sender: Sender | undefined, resend: boolean): void {
    if (sender === undefined) return
    const { member, session, upTo, firstRejection, rejections } = sender
    this.deps.send(member, {
      kind: 'forward-ack',
      term: this.deps.term(),
      session,
      upTo,
      resend,
      firstRejection,
      rejections: [...rejections],
    })
  }
}
