import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import { ALLOW_CONFLICTS, EXACT_ERROR, MAX_BATCH_BYTES, STREAM_WINDOW_BYTES, Status } from '@heddle/client/protocol'
import { timeoutOf } from './deadline.ts'
import { FrameReader, frame, prefixFor } from './frame-reader.ts'
import { HALF_CLOSE_LINGER_MS } from './limits.ts'
import type { Method, StreamReceiver } from './method.ts'
import { type CallContext, type FinalStatus, ServerCall } from './server-call.ts'
import { ServerSession, type SessionStream } from './server-session.ts'
import { encodeMessage, GrpcStatus } from './status.ts'

const CONTENT_TYPE = 'application/grpc'
const { NGHTTP2_NO_ERROR, NGHTTP2_CANCEL } = constants
/** gRPC has no use for a date. */
const RESPONSE_OPTIONS = { waitForTrailers: true, sendDate: false }
const OK_TRAILERS: Record<string, string> = { 'grpc-status': '0' }

/**
 * A stream refers to its call by this property until it closes. Node keeps streams in a Map, whose discarded tables carry every one of them
 * into the old generation (see `InFlightMap`). With closures as listeners, a stream would take its call and its request along.
 */
const CALL = Symbol('call')
type CallStream = ServerHttp2Stream & { [CALL]?: Http2Call | undefined }

/** A call on an HTTP/2 stream of its own, as gRPC defines it. */
export class Http2Call extends ServerCall implements SessionStream {
  readonly traceparent: string | undefined
  private readonly stream: CallStream
  /** Undefined once the call takes no more messages, so that an incomplete one is freed. */
  private reader: FrameReader | undefined
  private receiver: StreamReceiver | undefined
  private incompleteBytes = 0
  private linger: NodeJS.Timeout | undefined
  private halfClosed = false
  private responded = false
  /** The size of the messages sent since the stream last waited for its turn. */
  private sentBytes = 0
  private waiting: Set<() => void> | undefined
  private trailers = OK_TRAILERS

