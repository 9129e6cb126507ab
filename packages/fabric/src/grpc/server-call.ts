import type {
  FairPool,
  InFlightHandle,
  InFlightSet,
  Lease,
  LimitedConnection,
  RequestBudget,
  Reservation,
  Tenant,
} from '@heddle/api/utilities'
import { SHED, Status } from '@heddle/client/protocol'
import { Cancellation, requestScheduler } from '@heddle/sdk/host'
import { type Caller, type CallLimiter, isIdentified } from './call-limiter.ts'
import { MIN_COUNTED_BYTES, type ServerLimits } from './limits.ts'
import type { Call, Method, UnaryMethod } from './method.ts'
import { GrpcStatus } from './status.ts'

/** What a call needs from its server and connection. */
export interface CallContext {
  readonly limits: ServerLimits
  readonly caller: Caller
  /** The open calls of the connection. */
  readonly calls: InFlightSet<ServerCall>
  /** Returns undefined for a method without its own concurrency limit. */
  readonly limiterOf: (method: Method) => CallLimiter | undefined
  readonly connection: LimitedConnection
  readonly memory: RequestBudget
  /** Returns the reservation of a call that has ended, but whose status the client has not taken. Its eviction closes the connection. */
  readonly reserveForStatus: () => Reservation
  readonly unreadResponses: FairPool
  readonly clientCertificate: () => Uint8Array | undefined
  readonly countRefusal: (limit: string) => void
  /**
   * Called with any error that is not a GrpcStatus. Such an error is a server bug, and its details are hidden from the
   * client.
   */
  readonly onInternalError: (path: string, error: unknown) => void
}

/** What a client says about a call, apart from its messages and its deadline. */
export interface CallHeaders {
  readonly path: string
  readonly allowsConflicts: boolean
  readonly wantsExactError: boolean
}

export type FinalStatus = Pick<GrpcStatus, 'status' | 'message' | 'details' | 'exactError'>

/**
 * One call, however it travels. This class applies the deadline and all of the server's limits, runs a unary handler in the
 * caller's turn, and ends the call exactly once. A subclass only moves the bytes, on an HTTP/2 stream or in a session.
 */
export abstract class ServerCall implements Call {
  readonly cancellation = new Cancellation()
  readonly allowsConflicts: boolean
  readonly wantsExactError: boolean
  readonly method: Method
  protected readonly context: CallContext
  protected ended = false
  private retainedBytes = 0
  private readonly path: string
  private readonly limiter: CallLimiter | undefined
  private readonly registration: InFlightHandle<ServerCall>
  private deadline: NodeJS.Timeout | undefined
  /** The client's deadline, on the `performance.now` clock. */
  private expires: number | undefined
  private slot: Lease<unknown> | undefined
  private memory: Reservation
  private responseMemory: Lease | undefined
  /** Whether a unary handler is running. It keeps its slot even if the client gives up, because the work goes on. */
  private isHandling = false
  private isClosed = false

  constructor(headers: CallHeaders, method: Method, context: CallContext) {
    this.path = headers.path
    this.wantsExactError = headers.wantsExactError
    this.allowsConflicts = headers.allowsConflicts
    this.method = method
    this.context = context
    this.limiter = context.limiterOf(method)
    this.registration = context.calls.add(this)
    // Some messages of a stream may have been handled.
    const outcome = method.kind === 'unary' ? SHED : 'SERVICE_OVERLOADED: the server has ended the stream, so retry later'
    this.memory = context.memory.reserve(context.caller, () => this.end(this.overBudget('memory', outcome)))
  }

  /** Whether nothing can be sent to the client any more. */
  protected abstract get isDisconnected(): boolean

  /** Sends the response of a unary call, with the status OK. Call `close` when the client no longer has to read it. */
  protected abstract sendResponse(message: Uint8Array): void

  /** Like `sendResponse`, for the status that ends any other call. */
  protected abstract sendStatus(status: FinalStatus): void

