import { type ClientDuplexStream, Metadata, type ServiceError, status as statusNames } from '@grpc/grpc-js'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { InFlightMap } from '@heddle/api/internal/concurrency/in-flight'
import { messageOf } from '@heddle/api/internal/model/errors'
import { MAX_TIMER_MS } from '@heddle/api/internal/ports/clock'
import type { ProblemList } from '../gateway/connection.ts'
import { MAX_BATCH_BYTES, MAX_BATCH_RECORDS, MAX_RECORD_BYTES } from '../protocol/limits.ts'
import { RequestBatch, type RequestRecord, ResponseBatch, type ResponseRecord, type SessionCall } from '../protocol/session.ts'
import { EXACT_ERROR, Status } from '../protocol/status.ts'
import { MAX_PROBLEM_CHARS, MAX_PROBLEMS, MAX_RESPONSE_BYTES } from './limits.ts'

/** A call that the server starts by itself once another has succeeded. */
export interface FollowUp {
  readonly call: OutgoingCall
  /** Set by the session when the first call has succeeded. It waits for the response. */
  response?: (cancellation: Cancellation) => Promise<Uint8Array>
}

/** What a session reports to its owner. */
export interface SessionObserver {
  /** Called for each message from the peer. */
  onHeard(): void
  /**
   * Called once, when the session takes no more calls.
   *
   * @param failure undefined if the session had opened and no call was lost with it
   */
  onClosed(failure: Error | undefined): void
}

/** A call before it is encoded. The peer adds to `problems` while the call is slow. */
export interface OutgoingCall extends Omit<SessionCall, 'wantsProblems'> {
  readonly problems?: ProblemList | undefined
}

interface PendingCall extends PromiseWithResolvers<Uint8Array> {
  readonly problems: ProblemList | undefined
  problemCount: number
  readonly timer: NodeJS.Timeout
  readonly followUp: FollowUp | undefined
  /** The parts of a large response so far, and their size. */
  readonly parts: Uint8Array[]
  bytes: number
}

/** The client's end of a session, as protocol/session.ts describes it. Its calls reject with a ServiceError, like ordinary ones. */
export class ClientSession {
  /** Resolves when the peer has answered, or when the session has failed to open. */
  readonly settled: Promise<void>
  /** Empty until the session is open. */
  nonce: Uint8Array = new Uint8Array(0)
  /** By channel, whether the peer has accepted the client's proof of identity, or the promise of that. */
  readonly proofs = new Map<string, true | Promise<boolean>>()
  private readonly pending = new InFlightMap<number, PendingCall>()
  private readonly settle: () => void
  private outbox: Partial<RequestRecord>[] = []
  private maxCalls = 0
  private lastId = 0
  private isClosing = false

  constructor(
    private readonly stream: ClientDuplexStream<Uint8Array, Buffer>,
    private readonly observer: SessionObserver,
  ) {
    ;({ promise: this.settled, resolve: this.settle } = Promise.withResolvers<void>())
    stream.on('data', (message: Buffer) => {
      try {
        this.received(message)
      } catch (error) {
        this.end(error as Error)
      }
    })
    stream.on('error', (error) => this.end(error))
    stream.on('end', () => setImmediate(() => this.end(new Error('the peer ended it'))))
    stream.write(RequestBatch.encode({}))
  }

  /** Whether the session can carry a request now. Otherwise the request needs an ordinary call. */
  accepts(request: Uint8Array): boolean {
    // One call is left for a heartbeat.
    return !this.isClosing && this.pending.size + 1 < this.maxCalls && request.length <= MAX_RECORD_BYTES
  }

  /** Makes a call that the session accepts. */
  call(call: OutgoingCall, cancellation?: Cancellation, followUp?: FollowUp): Promise<Uint8Array> {
    do this.lastId = (this.lastId + 1) >>> 0
    while (this.pending.has(this.lastId))
    this.send({ id: this.lastId, call: onWire(call), followUp: followUp && onWire(followUp.call) })
    return this.expect(this.lastId, call, followUp)(cancellation)
  }

  /** Fails the open calls. Their outcome is unknown, whatever status has ended the stream. */
  end(cause: Error): void {
    this.stopAccepting(this.maxCalls === 0 || this.pending.size > 0 ? cause : undefined)
    const reason = (cause as Partial<ServiceError>).details ?? messageOf(cause)
    for (const id of this.pending.keys())
      this.take(id).reject(serviceError(Status.UNAVAILABLE, `the session has ended: ${reason}`))
    this.outbox = []
    this.stream.cancel()
  }