  private static readonly listeners = Object.entries({
    data(this: CallStream, chunk: Buffer) {
      this[CALL]?.received(chunk)
    },
    end(this: CallStream) {
      this[CALL]?.halfClose()
    },
    wantTrailers(this: CallStream) {
      this[CALL]?.sendTrailers()
    },
    // The 'close' event that follows handles the failure. Without a listener, the error would crash the process.
    error() {},
    close(this: CallStream) {
      this[CALL]?.closed()
    },
  })

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, method: Method, context: CallContext) {
    const path = headers[':path'] ?? ''
    super({ path, allowsConflicts: ALLOW_CONFLICTS in headers, wantsExactError: EXACT_ERROR in headers }, method, context)
    this.stream = stream
    this.traceparent = headers.traceparent?.toString()
    const messageBytes = method.kind === 'session' ? MAX_BATCH_BYTES : context.limits.messageBytes
    this.reader = new FrameReader(messageBytes, (bytes) => {
      this.incompleteBytes = bytes
      this.countMemory()
    })
    this.stream[CALL] = this
    for (const [event, listener] of Http2Call.listeners) stream.on(event, listener)
    if (method.kind !== 'unary') stream.on('drain', () => this.wake())
    try {
      this.begin(timeoutOf(headers['grpc-timeout'] as string | undefined))
      this.countMemory()
      if (this.ended || method.kind === 'unary') return
      this.receiver = method.kind === 'session' ? new ServerSession(this, method.methods, context) : method.open(this)
    } catch (error) {
      this.end(error)
    }
  }

  /** An HTTP/2 stream is closed some time before it is destroyed, and responding in between throws. */
  protected get isDisconnected(): boolean {
    return this.stream.closed || this.stream.destroyed
  }

  override get unreadBytes(): number {
    return this.stream.readableLength
  }

  /** The client of a paused stream can still fill its window. A larger backlog is a block, which has a budget of its own. */
  protected override get bufferedBytes(): number {
    const windowBytes = this.stream.isPaused() ? STREAM_WINDOW_BYTES : 0
    return this.incompleteBytes + windowBytes + Math.min(this.unsentBytes, STREAM_WINDOW_BYTES)
  }

  protected override get unsentBytes(): number {
    return this.stream.writableLength
  }

  send(message: Uint8Array): boolean {
    if (this.ended || this.isDisconnected) return true
    this.respond()
    this.sentBytes += message.length
    const hasRoom = this.stream.write(this.lastChunkOf(message))
    this.countMemory()
    return hasRoom
  }

  async flushed(): Promise<void> {
    if (this.ended || this.isDisconnected || !this.stream.writableNeedDrain) return
    await new Promise<void>((resolve) => this.wakeLater(resolve))
    this.countMemory()
  }

  async drained(): Promise<void> {
    await this.flushed()
    if (this.ended || this.isDisconnected) return
    const bytes = this.sentBytes
    this.sentBytes = 0
    const { promise, resolve } = Promise.withResolvers<void>()
    // The turn never comes if the call ends first.
    this.wakeLater(resolve)
    this.inTurn(0, resolve, bytes)
    await promise
    this.waiting?.delete(resolve)
  }

  pause(): void {
    this.stream.pause()
    this.countMemory()
  }

  resume(): void {
    this.stream.resume()
    this.countMemory()
  }

  override end(error?: unknown): void {
    super.end(error)
    // The call no longer counts against any limit, so it must not keep what it has received.
    this.reader = undefined
    this.receiver = undefined
    this.stream.resume()
    this.wake()
  }

  reset(): void {
    this.stream.close(NGHTTP2_CANCEL)
    this.stream.destroy()
  }

  override onServerStopping(): void {
    this.receiver?.serverStopping?.()
  }

  protected sendResponse(message: Uint8Array): void {
    this.respond()
    this.stream.end(this.lastChunkOf(message))
  }

  protected sendStatus({ status, message, details, exactError }: FinalStatus): void {
    const trailers: Record<string, string> = { 'grpc-status': String(status) }
    if (message !== '') trailers['grpc-message'] = encodeMessage(message)
    if (details !== undefined) trailers['grpc-status-details-bin'] = Buffer.from(details).toString('base64')
    if (exactError !== undefined && this.wantsExactError) trailers[EXACT_ERROR] = Buffer.from(exactError).toString('base64')
    if (this.responded) {
      this.trailers = trailers
      this.stream.end()
      // The status waits behind the messages. A client that never reads them could keep an evicted stream and its buffer.
      if (status !== Status.OK) this.linger = setTimeout(() => this.reset(), this.context.limits.request).unref()
    } else {
      this.stream.respond({ ':status': 200, 'content-type': CONTENT_TYPE, ...trailers }, { endStream: true })
      this.release()
    }
  }

  /** Returns the bytes that complete a framed message. A large message is not copied, since many streams may share it. */
  private lastChunkOf(message: Uint8Array): Uint8Array {
    if (message.length < STREAM_WINDOW_BYTES) return frame(message)
    this.stream.write(prefixFor(message))
    return message
  }

  private received(chunk: Buffer): void {
    if (this.reader === undefined) return
    this.context.connection.received(chunk.length)
    try {
      this.reader?.push(chunk, (message) => this.onMessage(message))
    } catch (error) {
      this.end(error)
    }
  }

  private onMessage(message: Buffer): void {
    this.incompleteBytes = 0
    this.countMemory()
    if (this.ended) return
    const { method } = this
    if (method.kind !== 'unary') {
      this.receiver?.message(message)
      return
    }
    if (this.reader === undefined) throw new GrpcStatus(Status.INVALID_ARGUMENT, 'a unary call takes only one message')
    this.reader = undefined
    this.onRequest(method, message)
  }

  private respond(): void {
    if (this.responded) return
    this.responded = true
    this.stream.respond({ ':status': 200, 'content-type': CONTENT_TYPE }, RESPONSE_OPTIONS)
  }

  private sendTrailers(): void {
    if (this.isDisconnected) return
    this.stream.sendTrailers(this.trailers)
    this.release()
  }

  private release(): void {
    clearTimeout(this.linger)
    if (!this.halfClosed && !this.stream.closed) this.linger = resetAfterLinger(this.stream)
  }

  private halfClose(): void {
    this.halfClosed = true
    if (this.ended) return
    if (this.reader?.hasPartialMessage) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'the last message is truncated'))
    else if (this.method.kind !== 'unary') this.receiver?.halfClosed()
    else if (this.reader !== undefined) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'a unary call needs a message'))
  }

  private closed(): void {
    this.stream[CALL] = undefined
    this.reader = undefined
    clearTimeout(this.linger)
    this.close(this.stream.rstCode === NGHTTP2_CANCEL)
    this.wake()
  }

  private wakeLater(resolve: () => void): void {
    this.waiting ??= new Set()
    this.waiting.add(resolve)
  }

  private wake(): void {
    if (this.waiting === undefined) return
    for (const resolve of this.waiting) resolve()
    this.waiting = undefined
  }
}

/**
 * Resets the stream after a short delay, for a client that does not half-close on receiving the status. An immediate
 * reset would overtake the trailers. The caller must clear the timer when the stream closes.
 */
export function resetAfterLinger(stream: ServerHttp2Stream): NodeJS.Timeout {
  return setTimeout(() => stream.close(NGHTTP2_NO_ERROR), HALF_CLOSE_LINGER_MS).unref()
}
