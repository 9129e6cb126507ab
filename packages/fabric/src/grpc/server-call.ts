import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import { setImmediate as nextImmediate } from 'node:timers/promises'
import type { CallLimiter, LimitedCall, Waiter } from './call-limiter.ts'
import { timeoutOf } from './deadline.ts'
import { FrameReader, frame } from './frame-reader.ts'
import { HALF_CLOSE_LINGER_MS, type ServerLimits } from './limits.ts'
import type { MemoryHolder, MessageMemory } from './message-memory.ts'
import type { Method, StreamCall, StreamReceiver, UnaryMethod } from './method.ts'
import { encodeMessage, GrpcStatus, Status } from './status.ts'

/** What a call needs from its server and connection. */
export interface CallContext {
  readonly limits: ServerLimits
  readonly memory: MessageMemory
  /** Undefined for a method without its own concurrency limit. */
  readonly limiter: CallLimiter<LimitedCall> | undefined
  readonly clientCertificate: () => Uint8Array | undefined
  readonly remoteAddress: string
  /**
   * Called with any error that is not a GrpcStatus. Such an error is a server bug, and its details are hidden from the
   * client.
   */
  readonly onInternalError: (path: string, error: unknown) => void
}

const CONTENT_TYPE = 'application/grpc'
const { NGHTTP2_NO_ERROR, NGHTTP2_CANCEL } = constants

let readsDone: Promise<void> | undefined

/**
 * Resolves when the event loop has read all sockets. The requests that arrived together then proceed together, and share
 * their messages to orderers, chaincode threads and signature workers.
 */
function afterReads(): Promise<void> {
  readsDone ??= nextImmediate().then(() => {
    readsDone = undefined
  })
  return readsDone
}

/** One call on one HTTP/2 stream. It handles framing and the deadline, and sends exactly one final status. */
export class ServerCall implements StreamCall, MemoryHolder, LimitedCall {
  readonly remoteAddress: string
  releaseSlot: (() => void) | undefined
  private readonly stream: ServerHttp2Stream
  private readonly path: string
  private readonly context: CallContext
  private reader: FrameReader
  private readonly method: Method
  private readonly closed: () => void
  private controller: AbortController | undefined
  private deadline: NodeJS.Timeout | undefined
  /** The client's deadline, on the `performance.now` clock. */
  private expires: number | undefined
  private receiver: StreamReceiver | undefined
  private requested = false
  private halfClosed = false
  private responded = false
  private ended = false
  private holds = false
  /** Whether a unary handler is running. It keeps its slot even if the client gives up, because the work goes on. */
  private isHandling = false
  private isClosed = false
  private waiting: (() => void)[] = []

