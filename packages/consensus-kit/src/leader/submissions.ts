import { envelopeBytes } from '@heddle/api/internal/ordering/submission'
import type { EnvelopeView } from '@heddle/api/ledger'
import type { Ordered, Submission } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { type InFlightHandle, InFlightMap, InFlightSet } from '@heddle/api/utilities'

/**
 * The state of an envelope submitted to this node:
 * - `unsent`: no leader has it;
 * - `held`: this node is the leader and has not proposed it yet;
 * - `sent`: it was proposed or forwarded in `term`, and the log determines its outcome;
 * - `checking`: it is a config update that is being recomputed against a newer configuration;
 * - `decided`: it is in a block that is being written.
 */
export type SubmissionState = 'unsent' | 'held' | 'sent' | 'checking' | 'decided'

/** An envelope that was submitted and is not yet in a durable block. */
export interface PendingSubmission {
  submission: Submission
  readonly isConfig: boolean
  readonly signal: AbortSignal | undefined
  /** Monotonic time of submission. */
  readonly since: number
  state: SubmissionState
  /** The term of the leader that has it, while `sent`. */
  term: number
  /** Sequence number in the forwarding session with that leader. */
  number: number
  readonly caller: Caller
  /** Whether the caller has not been answered yet. */
  isOpen: boolean
  /** The hash key, and the next submission in the same bucket. */
  key: number
  next: PendingSubmission | undefined
  /** Its nodes in the list of all submissions and in the list of unsent ones. */
  handle: InFlightHandle<PendingSubmission> | undefined
  unsentHandle: InFlightHandle<PendingSubmission> | undefined
}

interface Caller {
  readonly resolve: (ordered: Ordered) => void
  readonly reject: (error: Error) => void
}

/** Number of trailing bytes that form the hash key. */
const KEY_TAIL_BYTES = 24

/**
 * The envelopes submitted to this node that are waiting for a block. They are matched against committed blocks by
 * content, so a result never depends on the leader's report, and pulled blocks resolve them too.
 */
export class Submissions {
  private readonly open = new InFlightSet<PendingSubmission>()
  private readonly byKey = new InFlightMap<number, PendingSubmission>()
  private readonly awaitingSend = new InFlightSet<PendingSubmission>()
  private readonly onRemoved: (pending: PendingSubmission) => void

  /** @param onRemoved called for each submission once it is resolved or rejected */
  constructor(onRemoved: (pending: PendingSubmission) => void) {
    this.onRemoved = onRemoved
  }

  get size(): number {
    return this.open.size
  }

  /** The unsent submissions, in queue order. */
  get unsent(): Iterable<PendingSubmission> {
    return this.awaitingSend
  }

  add(
    submission: Submission,
    isConfig: boolean,
    signal: AbortSignal | undefined,
    now: number,
    caller: Caller,
  ): PendingSubmission {
    const pending: PendingSubmission = {
      submission,
      isConfig,
      signal,
      since: now,
      state: 'unsent',
      term: 0,
      number: 0,
      caller,
      isOpen: true,
      key: 0,
      next: undefined,
      handle: undefined,
      unsentHandle: undefined,
    }
    pending.handle = this.open.add(pending)
    this.index(pending)
    pending.unsentHandle = this.awaitingSend.add(pending)
    return pending
  }

  setState(pending: PendingSubmission, state: SubmissionState, term = 0): void {
    if (!pending.isOpen || pending.state === 'decided') return
    if (state !== pending.state) {
      if (state === 'unsent') pending.unsentHandle = this.awaitingSend.add(pending)
      else this.removeFromUnsent(pending)
    }
    pending.state = state
    pending.term = term
  }

  /** Replaces a submission's envelope with a recomputed config update. */
  replace(pending: PendingSubmission, submission: Submission): void {
    if (!pending.isOpen) return
    this.unindex(pending)
    pending.submission = submission
    this.index(pending)
  }

  /** Returns the parsed envelope if these bytes are pending here. */
  viewOf(bytes: Uint8Array): EnvelopeView | undefined {
    return this.find(this.byKey.get(keyOf(bytes)), bytes)?.submission.envelope
  }

  /** Resolves the submissions that a block contains, once the block is durable. */
  decided(envelopes: readonly (Uint8Array | EnvelopeView)[], blockNumber: number, durable: Promise<void>): void {
    const pending: PendingSubmission[] = []
    if (this.open.size > 0)
      for (const envelope of envelopes) {
        const bytes = envelopeBytes(envelope)
        let found = this.find(this.byKey.get(keyOf(bytes)), bytes)
        for (; found !== undefined; found = this.find(found.next, bytes)) pending.push(found)
      }
    if (pending.length === 0) return
    for (const each of pending) this.setState(each, 'decided')
    durable.then(
      () => {
        for (const each of pending) this.resolve(each, { blockNumber })
      },
      (cause) => {
        for (const each of pending) this.reject(each, writeFailed(cause))
      },
    )
  }