  get signal(): AbortSignal {
    if (this.ended || this.isDisconnected) this.cancellation.cancel(canceledError())
    return this.cancellation.signal
  }

  get timeLeft(): number {
    return (this.expires ?? Number.POSITIVE_INFINITY) - performance.now()
  }

  get clientCertificate(): Uint8Array | undefined {
    return this.context.clientCertificate()
  }

  get remoteAddress(): string {
    return this.context.caller.origin.mspId
  }

  get isAnonymous(): boolean {
    return !isIdentified(this.context.caller)
  }

  /** The size of the data that has arrived while the call is paused. */
  get unreadBytes(): number {
    return 0
  }

  retain(bytes: number): () => void {
    const add = (change: number): void => {
      this.retainedBytes += change
      this.countMemory()
    }
    add(bytes)
    return () => add(-bytes)
  }

  inTurn(...message: Parameters<Reservation['inTurn']>): void {
    if (!this.ended) this.memory.inTurn(...message)
  }

  end(error?: unknown): void {
    if (this.ended) return
    this.finish()
    if (!this.isDisconnected) {
      const status = error === undefined ? OK : this.statusOf(error)
      // Every call waits for a turn, even one that fails at once. Otherwise its client could repeat it as fast as the server reads.
      // A stopping server has no time for that.
      const isPaid = this.memory.hasStarted || status.status === Status.UNAVAILABLE
      this.memory = this.context.reserveForStatus()
      if (isPaid) this.sendStatus(status)
      else this.memory.inTurn(0, () => this.isDisconnected || this.sendStatus(status))
      this.memory.resize(this.unsentBytes)
    }
    if (error !== undefined) this.cancellation.cancel(error)
  }

  /** Called when the server begins to stop. The call may go on for the grace period. */
  onServerStopping(): void {}

  identify(client: Tenant): void {
    this.setCaller(client)
    if (this.isHandling && this.ended) throw canceledError()
    if (this.isHandling && !this.activate()) throw this.overLimit()
  }

  markWaiting(client: Tenant): void {
    this.memory.markWaiting()
    this.setCaller(client)
    if (this.ended) return
    this.slot?.release()
    this.slot = this.limiter?.waiting.hold(client, 1, () => this.end(this.overLimit()))
  }

  checkResponse(bytes: number): void {
    if (bytes < MIN_COUNTED_BYTES) return
    if (this.ended || this.isDisconnected) throw canceledError()
    const { caller, unreadResponses } = this.context
    if (unreadResponses.admits(caller.tenant, bytes)) return
    requestScheduler.charge(caller.tenant, bytes)
    throw this.overBudget('unreadResponseBytes', 'SERVICE_OVERLOADED: too many responses are unread')
  }

  countRefusal(limit: string): void {
    this.context.countRefusal(limit)
  }

  /**
   * Takes a slot and starts the deadline. Either may end the call at once.
   *
   * @param timeout the client's, in milliseconds
   */
  protected begin(timeout: number | undefined): void {
    const { context } = this
    this.slot = this.limiter?.receiving.hold(context.caller, 1, () => this.end(this.overLimit()))
    if (timeout !== undefined) this.expires = performance.now() + timeout
    // A slowly sent request holds its memory for a bounded time, regardless of the client's deadline.
    const delay = this.method.kind === 'unary' ? Math.min(timeout ?? Number.POSITIVE_INFINITY, context.limits.request) : timeout
    if (delay !== undefined && !this.ended) this.arm(delay)
  }

  /** Queues the handler of a unary call whose request has arrived. */
  protected onRequest(method: UnaryMethod, request: Uint8Array): void {
    // The client's deadline, if there is one, replaces the time allowed for sending the request.
    clearTimeout(this.deadline)
    if (this.expires !== undefined) this.arm(Math.max(0, this.timeLeft))
    if (this.activate()) this.memory.inTurn(request.length, () => this.handle(method, request))
    else this.end(this.overLimit())
  }

