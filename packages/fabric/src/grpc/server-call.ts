import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import type { FairPool, Lease, Tenant } from '@heddle/api/utilities'
import { Cancellation, requestScheduler } from '@heddle/sdk/host'
import { type Caller, type CallerPools, type CallLimiter, isIdentified } from './call-limiter.ts'
import { timeoutOf } from './deadline.ts'
import { FrameReader, frame, prefixFor } from './frame-reader.ts'
import { HALF_CLOSE_LINGER_MS, MIN_COUNTED_BYTES, type ServerLimits, STREAM_WINDOW_BYTES } from './limits.ts'
import { ALLOW_CONFLICTS, type Method, type StreamCall, type StreamReceiver, type UnaryMethod } from './method.ts'
import { EXACT_ERROR, encodeMessage, GrpcStatus, Status } from './status.ts'

/** What a call needs from its server and connection. */
export interface CallContext {
  readonly limits: ServerLimits
  readonly caller: Caller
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

const CONTENT_TYPE = 'application/grpc'
const { NGHTTP2_NO_ERROR, NGHTTP2_CANCEL } = constants

/** One call on one HTTP/2 stream. It handles framing and the deadline, and sends exactly one final status. */
export class ServerCall implements StreamCall {
  readonly cancellation = new Cancellation()
  readonly allowsConflicts: boolean
  private readonly stream: ServerHttp2Stream
  private readonly path: string
  readonly wantsExactError: boolean
  private readonly context: CallContext
  private reader: FrameReader
  readonly method: Method
  /** Undefined for a method without its own concurrency limit. */
  private readonly limiter: CallLimiter | undefined
  private readonly closed: () => void
  private deadline: NodeJS.Timeout | undefined
  /** The client's deadline, on the `performance.now` clock. */
  private expires: number | undefined
  private receiver: StreamReceiver | undefined
  private requested = false
  private halfClosed = false
  private responded = false
  private ended = false
  private slot: Lease<unknown> | undefined
  private memory: Lease<unknown> | undefined
  private responseMemory: Lease | undefined
  /** The size of the incomplete message, or of a unary call's request. */
  private bufferedBytes = 0
  /** The size of the stream's messages that wait for their turn or are retained. */
  private waitingBytes = 0
  /** The size of the messages sent since the stream last waited for its turn. */
  private sentBytes = 0
  /** Whether a unary handler is queued or running. It keeps its slot and memory even if the client gives up, because the work goes on. */
  private isHandling = false
  private isClosed = false
  private waiting: (() => void)[] = []

