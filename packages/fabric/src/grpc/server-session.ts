import { randomBytes } from 'node:crypto'
import { decoded, type Input, requestDecodeLimits } from '@heddle/api/model'
import { InFlightMap, MAX_TIMER_MS } from '@heddle/api/utilities'
import type { ProblemList } from '@heddle/client/protocol'
import {
  MAX_BATCH_BYTES,
  MAX_BATCH_RECORDS,
  MAX_RECORD_BYTES,
  RequestBatch,
  type RequestRecord,
  ResponseBatch,
  type ResponseRecord,
  type SessionCall,
  Status,
} from '@heddle/client/protocol'
import { checkMessageSize } from './frame-reader.ts'
import { BYTES_PER_OPENING, MAX_FOLLOW_UP_BYTES, MIN_COUNTED_BYTES } from './limits.ts'
import type { SessionMethod, SessionState, StreamCall, StreamReceiver, UnaryMethod } from './method.ts'
import { type CallContext, type FinalStatus, ServerCall } from './server-call.ts'
import { GrpcStatus, MAX_MESSAGE_LENGTH, unknownMethod } from './status.ts'

const NONCE_BYTES = 32
const BATCH_LIMITS = { ...requestDecodeLimits, maxElements: MAX_BATCH_RECORDS }

/** The stream that carries a session. */
export interface SessionStream extends StreamCall {
  /** Resolves when the send buffer has drained, or when the call has ended. */
  flushed(): Promise<void>
  /** Closes the stream without a status, which would have to wait behind the data that the client does not read. */
  reset(): void
}

type OutgoingRecord = Input<ResponseRecord>

/** The server's end of a session. It turns each record into a {@link ServerCall}, which has the same limits as any other. */
export class ServerSession implements StreamReceiver, SessionState {
  readonly nonce: Uint8Array = randomBytes(NONCE_BYTES)
  readonly identities = new Map<string, Uint8Array>()
  private readonly calls = new InFlightMap<number, RecordCall>()
  /**
   * The records that wait to be sent, oldest first, by their call. That keeps its slot and memory until then, as an ordinary call does until
   * its stream closes. The refusal of an unknown method has no call.
   */
  private outbox = new Map<RecordCall | symbol, OutgoingRecord>()
  private isFlushing = false
  /** The number of records since the session last waited for its turn. */
  private unpaced = 0
  private isPaused = false
  private isGreeted = false
  private isIdentified = false
  private isHalfClosed = false

  constructor(
    private readonly stream: SessionStream,
    private readonly methods: SessionMethod['methods'],
    readonly context: CallContext,
  ) {
    stream.cancellation.notify(() => {
      this.outbox.clear()
      for (const call of this.calls.values()) this.close(call, true)
    })
    // Otherwise a client could get its first records for free by opening one session after another.
    void this.pace()
  }

  message(message: Uint8Array): void {
    const { stream, context } = this
    const batch = decoded(() => RequestBatch.decode(message, BATCH_LIMITS))
    if (batch === undefined) throw violation('a batch is malformed or has too many records')
    if (!this.isGreeted) stream.send(ResponseBatch.encode({ nonce: this.nonce, maxCalls: context.limits.streamsPerConnection }))
    this.isGreeted = true
    // From now on, unauthenticated clients cannot push this session out.
    if (!this.isIdentified && !stream.isAnonymous) stream.markWaiting(context.caller.tenant)
    this.isIdentified = !stream.isAnonymous
    for (const record of batch.records) if (!stream.cancellation.canceled) this.received(record)
    this.unpaced += 1 + batch.records.length + message.length / MIN_COUNTED_BYTES
    if (this.unpaced >= MAX_BATCH_RECORDS && !this.isPaused) void this.pace()
  }

  halfClosed(): void {
    this.isHalfClosed = true
    this.endIfDone()
  }

  serverStopping(): void {
    this.stream.send(ResponseBatch.encode({ isClosing: true }))
  }

  /** Queues a record. Those that are queued in one turn of the event loop share a message. */
  enqueue(call: RecordCall | symbol, record: OutgoingRecord): void {
    this.outbox.set(call, record)
    if (this.isFlushing) return
    this.isFlushing = true
    setImmediate(() => void this.flush())
  }

  private received({ id, call, followUp }: RequestRecord): void {
    const open = this.calls.get(id)
    if (call === undefined) {
      if (open !== undefined) this.close(open, true)
      return
    }
    if (open !== undefined) throw violation(`call ${id} is still open`)
    if (this.calls.size >= this.context.limits.streamsPerConnection) throw violation('too many calls are open')
    if (call.path.length + (followUp?.request.length ?? 0) + (followUp?.path.length ?? 0) > MAX_FOLLOW_UP_BYTES)
      throw violation('a path or a follow-up is too large')
    this.start(id, copyOf(call), followUp && copyOf(followUp))
  }