  /** The size of the buffers that the call has, or that the client can still make it fill, apart from complete messages. */
  protected get bufferedBytes(): number {
    return 0
  }

  /** The size of the messages that have not left the server. */
  protected get unsentBytes(): number {
    return 0
  }

  /** Brings the call's part of the budget up to date, which may end the call. */
  protected countMemory(): void {
    if (!this.ended) this.memory.resize(this.bufferedBytes + this.retainedBytes)
  }

  /** Releases what the call holds, once nothing more of it will be sent or received. */
  protected close(isCanceled: boolean): void {
    this.responseMemory?.release()
    this.isClosed = true
    if (!this.isHandling) this.slot?.release()
    const isBroken = !this.ended
    this.finish()
    if (isBroken || isCanceled) this.cancellation.cancel(canceledError())
    this.context.calls.delete(this.registration)
  }

  private finish(): void {
    this.ended = true
    clearTimeout(this.deadline)
    this.memory.release()
  }

  private setCaller(client: Tenant): void {
    this.context.connection.identify(client)
    this.context.caller.tenant = client
    this.countMemory()
  }

  /** Moves the call to the active pool. Returns false if the caller has used its share. */
  private activate(): boolean {
    const { limiter } = this
    if (limiter === undefined) return true
    // An active call that is identified must not count against itself. Any other keeps its slot if it is refused.
    if (this.isHandling) this.slot?.release()
    const slot = limiter.active.take(this.context.caller.tenant)
    if (slot === undefined) return false
    this.slot?.release()
    this.slot = slot
    return true
  }

  private overLimit(): GrpcStatus {
    return overLimitStatus(this.path, this.method, this.context.countRefusal)
  }

  private overBudget(limit: 'memory' | 'unreadResponseBytes', outcome: string): GrpcStatus {
    this.countRefusal(`grpc.${limit}`)
    const message = `the caller has used its share of the server's ${this.context.limits[limit]} bytes (limits.${limit})`
    return new GrpcStatus(Status.RESOURCE_EXHAUSTED, `${outcome}: ${message}`)
  }

  private arm(delay: number): void {
    this.deadline = setTimeout(() => this.end(new GrpcStatus(Status.DEADLINE_EXCEEDED, 'the deadline has passed')), delay)
    this.deadline.unref()
  }

  private async handle(method: UnaryMethod, request: Uint8Array): Promise<void> {
    this.isHandling = true
    try {
      this.answer(await method.handle(request, this))
    } catch (error) {
      this.end(error)
    }
    this.isHandling = false
    if (this.isClosed) this.slot?.release()
  }

  private answer(message: Uint8Array): void {
    if (this.ended || this.isDisconnected) return
    this.checkResponse(message.length)
    if (message.length >= MIN_COUNTED_BYTES) {
      const { tenant } = this.context.caller
      requestScheduler.charge(tenant, message.length)
      this.responseMemory = this.context.unreadResponses.add(tenant, message.length)
    }
    this.finish()
    this.sendResponse(message)
  }

  private statusOf(error: unknown): FinalStatus {
    if (error instanceof GrpcStatus) return error
    this.context.onInternalError(this.path, error)
    return { status: Status.INTERNAL, message: 'internal error', details: undefined }
  }
}

/** Counts a call over its method's concurrency limit, and returns its status. Both the code and the text are Fabric's (internal/peer/node/grpc_limiters.go). */
export function overLimitStatus(
  path: string,
  { concurrency, setting }: Method,
  countRefusal: (limit: string) => void,
): GrpcStatus {
  countRefusal(setting ?? 'grpc.concurrency')
  const service = path.slice(0, path.lastIndexOf('/'))
  return new GrpcStatus(Status.UNKNOWN, `too many requests for ${service}, exceeding concurrency limit (${concurrency})`)
}

const OK = Object.freeze({ status: Status.OK, message: '', details: undefined })

function canceledError(): GrpcStatus {
  return new GrpcStatus(Status.CANCELLED, 'the client disconnected')
}