  /** @param closed called once, when the call has released all its resources */
  constructor(
    stream: ServerHttp2Stream,
    headers: IncomingHttpHeaders,
    method: Method,
    limiter: CallLimiter | undefined,
    context: CallContext,
    closed: () => void,
  ) {
    this.stream = stream
    this.path = headers[':path'] ?? ''
    this.wantsExactError = EXACT_ERROR in headers
    this.allowsConflicts = ALLOW_CONFLICTS in headers
    this.method = method
    this.limiter = limiter
    this.context = context
    this.closed = closed
    this.reader = new FrameReader(context.limits.messageBytes, (bytes) => this.holdMemory(bytes, this.waitingBytes))
    stream.on('data', (chunk: Buffer) => this.received(chunk))
    stream.on('end', () => this.halfClose())
    // The 'close' event that follows handles the failure. Without a listener, the error would crash the process.
    stream.on('error', () => {})
    stream.on('close', () => this.close())
    if (method.kind === 'stream') stream.on('drain', () => this.wake())
    this.slot = limiter?.receiving.hold(context.caller, 1, () => this.end(this.overLimit()))
    if (this.ended) return
    const timeout = timeoutOf(headers['grpc-timeout'] as string | undefined)
    if (Number.isNaN(timeout)) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'malformed grpc-timeout header'))
    else this.start(timeout)
  }

  get signal(): AbortSignal {
    if (this.ended || this.stream.closed) this.cancellation.cancel(canceledError())
    return this.cancellation.signal
  }

  get timeLeft(): number {
    return (this.expires ?? Number.POSITIVE_INFINITY) - performance.now()
  }

  /**
   * Whether the client is unreachable. An HTTP/2 stream is closed some time before it is destroyed, and responding in
   * between throws.
   */
  private get isDisconnected(): boolean {
    return this.stream.closed || this.stream.destroyed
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

  send(message: Uint8Array): boolean {
    if (this.ended || this.isDisconnected) return true
    this.respond()
    this.sentBytes += message.length
    return this.stream.write(this.lastChunkOf(message))
  }

  async drained(): Promise<void> {
    if (this.ended || this.isDisconnected) return
    if (this.stream.writableNeedDrain) await new Promise<void>((resolve) => this.waiting.push(resolve))
    const bytes = this.sentBytes
    this.sentBytes = 0
    await new Promise<void>((resolve) => requestScheduler.run(this.context.caller.tenant, bytes, resolve))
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

  pause(): void {
    this.stream.pause()
    this.holdMemory(this.bufferedBytes, this.waitingBytes)
  }

  resume(): void {
    this.stream.resume()
    this.holdMemory(this.bufferedBytes, this.waitingBytes)
  }

  end(error?: unknown): void {
    if (this.ended) return
    this.ended = true
    clearTimeout(this.deadline)
    if (!this.isDisconnected) this.finish(error === undefined ? OK : this.statusOf(error))
    if (error !== undefined) this.cancellation.cancel(error)
    this.wake()
  }

  private finish({ status, message, details, exactError }: FinalStatus): void {
    const trailers: Record<string, string> = { 'grpc-status': String(status) }
    if (message !== '') trailers['grpc-message'] = encodeMessage(message)
    if (details !== undefined) trailers['grpc-status-details-bin'] = Buffer.from(details).toString('base64')
    if (exactError !== undefined && this.wantsExactError) trailers[EXACT_ERROR] = Buffer.from(exactError).toString('base64')
    if (this.responded) {
      this.stream.on('wantTrailers', () => this.sendTrailers(trailers))
      this.stream.end()
    } else {
      this.stream.respond({ ':status': 200, 'content-type': CONTENT_TYPE, ...trailers }, { endStream: true })
      this.release()
    }
  }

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

  private setCaller(client: Tenant): void {
    if (!isIdentified(this.context.caller)) this.context.onIdentified(client)
    this.context.caller.tenant = client
  }

  countRefusal(limit: string): void {
    this.context.countRefusal(limit)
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

  /** Sets the bytes that the call holds. The server ends a call whose memory it takes back. */
  private holdMemory(bufferedBytes: number, waitingBytes: number): void {
    this.bufferedBytes = bufferedBytes
    this.waitingBytes = waitingBytes
    this.memory?.release()
    // The client of a paused stream can still fill its window.
    const bytes = bufferedBytes + waitingBytes + (this.stream.isPaused() ? STREAM_WINDOW_BYTES : 0)
    if (bytes < MIN_COUNTED_BYTES || this.ended) return
    this.memory = this.context.memory.hold(this.context.caller, bytes, () => {
      this.reader = new FrameReader(0)
      this.end(this.overBudget('memory', 'requests'))
    })
  }

  /** Returns the bytes that complete a framed message. A large message is not copied, since many streams may share it. */
  private lastChunkOf(message: Uint8Array): Uint8Array {
    if (message.length < STREAM_WINDOW_BYTES) return frame(message)
    this.stream.write(prefixFor(message))
    return message
  }

  private start(timeout: number | undefined): void {
    const { method, context } = this
    if (timeout !== undefined) this.expires = performance.now() + timeout
    if (method.kind === 'unary') {
      // A slowly sent request holds its memory for a bounded time, regardless of the client's deadline.
      this.arm(Math.min(timeout ?? Number.POSITIVE_INFINITY, context.limits.request))
      return
    }
    if (timeout !== undefined) this.arm(timeout)
    try {
      this.receiver = method.open(this)
    } catch (error) {
      this.end(error)
    }
  }

  private arm(delay: number): void {
    clearTimeout(this.deadline)
    this.deadline = setTimeout(() => this.end(new GrpcStatus(Status.DEADLINE_EXCEEDED, 'the deadline has passed')), delay)
    this.deadline.unref()
  }

  private received(chunk: Buffer): void {
    if (this.ended) return
    try {
      this.reader.push(chunk, (message) => this.onMessage(message))
    } catch (error) {
      this.end(error)
    }
  }

  private onMessage(message: Buffer): void {
    if (this.ended) return
    const { method } = this
    if (method.kind === 'stream') {
      this.holdMemory(0, this.waitingBytes)
      this.receiver?.message(message)
      return
    }
    if (this.requested) throw new GrpcStatus(Status.INVALID_ARGUMENT, 'a unary call takes only one message')
    this.requested = true
    this.onRequestReceived()
    if (!this.activate()) {
      // A client that retries at once would otherwise get the event loop without waiting for its turn.
      this.inTurn(0, () => this.end(this.overLimit()))
      return
    }
    this.holdMemory(message.length, 0)
    this.isHandling = true
    requestScheduler.run(this.context.caller.tenant, message.length, () => void this.handle(method, message))
  }

  private async handle(method: UnaryMethod, request: Buffer): Promise<void> {
    try {
      if (!this.ended) this.answer(await method.handle(request, this))
    } catch (error) {
      this.end(error)
    }
    this.isHandling = false
    if (this.isClosed) this.releaseRequest()
  }

  /** Replaces the request timeout with the client's deadline, if there is one. */
  private onRequestReceived(): void {
    clearTimeout(this.deadline)
    if (this.expires !== undefined) this.arm(Math.max(0, this.expires - performance.now()))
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
    this.respond()
    this.stream.on('wantTrailers', () => this.sendTrailers(OK_TRAILERS))
    this.stream.end(this.lastChunkOf(message))
  }

  private respond(): void {
    if (this.responded) return
    this.responded = true
    this.stream.respond({ ':status': 200, 'content-type': CONTENT_TYPE }, RESPONSE_OPTIONS)
  }

  private sendTrailers(trailers: Record<string, string>): void {
    if (this.isDisconnected) return
    this.stream.sendTrailers(trailers)
    this.release()
  }

  private release(): void {
    if (!this.halfClosed && !this.stream.closed) this.deadline = resetAfterLinger(this.stream)
  }

  private halfClose(): void {
    this.halfClosed = true
    if (this.ended) return
    if (this.reader.hasPartialMessage) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'the last message is truncated'))
    else if (this.method.kind === 'stream') this.receiver?.halfClosed()
    else if (!this.requested) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'a unary call needs a message'))
  }

  private releaseRequest(): void {
    this.slot?.release()
    this.memory?.release()
  }

  private close(): void {
    clearTimeout(this.deadline)
    this.responseMemory?.release()
    this.isClosed = true
    if (!this.isHandling) this.releaseRequest()
    const broken = !this.ended
    this.ended = true
    if (broken || this.stream.rstCode === NGHTTP2_CANCEL) this.cancellation.cancel(canceledError())
    this.wake()
    this.closed()
  }

  private wake(): void {
    const waiting = this.waiting
    if (waiting.length === 0) return
    this.waiting = []
    for (const resolve of waiting) resolve()
  }

  private statusOf(error: unknown): FinalStatus {
    if (error instanceof GrpcStatus) return error
    this.context.onInternalError(this.path, error)
    return { status: Status.INTERNAL, message: 'internal error', details: undefined }
  }
}

/**
 * Resets the stream after a short delay, for a client that does not half-close on receiving the status. An immediate
 * reset would overtake the trailers. The caller must clear the timer when the stream closes.
 */
export function resetAfterLinger(stream: ServerHttp2Stream): NodeJS.Timeout {
  return setTimeout(() => stream.close(NGHTTP2_NO_ERROR), HALF_CLOSE_LINGER_MS).unref()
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

type FinalStatus = Pick<GrpcStatus, 'status' | 'message' | 'details' | 'exactError'>

/** gRPC has no use for a date. */
const RESPONSE_OPTIONS = { waitForTrailers: true, sendDate: false }
const OK = Object.freeze({ status: Status.OK, message: '', details: undefined })
const OK_TRAILERS: Record<string, string> = { 'grpc-status': '0' }

function canceledError(): GrpcStatus {
  return new GrpcStatus(Status.CANCELLED, 'the client disconnected')
}