  /** @param closed called once, when the call has released all its resources */
  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, method: Method, context: CallContext, closed: () => void) {
    this.stream = stream
    this.path = headers[':path'] ?? ''
    this.method = method
    this.context = context
    this.closed = closed
    this.remoteAddress = context.remoteAddress
    this.reader = new FrameReader(context.limits.messageBytes, (bytes) => {
      this.holds = true
      context.memory.hold(this, bytes)
    })
    stream.on('data', (chunk: Buffer) => this.received(chunk))
    stream.on('end', () => this.halfClose())
    // The 'close' event that follows handles the failure. Without a listener, the error would crash the process.
    stream.on('error', () => {})
    stream.on('close', () => this.close())
    stream.on('drain', () => this.wake())
    context.limiter?.wait(this)
    if (this.ended) return
    const timeout = timeoutOf(headers['grpc-timeout'] as string | undefined)
    if (Number.isNaN(timeout)) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'malformed grpc-timeout header'))
    else this.start(timeout)
  }

  get signal(): AbortSignal {
    // Created lazily, because most unary calls never use it.
    this.controller ??= new AbortController()
    if ((this.ended || this.stream.closed) && !this.controller.signal.aborted) this.controller.abort(canceledError())
    return this.controller.signal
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

  send(message: Uint8Array): boolean {
    if (this.ended || this.isDisconnected) return true
    this.respond()
    return this.stream.write(frame(message))
  }

  drained(): Promise<void> {
    if (this.ended || this.isDisconnected || !this.stream.writableNeedDrain) return Promise.resolve()
    return new Promise((resolve) => this.waiting.push(resolve))
  }

  pause(): void {
    this.stream.pause()
  }

  resume(): void {
    this.stream.resume()
  }

  end(error?: unknown): void {
    if (this.ended) return
    this.ended = true
    clearTimeout(this.deadline)
    if (!this.isDisconnected) this.finish(error === undefined ? OK : this.statusOf(error))
    if (error !== undefined) this.controller?.abort(error)
    this.wake()
  }

  private finish({ status, message, details }: FinalStatus): void {
    const trailers: Record<string, string> = { 'grpc-status': String(status) }
    if (message !== '') trailers['grpc-message'] = encodeMessage(message)
    if (details !== undefined) trailers['grpc-status-details-bin'] = Buffer.from(details).toString('base64')
    if (this.responded) {
      this.stream.on('wantTrailers', () => this.sendTrailers(trailers))
      this.stream.end()
    } else {
      this.stream.respond({ ':status': 200, 'content-type': CONTENT_TYPE, ...trailers }, { endStream: true })
      this.release()
    }
  }

  onMemoryEvicted(): void {
    this.reader = new FrameReader(0)
    this.end(new GrpcStatus(Status.RESOURCE_EXHAUSTED, 'the server has no memory left for a message of this size'))
  }

  markWaiting(client: Waiter): void {
    if (!this.ended) this.context.limiter?.wait(this, client)
  }

  onEvicted(): void {
    this.end(overLimitStatus(this.path, this.context.limiter!.limit))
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
      this.releaseMemory()
      this.receiver?.message(message)
      return
    }
    if (this.requested) throw new GrpcStatus(Status.INVALID_ARGUMENT, 'a unary call takes only one message')
    this.requested = true
    this.onRequestReceived()
    if (this.context.limiter?.activate(this) === false) {
      this.onEvicted()
      return
    }
    void this.handle(method, message)
  }

  private async handle(method: UnaryMethod, request: Buffer): Promise<void> {
    await afterReads()
    if (this.ended) return
    this.isHandling = true
    try {
      this.answer(await method.handle(request, this))
    } catch (error) {
      this.end(error)
    }
    this.isHandling = false
    if (this.isClosed) this.context.limiter?.release(this)
  }

  /** Replaces the request timeout with the client's deadline, if there is one. */
  private onRequestReceived(): void {
    clearTimeout(this.deadline)
    if (this.expires !== undefined) this.arm(Math.max(0, this.expires - performance.now()))
  }

  private answer(message: Uint8Array): void {
    if (this.ended || this.isDisconnected) return
    this.ended = true
    clearTimeout(this.deadline)
    this.respond()
    this.stream.on('wantTrailers', () => this.sendTrailers(OK_TRAILERS))
    this.stream.end(frame(message))
  }

  private respond(): void {
    if (this.responded) return
    this.responded = true
    this.stream.respond({ ':status': 200, 'content-type': CONTENT_TYPE }, { waitForTrailers: true })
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

  private releaseMemory(): void {
    if (!this.holds) return
    this.holds = false
    this.context.memory.hold(this, 0)
  }

  private close(): void {
    clearTimeout(this.deadline)
    this.releaseMemory()
    this.isClosed = true
    if (!this.isHandling) this.context.limiter?.release(this)
    const broken = !this.ended
    this.ended = true
    if (broken || this.stream.rstCode === NGHTTP2_CANCEL) this.controller?.abort(canceledError())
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

/** Returns the status of a call over its method's concurrency limit. Both the code and the text are Fabric's (internal/peer/node/grpc_limiters.go). */
export function overLimitStatus(path: string, limit: number): GrpcStatus {
  const service = path.slice(0, path.lastIndexOf('/'))
  return new GrpcStatus(Status.UNKNOWN, `too many requests for ${service}, exceeding concurrency limit (${limit})`)
}

type FinalStatus = Pick<GrpcStatus, 'status' | 'message' | 'details'>

const OK = Object.freeze({ status: Status.OK, message: '', details: undefined })
const OK_TRAILERS: Record<string, string> = { 'grpc-status': '0' }

function canceledError(): GrpcStatus {
  return new GrpcStatus(Status.CANCELLED, 'the client disconnected')
}