  /**
   * Requeues envelopes sent in terms before `term`, an entry of which was just applied. They can no longer be
   * committed, so sending them to the new leader cannot order them twice.
   */
  fence(term: number): void {
    for (const pending of this.open) if (pending.state === 'sent' && pending.term < term) this.setState(pending, 'unsent')
  }

  /** Requeues the envelopes that this node held as leader but did not propose. */
  requeueHeld(): void {
    for (const pending of this.open) if (pending.state === 'held') this.setState(pending, 'unsent')
  }

  resolve(pending: PendingSubmission, ordered: Ordered): void {
    this.remove(pending)?.resolve(ordered)
  }

  reject(pending: PendingSubmission, error: Error): void {
    this.remove(pending)?.reject(error)
  }

  /**
   * Rejects submissions that have timed out: with `refusal` if no leader has them, and with an unknown outcome otherwise.
   *
   * @param outcomeTimeout returns the timeout for an envelope of this size
   */
  expire(now: number, submitTimeout: number, outcomeTimeout: (bytes: number) => number, refusal: () => OrderError): void {
    for (const pending of this.open) {
      const { state, isConfig, signal, submission } = pending
      const age = now - pending.since
      if (age < submitTimeout) return
      if (state === 'sent') {
        if (age >= outcomeTimeout(submission.size)) this.reject(pending, outcomeUnknown())
        // A config update outlasts the envelopes ahead of it, so that a backlog cannot keep it out.
      } else if (state !== 'decided' && (!isConfig || age >= 2 * submitTimeout))
        this.reject(pending, signal?.aborted === true ? aborted() : refusal())
    }
  }

  /** Rejects all submissions except decided ones, which wait for their block's write. */
  close(reason: string): void {
    for (const pending of this.open.all()) {
      if (pending.state === 'decided') continue
      this.reject(pending, pending.state === 'sent' ? outcomeUnknown() : unavailable(reason))
    }
  }

  /** Returns the first submission with these bytes in a bucket, starting at `from`. */
  private find(from: PendingSubmission | undefined, bytes: Uint8Array): PendingSubmission | undefined {
    for (let each = from; each !== undefined; each = each.next) {
      const own = each.submission.envelope.bytes
      if (own === bytes || Buffer.compare(own, bytes) === 0) return each
    }
    return undefined
  }

  private index(pending: PendingSubmission): void {
    pending.key = keyOf(pending.submission.envelope.bytes)
    pending.next = this.byKey.get(pending.key)
    this.byKey.set(pending.key, pending)
  }

  private unindex(pending: PendingSubmission): void {
    const { key, next } = pending
    pending.next = undefined
    let before = this.byKey.get(key)
    if (before !== pending) {
      while (before !== undefined && before.next !== pending) before = before.next
      if (before !== undefined) before.next = next
    } else if (next === undefined) this.byKey.delete(key)
    else this.byKey.set(key, next)
  }

  private removeFromUnsent(pending: PendingSubmission): void {
    if (pending.unsentHandle !== undefined) this.awaitingSend.delete(pending.unsentHandle)
    pending.unsentHandle = undefined
  }

  private remove(pending: PendingSubmission): Caller | undefined {
    if (!pending.isOpen) return undefined
    pending.isOpen = false
    this.open.delete(pending.handle!)
    this.removeFromUnsent(pending)
    this.unindex(pending)
    this.onRemoved(pending)
    return pending.caller
  }
}

/** Returns a cheap hash key. An envelope ends with its signature, so its last bytes are almost always unique. */
function keyOf(bytes: Uint8Array): number {
  let key = bytes.length
  for (let i = Math.max(0, bytes.length - KEY_TAIL_BYTES); i < bytes.length; i++) key = (Math.imul(key, 31) + bytes[i]!) | 0
  // Keep the key a small integer, which V8 stores without allocation.
  return key & 0x3fffffff
}

export function unavailable(reason: string): OrderError {
  return new OrderError('ORDER_UNAVAILABLE', reason)
}

export function overloaded(): OrderError {
  return new OrderError(
    'ORDERER_OVERLOADED',
    'the envelope waited too long behind others and was not ordered; retry after a pause',
  )
}

export function aborted(): OrderError {
  return new OrderError('ORDER_ABORTED', 'the submission was aborted')
}

function outcomeUnknown(): OrderError {
  return new OrderError('ORDER_OUTCOME_UNKNOWN', 'the envelope was sent to the leader, but its outcome is not known yet')
}

function writeFailed(cause: unknown): OrderError {
  return new OrderError('ORDER_OUTCOME_UNKNOWN', 'the block may not have been written to disk', {}, { cause })
}
