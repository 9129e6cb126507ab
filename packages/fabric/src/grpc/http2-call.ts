import { constants, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2'
import { requestScheduler } from '@heddle/sdk/host'
import { timeoutOf } from './deadline.ts'
import { FrameReader, frame, prefixFor } from './frame-reader.ts'
import { HALF_CLOSE_LINGER_MS, MAX_BATCH_BYTES, STREAM_WINDOW_BYTES } from './limits.ts'
import { ALLOW_CONFLICTS, type Method, type StreamReceiver } from './method.ts'
import { type CallContext, type FinalStatus, ServerCall } from './server-call.ts'
import { ServerSession, type SessionStream } from './server-session.ts'
import { EXACT_ERROR, encodeMessage, GrpcStatus, Status } from './status.ts'

const CONTENT_TYPE = 'application/grpc'
const { NGHTTP2_NO_ERROR, NGHTTP2_CANCEL } = constants
/** gRPC has no use for a date. */
const RESPONSE_OPTIONS = { waitForTrailers: true, sendDate: false }
const OK_TRAILERS: Record<string, string> = { 'grpc-status': '0' }

/** A call on an HTTP/2 stream of its own, as gRPC defines it. */
export class Http2Call extends ServerCall implements SessionStream {
  private readonly stream: ServerHttp2Stream
  /** Undefined once the call has ended, so that an incomplete message is freed. */
  private reader: FrameReader | undefined
  private receiver: StreamReceiver | undefined
  private linger: NodeJS.Timeout | undefined
  private requested = false
  private halfClosed = false
  private responded = false
  /** The size of the messages sent since the stream last waited for its turn. */
  private sentBytes = 0
  private waiting: (() => void)[] = []

  constructor(stream: ServerHttp2Stream, headers: IncomingHttpHeaders, method: Method, context: CallContext) {
    const path = headers[':path'] ?? ''
    super({ path, allowsConflicts: ALLOW_CONFLICTS in headers, wantsExactError: EXACT_ERROR in headers }, method, context)
    this.stream = stream
    const messageBytes = method.kind === 'session' ? MAX_BATCH_BYTES : context.limits.messageBytes
    this.reader = new FrameReader(messageBytes, (bytes) => this.holdMemory(bytes, this.waitingBytes))
    stream.on('data', (chunk: Buffer) => this.received(chunk))
    stream.on('end', () => this.halfClose())
    // The 'close' event that follows handles the failure. Without a listener, the error would crash the process.
    stream.on('error', () => {})
    stream.on('close', () => {
      clearTimeout(this.linger)
      this.close(stream.rstCode === NGHTTP2_CANCEL)
      this.wake()
    })
    if (method.kind !== 'unary') stream.on('drain', () => this.wake())
    try {
      this.begin(timeoutOf(headers['grpc-timeout'] as string | undefined))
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

  /** The client of a paused stream can still fill its window. */
  protected override get windowBytes(): number {
    return this.stream.isPaused() ? STREAM_WINDOW_BYTES : 0
  }

  send(message: Uint8Array): boolean {
    if (this.ended || this.isDisconnected) return true
    this.respond()
    this.sentBytes += message.length
    return this.stream.write(this.lastChunkOf(message))
  }

  async flushed(): Promise<void> {
    if (this.ended || this.isDisconnected || !this.stream.writableNeedDrain) return
    await new Promise<void>((resolve) => this.waiting.push(resolve))
  }

  async drained(): Promise<void> {
    if (this.ended || this.isDisconnected) return
    await this.flushed()
    const bytes = this.sentBytes
    this.sentBytes = 0
    await new Promise<void>((resolve) => requestScheduler.run(this.context.caller.tenant, bytes, resolve))
  }

  pause(): void {
    this.stream.pause()
    this.holdMemory(this.bufferedBytes, this.waitingBytes)
  }

  resume(): void {
    this.stream.resume()
    this.holdMemory(this.bufferedBytes, this.waitingBytes)
  }

  override end(error?: unknown): void {
    super.end(error)
    // The call no longer counts against any limit, so it must not keep what it has received.
    this.reader = undefined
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
    this.stream.on('wantTrailers', () => this.sendTrailers(OK_TRAILERS))
    this.stream.end(this.lastChunkOf(message))
  }

  protected sendStatus({ status, message, details, exactError }: FinalStatus): void {
    const trailers: Record<string, string> = { 'grpc-status': String(status) }
    if (message !== '') trailers['grpc-message'] = encodeMessage(message)
    if (details !== undefined) trailers['grpc-status-details-bin'] = Buffer.from(details).toString('base64')
    if (exactError !== undefined && this.wantsExactError) trailers[EXACT_ERROR] = Buffer.from(exactError).toString('base64')
    if (this.responded) {
      this.stream.on('wantTrailers', () => this.sendTrailers(trailers))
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
    if (this.ended) return
    try {
      this.reader?.push(chunk, (message) => this.onMessage(message))
    } catch (error) {
      this.end(error)
    }
  }

  private onMessage(message: Buffer): void {
    if (this.ended) return
    const { method } = this
    if (method.kind !== 'unary') {
      this.holdMemory(0, this.waitingBytes)
      this.receiver?.message(message)
      return
    }
    if (this.requested) throw new GrpcStatus(Status.INVALID_ARGUMENT, 'a unary call takes only one message')
    this.requested = true
    this.onRequest(method, message)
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
    clearTimeout(this.linger)
    if (!this.halfClosed && !this.stream.closed) this.linger = resetAfterLinger(this.stream)
  }

  private halfClose(): void {
    this.halfClosed = true
    if (this.ended) return
    if (this.reader?.hasPartialMessage) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'the last message is truncated'))
    else if (this.method.kind !== 'unary') this.receiver?.halfClosed()
    else if (!this.requested) this.end(new GrpcStatus(Status.INVALID_ARGUMENT, 'a unary call needs a message'))
  }

  private wake(): void {
    const waiting = this.waiting
    if (waiting.length === 0) return
    this.waiting = []
    for (const resolve of waiting) resolve()
  }
}

/**
 * Resets the stream after a short delay, for a client that does not half-close on receiving the status. An immediate
 * reset would overtake the trailers. The caller must clear the timer when the stream closes.
 */
export function resetAfterLinger(stream: ServerHttp2Stream): NodeJS.Timeout {
  return setTimeout(() => stream.close(NGHTTP2_NO_ERROR), HALF_CLOSE_LINGER_MS).unref()
}
