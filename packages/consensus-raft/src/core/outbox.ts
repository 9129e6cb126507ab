import { RaftInvariantError } from './errors.ts'
import type { RaftLog } from './log.ts'
import type { HardState, MemberId, Message, Persist, Snapshot } from './types.ts'

interface HeldMessage {
  readonly sequence: number
  readonly message: Message
}

/** A batch that is being written. `lastIndex` decreases if its entries are truncated while the write is in flight. */
interface PendingWrite {
  readonly sequence: number
  lastIndex: number
}

const NO_MESSAGES: readonly Message[] = Object.freeze([])

/** Removes the first `count` items. Usually that is all of them, which needs no allocation. */
const dropFirst = (list: unknown[], count: number): void => {
  if (count === list.length) list.length = 0
  else if (count > 0) list.splice(0, count)
}

/**
 * Orders the core's outgoing messages relative to its disk writes.
 *
 * Messages that make a promise (votes, append responses) or refer to unpersisted state (vote requests) are held until
 * every write that was pending at their creation is durable. If no write is pending, they are sent immediately.
 */
export class Outbox {
  private readonly owner: MemberId
  private readonly log: RaftLog
  private ready: Message[] = []
  private held: HeldMessage[] = []
  private writing: PendingWrite[] = []
  /** Sequence number of the next batch. */
  private next = 1
  /** The last batch issued that needs an fsync, and the last batch that is durable. */
  private synced = 0
  private durable = 0
  private written: HardState
  private rewrite = false
  private snapshot: Snapshot | undefined

  constructor(owner: MemberId, log: RaftLog, written: HardState) {
    this.owner = owner
    this.log = log
    this.written = written
  }

  /** Queues a message for the next `take`. */
  send(message: Message): void {
    this.ready.push(message)
  }

  /** Queues a message until all pending writes are durable. `term` and `vote` are the node's current values. */
  hold(message: Message, term: number, vote: MemberId): void {
    const dirty =
      this.rewrite ||
      this.snapshot !== undefined ||
      this.log.unsaved <= this.log.last ||
      term !== this.written.term ||
      vote !== this.written.vote
    const sequence = dirty ? this.next : this.synced
    if (sequence <= this.durable) {
      this.ready.push(message)
      return
    }
    const last = this.held[this.held.length - 1]
    if (
      last !== undefined &&
      last.sequence === sequence &&
      message.type === 'append-result' &&
      last.message.type === 'append-result' &&
      last.message.to === message.to &&
      last.message.term === message.term &&
      !last.message.reject &&
      !message.reject
    ) {
      // Coalesce the acknowledgements of appends that share a write.
      if (message.index >= last.message.index) this.held[this.held.length - 1] = { sequence, message }
      return
    }
    this.held.push({ sequence, message })
  }

  /** Records that a snapshot replaced the log, so writes in flight no longer make any entry stable. */
  snapshotRestored(snapshot: Snapshot): void {
    this.snapshot = snapshot
    for (const batch of this.writing) batch.lastIndex = 0
  }

  /** Records that entries from `index` on were replaced, so writes in flight do not make them stable. */
  truncated(index: number): void {
    for (const batch of this.writing) if (batch.lastIndex >= index) batch.lastIndex = index - 1
  }

  /** Includes the hard state in the next batch even if it is unchanged. */
  rewriteHardState(): void {
    this.rewrite = true
  }

  takeMessages(): readonly Message[] {
    const messages = this.ready
    if (messages.length === 0) return NO_MESSAGES
    this.ready = []
    return messages
  }

  takePersist(term: number, vote: MemberId, commit: number): Persist | undefined {
    const written = this.written
    const voted = this.rewrite || term !== written.term || vote !== written.vote
    this.rewrite = false
    const entries = this.log.takeUnsaved()
    const snapshot = this.snapshot
    if (term < written.term) throw new RaftInvariantError('TERM_WENT_BACK', this.owner, `from ${written.term} to ${term}`)
    if (!voted && commit === written.commit && entries.length === 0 && snapshot === undefined) return undefined
    const sync = voted || entries.length > 0 || snapshot !== undefined
    const sequence = this.next++
    let hardState: HardState | undefined
    if (voted || commit !== written.commit) {
      hardState = { term, vote, commit }
      this.written = hardState
    }
    this.snapshot = undefined
    if (sync) this.synced = sequence
    this.writing.push({ sequence, lastIndex: entries.length > 0 || snapshot !== undefined ? this.log.last : 0 })
    return { sequence, hardState, snapshot, entries, sync }
  }

  /** Marks batches up to `sequence` as durable and releases the held messages. Returns those addressed to this node. */
  persisted(sequence: number): readonly Message[] {
    if (!Number.isSafeInteger(sequence) || sequence >= this.next)
      throw new RaftInvariantError('UNKNOWN_SEQUENCE', this.owner, `batch ${sequence} was never issued`)
    if (sequence <= this.durable) return NO_MESSAGES
    this.durable = sequence
    let batches = 0
    while (batches < this.writing.length && this.writing[batches]!.sequence <= sequence) {
      const { lastIndex } = this.writing[batches++]!
      if (lastIndex > 0) this.log.stableTo(lastIndex)
    }
    dropFirst(this.writing, batches)
    let own: Message[] | undefined
    let released = 0
    while (released < this.held.length && this.held[released]!.sequence <= sequence) {
      const { message } = this.held[released++]!
      if (message.to === this.owner) own = [...(own ?? []), message]
      else this.ready.push(message)
    }
    dropFirst(this.held, released)
    return own ?? NO_MESSAGES
  }

  /** Discards all unsent messages. */
  discardMessages(): void {
    this.ready = []
    this.held = []
  }
}
