import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants, type IncomingHttpHeaders } from 'node:http2'
import { serverNameOf } from '@heddle/api/utilities'
import { STREAM_WINDOW_BYTES, Status } from '@heddle/client/protocol'
import { FrameReader, frame } from './frame-reader.ts'
import { CONNECTION_WINDOW_BYTES, MAX_HEADER_BYTES, SESSION_MEMORY_MB } from './limits.ts'
import { GrpcStatus } from './status.ts'

/** The address and TLS settings of a server. Keys and certificates are in PEM. */
export interface ClientTarget {
  /** host:port */
  readonly address: string
  /** A connection to the address that its owner shares between calls and keeps alive. It is used instead of `tls`. */
  readonly session?: ClientHttp2Session
  /** If absent, the connection uses plain text. */
  readonly tls?: {
    readonly rootCertificate: string
    readonly client?: { readonly key: string; readonly certificate: string }
    /** The name that the server's certificate must contain. Default: the host. */
    readonly serverName?: string
  }
}

/** What a client needs to open a gRPC stream. */
export interface ClientStreamDeps {
  readonly target: ClientTarget
  /** `/package.Service/Method` */
  readonly path: string
  readonly messageBytes: number
  /** The idle time before a keepalive ping is sent, and the time allowed for its response, in milliseconds. */
  readonly keepalive?: number
  readonly keepaliveTimeout?: number
  /** Called with the size of the incomplete message. It may throw a GrpcStatus to end the call. */
  readonly onBuffered?: (bytes: number) => void
  message(message: Buffer): void
  /** Called once when the stream ends. The status is OK if the server ended it normally. */
  closed(status: GrpcStatus): void
}

/**
 * One bidirectional gRPC call, by default on a dedicated HTTP/2 connection, as a peer has to a chaincode server. It reuses
 * the framing of the gRPC server instead of a library.
 */
export class GrpcClientStream {
  private readonly deps: ClientStreamDeps
  private readonly session: ClientHttp2Session
  private readonly stream: ClientHttp2Stream
  private timer: NodeJS.Timeout | undefined
  private alive = true
  private ended = false
  private waiting: (() => void)[] = []

  /** Starts connecting. Failures are reported through `closed`. */
  constructor(deps: ClientStreamDeps) {
    this.deps = deps
    this.session = deps.target.session ?? open(deps.target)
    this.stream = this.session.request({
      ':method': 'POST',
      ':path': deps.path,
      'content-type': 'application/grpc',
      te: 'trailers',
    })
    const reader = new FrameReader(deps.messageBytes, deps.onBuffered)
    this.stream.on('response', (headers) => this.responded(headers))
    this.stream.on('trailers', (headers) => {
      // They arrive ahead of the messages that a paused stream still holds.
      if (this.stream.readableEnded) this.finish(statusOf(headers))
      else this.stream.once('end', () => this.finish(statusOf(headers)))
    })
    this.stream.on('data', (chunk: Buffer) => {
      this.alive = true
      try {
        reader.push(chunk, (message) => {
          if (!this.ended) this.deps.message(message)
        })
      } catch (error) {
        this.finish(error instanceof GrpcStatus ? error : new GrpcStatus(Status.INTERNAL, String(error)))
      }
    })
    this.stream.on('error', (error) => this.finish(unavailable(error)))
    this.stream.on('close', () => this.finish(unavailable(new Error('the stream was closed'))))
    this.stream.on('drain', () => this.wake())
    if (deps.target.session === undefined) this.watchSession()
  }

  private watchSession(): void {
    this.session.on('error', (error) => this.finish(unavailable(error)))
    this.session.on('close', () => this.finish(unavailable(new Error('the connection was closed'))))
    // A graceful GOAWAY only forbids new calls, so this one continues. Java's chaincode server sends one after five
    // seconds.
    this.session.on('goaway', (code, lastStream) => {
      if (code !== constants.NGHTTP2_NO_ERROR || lastStream < (this.stream.id ?? 0))
        this.finish(unavailable(new Error('the server is going away')))
    })
    this.session.on('connect', () => {
      if (!this.ended) this.session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
    })
    this.timer = setInterval(() => this.keepaliveTick(), this.deps.keepalive ?? DEFAULT_KEEPALIVE_MS)
    this.timer.unref()
    // An idle connection must not keep the process alive. A running transaction does so through its timeout.
    this.session.unref()
  }