  private start(id: number, call: SessionCall, followUp?: SessionCall): void {
    const method = Object.hasOwn(this.methods, call.path) ? this.methods[call.path] : undefined
    if (method === undefined) {
      this.enqueue(Symbol(), failure(id, unknownMethod(call.path)))
      return
    }
    const started = new RecordCall(this, id, call, method, followUp)
    this.calls.set(id, started)
    started.start(method, call)
  }

  /** Stops reading until the client has read its responses and the calls so far have had their turn. */
  private async pace(): Promise<void> {
    const { stream } = this
    this.isPaused = true
    stream.pause()
    await stream.flushed()
    const resume = (): void => {
      this.unpaced = 0
      this.isPaused = false
      stream.resume()
    }
    stream.inTurn(0, resume, this.unpaced * BYTES_PER_OPENING)
  }

  private async flush(): Promise<void> {
    const { stream, context } = this
    while (this.outbox.size > 0) {
      if (this.sendBatch()) continue
      const timer = setTimeout(() => {
        stream.countRefusal('grpc.request')
        stream.reset()
      }, context.limits.request).unref()
      await stream.flushed()
      clearTimeout(timer)
    }
    // A long-lived Map would keep the calls that were its keys alive, as InFlightMap explains.
    this.outbox = new Map()
    this.isFlushing = false
    this.endIfDone()
  }

  /** Sends the oldest records. The rest of a large response goes to the end of the queue. Returns false under back-pressure. */
  private sendBatch(): boolean {
    const { outbox } = this
    const taken: [RecordCall | symbol, OutgoingRecord][] = []
    let bytes = 0
    for (const entry of outbox) {
      const { response = EMPTY, details = EMPTY, exactError = EMPTY } = entry[1]
      bytes += Math.min(response.length, MAX_RECORD_BYTES) + details.length + exactError.length
      if (taken.push(entry) === MAX_BATCH_RECORDS || bytes >= MAX_BATCH_BYTES) break
    }
    const records = taken.map(([call, record]) => {
      const { id, response = EMPTY } = record
      outbox.delete(call)
      if (response.length <= MAX_RECORD_BYTES) return record
      outbox.set(call, { id, response: response.subarray(MAX_RECORD_BYTES) })
      return { id, response: response.subarray(0, MAX_RECORD_BYTES), hasMore: true }
    })
    const hasRoom = this.stream.send(ResponseBatch.encode({ records }))
    for (const [i, [call]] of taken.entries()) {
      if (records[i]!.hasMore || typeof call === 'symbol' || this.calls.get(call.id) !== call) continue
      this.close(call, false)
      if (call.followUp !== undefined) this.start(call.id, call.followUp)
    }
    return hasRoom
  }

  private close(call: RecordCall, isCanceled: boolean): void {
    this.calls.delete(call.id)
    this.outbox.delete(call)
    call.close(isCanceled)
  }

  private endIfDone(): void {
    if (this.isHalfClosed && this.calls.size === 0 && !this.isFlushing) this.stream.end()
  }
}

/** A unary call that travels as records of a session. */
class RecordCall extends ServerCall {
  readonly problems: ProblemList | undefined

  constructor(
    readonly session: ServerSession,
    readonly id: number,
    { path, allowsConflicts, wantsProblems }: SessionCall,
    method: UnaryMethod,
    public followUp: SessionCall | undefined,
  ) {
    super({ path, allowsConflicts, wantsExactError: true }, method, session.context)
    this.problems = wantsProblems ? this : undefined
  }

  push(problem: string): void {
    if (!this.ended) this.session.enqueue(Symbol(), { id: this.id, problem })
  }

  /** A session closes its calls as soon as it ends. */
  protected get isDisconnected(): boolean {
    return false
  }

  start(method: UnaryMethod, { request, timeoutMs }: SessionCall): void {
    try {
      this.begin(timeoutMs === 0 ? undefined : Math.min(timeoutMs, MAX_TIMER_MS))
      checkMessageSize(request.length, this.context.limits.messageBytes)
      if (!this.ended) this.onRequest(method, request)
    } catch (error) {
      this.end(error)
    }
  }

  override close(isCanceled: boolean): void {
    super.close(isCanceled)
  }

  protected sendResponse(response: Uint8Array): void {
    this.session.enqueue(this, { id: this.id, response })
  }

  protected sendStatus(status: FinalStatus): void {
    this.followUp = undefined
    this.session.enqueue(this, failure(this.id, status))
  }
}

const EMPTY = new Uint8Array(0)

/** A decoded request is a view of its batch, and would keep all of that in memory for as long as the call waits. */
function copyOf(call: SessionCall): SessionCall {
  return { ...call, request: Buffer.from(call.request) }
}

function failure(id: number, { status, message, details, exactError }: FinalStatus): OutgoingRecord {
  return { id, status, message: message.slice(0, MAX_MESSAGE_LENGTH).toWellFormed(), details, exactError }
}

/** Returns the status that ends the session of a client that breaks the protocol. */
function violation(problem: string): GrpcStatus {
  return new GrpcStatus(Status.INVALID_ARGUMENT, `the session is closed: ${problem}`)
}
