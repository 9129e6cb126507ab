import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants, type IncomingHttpHeaders } from 'node:http2'
import { isIP, type Socket } from 'node:net'
import { FrameReader, frame } from './frame-reader.ts'
import { CONNECTION_WINDOW_BYTES, MAX_HEADER_BYTES, SESSION_MEMORY_MB, STREAM_WINDOW_BYTES } from './limits.ts'
import { GrpcStatus, Status } from './status.ts'

/** The address and TLS settings of a server. Keys and certificates are in PEM. */
export interface ClientTarget {
  /** host:port */
  readonly address: string
  /** A TLS connection to the address that is already open. It is used instead of `tls`. */
  readonly socket?: Socket
  /** If absent, the connection uses plain text. */
  readonly tls?: {
    readonly rootCertificate: string
    readonly client?: { readonly key: string; readonly certificate: string }
    /** The name that the server's certificate must contain. Default: the host. */
    readonly serverName?: string
  }
}

export interface ClientStreamDeps {
  readonly target: ClientTarget
  /** `/package.Service/Method` */
  readonly path: string
  readonly messageBytes: number
  /** The idle time before a keepalive ping is sent, and the time allowed for its response, in milliseconds. */
  readonly keepalive: number
  readonly keepaliveTimeout: number
  message(message: Buffer): void
  /** Called once when the stream ends. The status is OK if the server ended it normally. */
  closed(status: GrpcStatus): void
}

/**
 * One bidirectional gRPC call on a dedicated HTTP/2 connection, for a peer that talks to a chaincode server and for the CLI. It reuses
 * the framing of the gRPC server instead of a library.
 */
export class GrpcClientStream {
  private readonly deps: ClientStreamDeps
  private readonly session: ClientHttp2Session
  private readonly stream: ClientHttp2Stream
  private readonly timer: NodeJS.Timeout
  private alive = true
  private ended = false
  private waiting: (() => void)[] = []

  /** Starts connecting. Failures are reported through `closed`. */
  constructor(deps: ClientStreamDeps) {
    this.deps = deps
    this.session = open(deps.target)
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
    this.stream = this.session.request({
      ':method': 'POST',
      ':path': deps.path,
      'content-type': 'application/grpc',
      te: 'trailers',
    })
    const reader = new FrameReader(deps.messageBytes)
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
    this.timer = setInterval(() => this.keepaliveTick(), deps.keepalive)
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
      this.deps.keepaliveTimeout,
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
    this.session.destroy()
    this.deps.closed(status)
  }

  private wake(): void {
    for (const resolve of this.waiting.splice(0)) resolve()
  }
}

function open({ address, socket, tls }: ClientTarget): ClientHttp2Session {
  const settings = {
    settings: { initialWindowSize: STREAM_WINDOW_BYTES, maxHeaderListSize: MAX_HEADER_BYTES, enablePush: false },
    maxSessionMemory: SESSION_MEMORY_MB,
  }
  if (socket !== undefined) return connect(`https://${address}`, { ...settings, createConnection: () => socket })
  if (tls === undefined) return connect(`http://${address}`, settings)
  const host = address.slice(0, address.lastIndexOf(':')).replace(/^\[|\]$/g, '')
  const name = tls.serverName ?? host
  return connect(`https://${address}`, {
    ...settings,
    ca: [tls.rootCertificate],
    minVersion: 'TLSv1.2',
    ...(isIP(name) === 0 ? { servername: name } : {}),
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