  send(message: Uint8Array): boolean {
    if (this.ended) return true
    return this.stream.write(frame(message))
  }

  /** Tells the server that no more messages follow. Its responses continue. */
  finishSending(): void {
    if (!this.ended) this.stream.end()
  }

  drained(): Promise<void> {
    if (this.ended || !this.stream.writableNeedDrain) return Promise.resolve()
    return new Promise((resolve) => this.waiting.push(resolve))
  }

  pause(): void {
    this.stream.pause()
  }

  resume(): void {
    this.stream.resume()
  }

  /** Sets whether the connection keeps the process alive. */
  hold(alive: boolean): void {
    if (this.session.destroyed) return
    if (alive) this.session.ref()
    else this.session.unref()
  }

  end(): void {
    this.finish(new GrpcStatus(Status.CANCELLED, 'the peer ended the stream'))
  }

  private responded(headers: IncomingHttpHeaders): void {
    if (headers[':status'] !== undefined && Number(headers[':status']) !== 200)
      this.finish(unavailable(new Error(`the server answered with HTTP status ${headers[':status']}`)))
    else if (headers['grpc-status'] !== undefined) this.finish(statusOf(headers))
    else if (!String(headers['content-type']).startsWith('application/grpc'))
      this.finish(unavailable(new Error('the server does not speak gRPC')))
  }

  private keepaliveTick(): void {
    if (this.alive) {
      this.alive = false
      return
    }
    const timeout = setTimeout(
      () => this.finish(unavailable(new Error('the server did not answer a keepalive ping'))),
      this.deps.keepaliveTimeout ?? DEFAULT_KEEPALIVE_MS,
    )
    timeout.unref()
    const sent = this.session.ping((error) => {
      clearTimeout(timeout)
      this.alive = error === null
    })
    if (!sent) clearTimeout(timeout)
  }

  private finish(status: GrpcStatus): void {
    if (this.ended) return
    this.ended = true
    clearInterval(this.timer)
    this.wake()
    if (!this.stream.destroyed) this.stream.close(constants.NGHTTP2_CANCEL)
    if (this.deps.target.session === undefined) this.session.destroy()
    this.deps.closed(status)
  }

  private wake(): void {
    for (const resolve of this.waiting.splice(0)) resolve()
  }
}

/** Fabric's servers close the connection of a client that pings more often. */
const DEFAULT_KEEPALIVE_MS = 60_000

export const SESSION_OPTIONS = {
  settings: { initialWindowSize: STREAM_WINDOW_BYTES, maxHeaderListSize: MAX_HEADER_BYTES, enablePush: false },
  maxSessionMemory: SESSION_MEMORY_MB,
}

function open({ address, tls }: ClientTarget): ClientHttp2Session {
  if (tls === undefined) return connect(`http://${address}`, SESSION_OPTIONS)
  const host = address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '')
  const name = tls.serverName ?? host
  return connect(`https://${address}`, {
    ...SESSION_OPTIONS,
    ca: [tls.rootCertificate],
    minVersion: 'TLSv1.2',
    servername: serverNameOf(name),
    ...(tls.client === undefined ? {} : { key: tls.client.key, cert: tls.client.certificate }),
  })
}

function statusOf(headers: IncomingHttpHeaders): GrpcStatus {
  const status = Number(headers['grpc-status'] ?? Status.UNKNOWN)
  let message = String(headers['grpc-message'] ?? '')
  try {
    message = decodeURIComponent(message)
  } catch {}
  return new GrpcStatus(Number.isInteger(status) ? status : Status.UNKNOWN, message.slice(0, 2000))
}

function unavailable(error: Error): GrpcStatus {
  // If the stream never opened, the cause holds the actual reason.
  const { cause } = error
  return new GrpcStatus(Status.UNAVAILABLE, cause instanceof Error ? cause.message : error.message)
}
