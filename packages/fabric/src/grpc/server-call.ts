import type { FairPool, InFlightHandle, InFlightSet, Lease, Tenant } from '@heddle/api/utilities'
import { Cancellation, requestScheduler } from '@heddle/sdk/host'
import { type Caller, type CallerPools, type CallLimiter, isIdentified } from './call-limiter.ts'
import { MIN_COUNTED_BYTES, type ServerLimits } from './limits.ts'
import type { Call, Method, UnaryMethod } from './method.ts'
import { GrpcStatus, Status } from './status.ts'

/** What a call needs from its server and connection. */
export interface CallContext {
  readonly limits: ServerLimits
  readonly caller: Caller
  /** The open calls of the whole server. */
  readonly calls: InFlightSet<ServerCall>
  /** Returns undefined for a method without its own concurrency limit. */
  readonly limiterOf: (method: Method) => CallLimiter | undefined
  /** Called when the first request on the connection has been authenticated. */
  readonly onIdentified: (client: Tenant) => void
  readonly memory: CallerPools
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
  /** The size of the incomplete message, or of a unary call's request. */
  protected bufferedBytes = 0
  /** The size of the messages that wait for their turn or are retained. */
  protected waitingBytes = 0
  private readonly path: string
  private readonly limiter: CallLimiter | undefined
  private readonly registration: InFlightHandle<ServerCall>
  private deadline: NodeJS.Timeout | undefined
  /** The client's deadline, on the `performance.now` clock. */
  private expires: number | undefined
  private slot: Lease<unknown> | undefined
  private memory: Lease<unknown> | undefined
  private responseMemory: Lease | undefined
  /** Whether a unary handler is queued or running. It keeps its slot and memory even if the client gives up, because the work goes on. */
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

  retain(bytes: number): () => void {
    this.holdMemory(this.bufferedBytes, this.waitingBytes + bytes)
    return () => this.holdMemory(this.bufferedBytes, this.waitingBytes - bytes)
  }

  inTurn(bytes: number, start: () => void): void {
    const release = this.retain(bytes)
    requestScheduler.run(this.context.caller.tenant, bytes, () => {
      release()
      if (!this.ended) start()
    })
  }

  end(error?: unknown): void {
    if (this.ended) return
    this.ended = true
    clearTimeout(this.deadline)
    if (!this.isDisconnected) this.sendStatus(error === undefined ? OK : this.statusOf(error))
    if (error !== undefined) this.cancellation.cancel(error)
  }

  /** Called when the server begins to stop. The call may go on for the grace period. */
  onServerStopping(): void {}

  identify(client: Tenant): void {
    this.setCaller(client)
    if (this.isHandling && !this.activate()) throw this.overLimit()
  }

  markWaiting(client: Tenant): void {
    this.setCaller(client)
    if (this.ended) return
    this.slot?.release()
    this.slot = this.limiter?.waiting.hold(client, 1, () => this.end(this.overLimit()))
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
    if (!this.activate()) {
      // A client that retries at once would otherwise get the event loop without waiting for its turn.
      this.inTurn(0, () => this.end(this.overLimit()))
      return
    }
    this.holdMemory(request.length, 0)
    this.isHandling = true
    requestScheduler.run(this.context.caller.tenant, request.length, () => void this.handle(method, request))
  }

  /** The bytes that the client can still make the server buffer although the call does not read. */
  protected get windowBytes(): number {
    return 0
  }

  /** Sets the bytes that the call holds. The server ends a call whose memory it takes back. */
  protected holdMemory(bufferedBytes: number, waitingBytes: number): void {
    this.bufferedBytes = bufferedBytes
    this.waitingBytes = waitingBytes
    this.memory?.release()
    const bytes = bufferedBytes + waitingBytes + this.windowBytes
    if (bytes < MIN_COUNTED_BYTES || this.ended) return
    this.memory = this.context.memory.hold(this.context.caller, bytes, () => this.end(this.overBudget('memory', 'requests')))
  }

  /** Releases what the call holds, once nothing more of it will be sent or received. */
  protected close(isCanceled: boolean): void {
    clearTimeout(this.deadline)
    this.responseMemory?.release()
    this.isClosed = true
    if (!this.isHandling) this.releaseRequest()
    const isBroken = !this.ended
    this.ended = true
    if (isBroken || isCanceled) this.cancellation.cancel(canceledError())
    this.context.calls.delete(this.registration)
  }

  private setCaller(client: Tenant): void {
    if (!isIdentified(this.context.caller)) this.context.onIdentified(client)
    this.context.caller.tenant = client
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

  private overBudget(limit: 'memory' | 'unreadResponseBytes', what: string): GrpcStatus {
    this.countRefusal(`grpc.${limit}`)
    const message = `the caller has used its share of the server's ${this.context.limits[limit]} bytes for ${what} (limits.${limit})`
    return new GrpcStatus(Status.RESOURCE_EXHAUSTED, `SERVICE_OVERLOADED: ${message}`)
  }

  private arm(delay: number): void {
    this.deadline = setTimeout(() => this.end(new GrpcStatus(Status.DEADLINE_EXCEEDED, 'the deadline has passed')), delay)
    this.deadline.unref()
  }

  private async handle(method: UnaryMethod, request: Uint8Array): Promise<void> {
    try {
      if (!this.ended) this.answer(await method.handle(request, this))
    } catch (error) {
      this.end(error)
    }
    this.isHandling = false
    if (this.isClosed) this.releaseRequest()
  }

  private answer(message: Uint8Array): void {
    if (this.ended || this.isDisconnected) return
    if (message.length >= MIN_COUNTED_BYTES) {
      const { tenant } = this.context.caller
      requestScheduler.charge(tenant, message.length)
      this.responseMemory = this.context.unreadResponses.take(tenant, message.length)
      if (this.responseMemory === undefined) throw this.overBudget('unreadResponseBytes', 'unread responses')
    }
    this.ended = true
    clearTimeout(this.deadline)
    this.sendResponse(message)
  }

  private releaseRequest(): void {
    this.slot?.release()
    this.memory?.release()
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
