import { once } from 'node:events'
import {
  createSecureServer,
  createServer,
  type Http2SecureServer,
  type Http2Server,
  type Http2Session,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import {
  anonymous,
  ConnectionLimit,
  FairPool,
  InFlightSet,
  type Logger,
  type Metrics,
  RequestBudget,
  scaledToMemory,
} from '@heddle/api/utilities'
import { STREAM_WINDOW_BYTES, Status } from '@heddle/client/protocol'
import { createScreenedServer } from '@heddle/identity-x509/tls'
import { type BridgeHost, countRefusal } from '@heddle/sdk/host'
import { ServiceError } from '../errors.ts'
import { type ServerTls, secureOptions } from '../tls/listener-tls.ts'
import { type Caller, CallLimiter, isIdentified } from './call-limiter.ts'
import { peekClientHello } from './client-hello.ts'
import { Http2Call, resetAfterLinger } from './http2-call.ts'
import {
  CONNECTION_WINDOW_BYTES,
  DEFAULT_LIMITS,
  HALF_CLOSE_LINGER_MS,
  MAX_HEADER_BYTES,
  MAX_UNREAD_STATUS_BYTES,
  RESET_BURST,
  RESETS_PER_SECOND,
  SESSION_MEMORY_MB,
  type ServerLimits,
  SHUTDOWN_LINGER_MS,
} from './limits.ts'
import type { Method, Methods } from './method.ts'
import { plainStream } from './plain-stream.ts'
import { type CallContext, overLimitStatus, type ServerCall } from './server-call.ts'
import { encodeMessage, GrpcStatus, unknownMethod } from './status.ts'

export interface GrpcServerOptions {
  readonly host: string
  /** 0 selects any free port. */
  readonly port: number
  /** If undefined, the server uses plain text, which is only suitable for local tests. */
  readonly tls?: ServerTls
  readonly methods: Methods
  readonly limits?: Partial<ServerLimits>
  readonly logger: Logger
  readonly metrics?: Metrics
  /** Whether to ask for a client certificate without requiring one, as Fabric's gossip needs. */
  readonly requestsCertificate?: boolean
  /** Takes the connections of other nodes. */
  readonly transport?: Pick<BridgeHost, 'sharesPort' | 'adopt'> | undefined
}

/**
 * A gRPC server on node:http2. Without a gRPC library, a call costs a third less and Heddle controls all limits.
 * Methods receive and return bytes; the services encode and decode them.
 */
export class GrpcServer {
  private readonly options: GrpcServerOptions
  private readonly limits: ServerLimits
  private readonly logger: Logger
  private readonly server: Http2Server | Http2SecureServer
  private readonly sessions = new Map<Http2Session, CallContext>()
  /** Includes the connections that are still in the handshake. */
  private readonly sockets = new Set<Socket>()
  private readonly connections: ConnectionLimit
  private readonly limiter = new Map<Method, CallLimiter>()
  private readonly memory: RequestBudget
  private readonly unreadStatuses: RequestBudget
  private readonly unreadResponses: FairPool
  private readonly countRefusal = (limit: string): void => this.options.metrics && countRefusal(this.options.metrics, limit)
  private stopping = false
  private onNoSockets: (() => void) | undefined

  private constructor(options: GrpcServerOptions) {
    this.options = options
    this.limits = {
      ...DEFAULT_LIMITS,
      memory: scaledToMemory(DEFAULT_LIMITS.memory),
      unreadResponseBytes: scaledToMemory(DEFAULT_LIMITS.unreadResponseBytes),
      connections: scaledToMemory(DEFAULT_LIMITS.connections),
      ...options.limits,
    }
    this.memory = new RequestBudget(this.limits.memory / 2)
    this.unreadStatuses = new RequestBudget(scaledToMemory(MAX_UNREAD_STATUS_BYTES))
    this.unreadResponses = new FairPool(this.limits.unreadResponseBytes)
    this.logger = options.logger.child({ subsystem: 'grpc' })
    const settings = {
      settings: {
        initialWindowSize: STREAM_WINDOW_BYTES,
        maxConcurrentStreams: this.limits.streamsPerConnection,
        maxHeaderListSize: MAX_HEADER_BYTES,
        enablePush: false,
      },
      maxSessionMemory: SESSION_MEMORY_MB,
      streamResetBurst: RESET_BURST,
      streamResetRate: RESETS_PER_SECOND,
    }
    const { tls } = options
    this.server =
      tls === undefined
        ? createServer(settings)
        : createScreenedServer((secure) => createSecureServer(secure), {
            ...settings,
            ...(options.requestsCertificate === true && { requestCert: true, rejectUnauthorized: false }),
            ...secureOptions(tls),
            ALPNProtocols: ['h2'],
            handshakeTimeout: this.limits.handshake,
          })
    this.connections = new ConnectionLimit(this.limits.connections)
    const [serve] = this.server.listeners('connection')
    const start = (socket: Socket): void => {
      if (tls !== undefined) return void serve!.call(this.server, socket)
      // The session begins at once, and its own socket has no address.
      this.server.once('session', (session) => this.opened(session, socket))
      serve!.call(this.server, plainStream(socket))
    }
    this.server.removeAllListeners('connection').on('connection', (socket: Socket) => this.admit(socket, () => start(socket)))
    if (tls !== undefined) this.server.on('session', (session) => this.opened(session, session.socket))
    this.server.on('stream', (stream, headers) => this.received(stream, headers))
    this.server.on('tlsClientError', (error) => this.logger.debug({ err: error }, 'TLS handshake failed'))
    this.server.on('sessionError', (error) => this.logger.debug({ err: error }, 'connection failed'))
  }

  /** @throws ServiceError SERVICE_LISTEN_FAILED, SERVICE_BAD_CERTIFICATE */
  static async listen(options: GrpcServerOptions): Promise<GrpcServer> {
    const grpc = new GrpcServer(options)
    const { server } = grpc
    try {
      await once(server.listen(options.port, options.host), 'listening')
    } catch (error) {
      const cause = error as NodeJS.ErrnoException
      const address = `${options.host}:${options.port}`
      throw new ServiceError(
        'SERVICE_LISTEN_FAILED',
        `cannot listen on ${address}: ${cause.message}`,
        { address, reason: cause.code },
        { cause },
      )
    }
    server.on('error', (error) => grpc.logger.error({ err: error }, 'listener failed'))
    return grpc
  }

  /** The bound port. */
  get port(): number {
    return (this.server.address() as AddressInfo).port
  }

  /** Open connections and calls, for metrics and tests. */
  get load(): { readonly connections: number; readonly calls: number } {
    return { connections: this.sessions.size, calls: this.calls().length }
  }

  /**
   * Uses this certificate for new connections. Open connections keep theirs.
   *
   * @throws ServiceError SERVICE_BAD_CERTIFICATE
   */
  rotate(tls: ServerTls): void {
    ;(this.server as Http2SecureServer).setSecureContext(secureOptions(tls))
  }

  /** Stops accepting calls. In-flight calls that outlast the grace period end with UNAVAILABLE. */
  async stop(): Promise<void> {
    if (this.stopping) return
    this.stopping = true
    const { promise: closed, resolve } = Promise.withResolvers<void>()
    this.server.close()
    this.onNoSockets = resolve
    if (this.sockets.size === 0) setImmediate(resolve)
    // Sends GOAWAY, and closes when the last call has ended.
    for (const session of this.sessions.keys()) session.close()
    for (const call of this.calls()) call.onServerStopping()
    const endCalls = (): void => {
      for (const call of this.calls()) call.end(new GrpcStatus(Status.UNAVAILABLE, 'the server is stopping'))
      // Let the statuses that were just written flush first.
      setImmediate(() => {
        for (const session of this.sessions.keys()) session.destroy()
      })
      // Destroy sockets that never started a session or do not close it.
      timer = setTimeout(() => {
        for (const socket of this.sockets) socket.destroy()
      }, SHUTDOWN_LINGER_MS)
    }
    const deadline = performance.now() + this.limits.drain
    const check = (): void => {
      if (performance.now() < deadline && this.calls().some(({ method }) => method.kind === 'unary'))
        timer = setTimeout(check, SHUTDOWN_LINGER_MS)
      else endCalls()
    }
    let timer = setTimeout(check, this.limits.grace)
    await closed
    clearTimeout(timer)
  }

  private calls(): readonly ServerCall[] {
    return [...this.sessions.values()].flatMap(({ calls }) => calls.all())
  }

  private admit(socket: Socket, serve: () => void): void {
    this.sockets.add(socket)
    const connection = this.connections.add(socket)
    socket.setNoDelay(true)
    // The idle timeout is set on the socket, because Node does not clear that of a destroyed HTTP/2 session, which then stays in memory.
    socket.setTimeout(this.limits.idle, () => {
      for (const [session, context] of this.sessions) if (context.connection === connection) session.close()
    })
    const forget = (): void => {
      socket.setTimeout(0)
      this.sockets.delete(socket)
      connection.release()
      if (this.sockets.size === 0) this.onNoSockets?.()
    }
    socket.once('close', forget)
    // After a protocol error, a session may have stopped reading, and would never notice that its client has left.
    socket.once('end', () => this.sockets.has(socket) && setTimeout(() => socket.destroy(), HALF_CLOSE_LINGER_MS).unref())
    const { transport } = this.options
    if (transport?.sharesPort !== true) return void serve()
    peekClientHello(socket, this.limits.handshake, (isNode) => {
      if (!isNode) return serve()
      // The transport has limits of its own, and closes the connection when its node stops.
      forget()
      transport.adopt(socket)
    })
  }

  private opened(session: ServerHttp2Session, socket: Socket): void {
    const connection = this.connections.find(socket)
    if (this.stopping || connection === undefined) {
      session.destroy()
      return
    }
    const { remoteAddress = '', remotePort } = socket
    const id = `${remoteAddress} ${remotePort}`
    const caller = { origin: { mspId: remoteAddress, id }, tenant: anonymous(id) }
    const calls = new InFlightSet<ServerCall>()
    connection.unreadBytes = () => calls.all().reduce((sum, call) => sum + call.unreadBytes, 0)
    this.sessions.set(session, {
      limits: this.limits,
      caller,
      calls,
      limiterOf: (method) => this.limiterOf(method),
      memory: this.memory,
      unreadResponses: this.unreadResponses,
      connection,
      reserveForStatus: () => this.unreadStatuses.reserve(caller, () => connection.close()),
      clientCertificate: () => certificateOf(session),
      countRefusal: this.countRefusal,
      onInternalError: (path, error) => this.logger.error({ err: error, path }, 'call failed with an unexpected error'),
    })
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES)
    session.on('error', () => {})
    session.on('close', () => this.sessions.delete(session))
  }

  private received(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const method = this.options.methods[headers[':path'] as string]
    const context = stream.session && this.sessions.get(stream.session)
    // The connection has closed.
    if (context === undefined) {
      stream.on('error', () => {})
      return
    }
    // Compression lets a client repeat large headers for a few bytes, so an outsider's headers do not excuse any of its traffic.
    let headerBytes = 0
    if (isIdentified(context.caller)) for (const name in headers) headerBytes += headers[name]!.length
    context.connection.received(headerBytes)
    const rejection = this.rejection(headers, method, context.caller)
    if (rejection !== undefined || method === undefined) {
      this.refuse(stream, rejection ?? UNKNOWN_METHOD, context)
      return
    }
    // The call adds itself to `calls`.
    new Http2Call(stream, headers, method, context)
  }

  private refuse(stream: ServerHttp2Stream, { status, message }: Rejection, context: CallContext): void {
    stream.on('error', () => {})
    // Discard the rest of the request.
    stream.resume()
    const respond = (): void => {
      if (stream.closed || stream.destroyed) return
      const trailers = {
        'content-type': 'application/grpc',
        'grpc-status': String(status),
        'grpc-message': encodeMessage(message),
      }
      stream.respond(status === UNSUPPORTED_MEDIA ? { ':status': status } : { ':status': 200, ...trailers }, { endStream: true })
      const late = resetAfterLinger(stream)
      stream.on('close', () => clearTimeout(late))
    }
    const reservation = context.reserveForStatus()
    stream.on('close', () => reservation.release())
    // Waiting for its turn slows down a client that retries at once.
    reservation.inTurn(0, respond)
  }

  private rejection(headers: IncomingHttpHeaders, method: Method | undefined, caller: Caller): Rejection | undefined {
    if (headers[':method'] !== 'POST' || !/^application\/grpc(?:\+proto|;|$)/.test(headers['content-type'] ?? ''))
      return { status: UNSUPPORTED_MEDIA, message: '' }
    if (method === undefined) return unknownMethod(String(headers[':path']))
    const limiter = method.kind === 'unary' ? this.limiterOf(method) : undefined
    if (limiter?.active.admits(caller.tenant) === false)
      return overLimitStatus(String(headers[':path']), method, this.countRefusal)
    return undefined
  }

  private limiterOf(method: Method): CallLimiter | undefined {
    if (method.concurrency === undefined) return undefined
    let limiter = this.limiter.get(method)
    if (limiter === undefined) {
      limiter = new CallLimiter(method.concurrency)
      this.limiter.set(method, limiter)
    }
    return limiter
  }
}

interface Rejection {
  readonly status: number
  readonly message: string
}

const UNSUPPORTED_MEDIA = 415
const UNKNOWN_METHOD: Rejection = { status: Status.UNIMPLEMENTED, message: 'unknown method' }

const certificates = new WeakMap<Http2Session, Uint8Array | null>()

/**
 * Returns the client certificate, cached per connection. It cannot change: TLS 1.3 has no renegotiation, and HTTP/2
 * disables it in 1.2.
 */
function certificateOf(session: Http2Session): Uint8Array | undefined {
  let known = certificates.get(session)
  if (known === undefined) {
    const socket = session.socket as Partial<TLSSocket> | undefined
    known = socket?.getPeerCertificate?.()?.raw ?? null
    certificates.set(session, known)
  }
  return known ?? undefined
}