  /** Registers a call, and returns the function that waits for its response. */
  private expect(id: number, { timeoutMs, problems }: OutgoingCall, followUp?: FollowUp) {
    const abandon = (status: number, reason: string): void => {
      if (this.pending.get(id) !== pending) return
      this.take(id).reject(serviceError(status, reason))
      this.send({ id })
    }
    // The peer enforces the deadline too, but it may hang.
    const expire = () => abandon(Status.DEADLINE_EXCEEDED, 'the deadline has passed')
    const timer = setTimeout(expire, Math.min(timeoutMs, MAX_TIMER_MS)).unref()
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
    const pending: PendingCall = { promise, resolve, reject, timer, followUp, parts: [], bytes: 0, problems, problemCount: 0 }
    this.pending.set(id, pending)
    return (cancellation?: Cancellation): Promise<Uint8Array> => {
      cancellation?.notify(() => abandon(Status.CANCELLED, 'Cancelled on client'))
      return promise
    }
  }

  private take(id: number): PendingCall {
    const pending = this.pending.get(id)!
    this.pending.delete(id)
    clearTimeout(pending.timer)
    return pending
  }

  private send(record: Partial<RequestRecord>): void {
    if (this.outbox.push(record) === 1) setImmediate(() => this.flush())
  }

  /** Sends the records of one turn of the event loop together. */
  private flush(): void {
    const { outbox, stream } = this
    this.outbox = []
    if (stream.writableEnded) return
    for (let from = 0, to = 0; from < outbox.length; from = to) {
      // Half of a batch leaves room for the last request and for the other fields of each record.
      for (let bytes = 0; to < outbox.length && to - from < MAX_BATCH_RECORDS && bytes < MAX_BATCH_BYTES / 2; to++)
        bytes += (outbox[to]!.call?.request.length ?? 0) + (outbox[to]!.followUp?.request.length ?? 0)
      stream.write(RequestBatch.encode({ records: outbox.slice(from, to) }))
    }
  }

  private received(message: Buffer): void {
    const { records, nonce, maxCalls, isClosing } = ResponseBatch.decode(message)
    this.observer.onHeard()
    if (this.maxCalls === 0) {
      this.nonce = nonce
      this.maxCalls = maxCalls
      this.settle()
    }
    for (const record of records) this.answered(record)
    if (!isClosing || this.isClosing) return
    // The open calls go on, and the peer ends the stream after the last of them.
    this.stopAccepting(undefined)
    this.flush()
    this.stream.end()
  }

  private answered(record: ResponseRecord): void {
    const { id, response, hasMore, status } = record
    const pending = this.pending.get(id)
    // The call was canceled while its response was on the way.
    if (pending === undefined) return
    if (record.problem !== '') {
      if (pending.problemCount++ < MAX_PROBLEMS) pending.problems?.push(record.problem.slice(0, MAX_PROBLEM_CHARS))
      return
    }
    if (hasMore && response.length !== MAX_RECORD_BYTES) throw new Error('a part of a response has the wrong size')
    // A part is a view of its batch, and would keep all of that in memory.
    pending.parts.push(Buffer.from(response))
    pending.bytes += response.length
    if (pending.bytes > MAX_RESPONSE_BYTES) throw new Error(`a response is larger than ${MAX_RESPONSE_BYTES} bytes`)
    if (hasMore) return
    const { followUp, parts, resolve, reject } = this.take(id)
    if (status !== Status.OK) {
      reject(serviceError(status, record.message, trailersOf(record)))
      return
    }
    if (followUp !== undefined) {
      followUp.response = this.expect(id, followUp.call)
      // The caller may be gone before it asks for the response.
      this.pending.get(id)!.promise.catch(() => {})
    }
    resolve(parts.length === 1 ? parts[0]! : Buffer.concat(parts))
  }

  private stopAccepting(failure: Error | undefined): void {
    if (this.isClosing) return
    this.isClosing = true
    this.observer.onClosed(failure)
    this.settle()
  }
}

function onWire({ path, request, timeoutMs, allowsConflicts, problems }: OutgoingCall): SessionCall {
  return { path, request, timeoutMs, allowsConflicts, wantsProblems: problems !== undefined }
}

function trailersOf({ details, exactError }: ResponseRecord): Metadata {
  const trailers = new Metadata()
  trailers.set('content-type', 'application/grpc')
  if (details.length > 0) trailers.set('grpc-status-details-bin', Buffer.from(details))
  if (exactError.length > 0) trailers.set(EXACT_ERROR, Buffer.from(exactError))
  return trailers
}

/** Returns the error that grpc-js gives an ordinary call. */
function serviceError(code: number, details: string, metadata = new Metadata()): ServiceError {
  return Object.assign(new Error(`${code} ${statusNames[code]}: ${details}`), { code, details, metadata })
}
