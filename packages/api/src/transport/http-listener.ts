import { once } from 'node:events'
import type { RequestListener, Server } from 'node:http'
import type { ServerOptions } from 'node:https'
import { type AddressInfo, createServer, type Server as NetServer, type Socket } from 'node:net'
import type { Address } from '../model/address.ts'
import { ConnectionLimit, keyOf } from './connection-limit.ts'
import { MAX_REQUESTS_PER_CONNECTION, TIMEOUT_CHECK_INTERVAL_MS } from './limits.ts'

/** The server, the handler and the limits of an {@link HttpListener}. */
export interface HttpListenerOptions<S extends Server> {
  /** Creates the server with these options: `createServer` of node:http, or for TLS a function that calls `createScreenedServer`. */
  readonly create: (options: ServerOptions) => S
  /** Gets the requests of each connection one at a time. It should refuse those for which `foreignSite` returns a reason. */
  readonly handle: RequestListener
  /** Gets the errors of the listening socket, which would otherwise end the process. */
  readonly onError: (error: Error) => void
  /** See {@link ConnectionLimit}. */
  readonly maxConnections: number
  /** Default: Node's, which is 16 KiB. */
  readonly maxHeaderBytes?: number
  /** The time allowed to receive a whole request. The time that the handler takes does not count. */
  readonly requestTimeoutMs: number
  /** The time allowed for the TLS handshake, and again for the headers of a request. Default: `requestTimeoutMs`, which it must not exceed. */
  readonly headersTimeoutMs?: number
  /** How long a connection stays open between requests. Default: Node's `keepAliveTimeout`. */
  readonly idleTimeoutMs?: number
}

/**
 * Starts, limits and stops an HTTP/1 server. Besides the limits in its options, it closes a connection after 10,000 requests, and one whose
 * client reads nothing of a response for the sum of the request timeout and the idle timeout.
 */
export class HttpListener<S extends Server = Server> {
  /** For its events, and to change its certificate. */
  readonly server: S
  readonly connections: ConnectionLimit
  private readonly onError: (error: Error) => void
  private readonly acceptors: NetServer[] = []
  /** The TCP sockets. node:http does not track those that are still in the TLS handshake. */
  private readonly sockets = new Map<string, Socket>()
  private readonly handshaking = new WeakSet<Socket>()

  constructor(options: HttpListenerOptions<S>) {
    const { requestTimeoutMs, headersTimeoutMs = requestTimeoutMs } = options
    const server = options.create({
      maxHeaderSize: options.maxHeaderBytes,
      handshakeTimeout: headersTimeoutMs,
      headersTimeout: headersTimeoutMs,
      requestTimeout: requestTimeoutMs,
      keepAliveTimeout: options.idleTimeoutMs,
      connectionsCheckingInterval: Math.min(TIMEOUT_CHECK_INTERVAL_MS, headersTimeoutMs),
    })
    this.server = server
    this.onError = options.onError
    server.maxRequestsPerSocket = MAX_REQUESTS_PER_CONNECTION
    server.timeout = requestTimeoutMs + server.keepAliveTimeout
    server.on('connection', (socket) => this.track(socket))
    server.on('secureConnection', (socket: Socket) => this.handshaking.delete(this.sockets.get(keyOf(socket)) ?? socket))
    server.on('request', (request, response) => {
      // Without a listener, Node would also close a connection that is silent because its handler takes long.
      response.on('timeout', () => {})
      options.handle(request, response)
    })
    this.connections = ConnectionLimit.of(server, options.maxConnections)
  }

  /** The port of the first address, while it listens. */
  get port(): number {
    return (this.server.address() as AddressInfo).port
  }

  /**
   * Listens on an address, where port 0 selects a free one. Call it again to try another address after a failure, or to add one, which
   * shares the limits.
   *
   * @throws the error of Node, with a `code` such as EADDRINUSE
   */
  async listen({ host, port }: Address): Promise<void> {
    const { server } = this
    const acceptor = server.listening
      ? createServer({ allowHalfOpen: !this.isSecure, noDelay: true }, (socket) => server.emit('connection', socket))
      : server
    await once(acceptor.listen(port, host), 'listening')
    this.acceptors.push(acceptor.on('error', this.onError))
  }

  /**
   * Stops listening, and resolves when all connections are closed. It does nothing unless it is listening.
   *
   * @param graceMs how long the requests in flight may still take
   */
  async stop(graceMs = 0): Promise<void> {
    // Closing an HTTP server also closes its idle connections.
    const closed = this.acceptors.splice(0).map((acceptor) => new Promise((resolve) => acceptor.close(resolve)))
    if (closed.length === 0) return
    for (const socket of this.sockets.values()) if (graceMs === 0 || this.handshaking.has(socket)) socket.destroy()
    const timer = setTimeout(() => this.server.closeAllConnections(), graceMs)
    await Promise.all(closed)
    clearTimeout(timer)
  }

  private get isSecure(): boolean {
    return 'setSecureContext' in this.server
  }

  private track(socket: Socket): void {
    const key = keyOf(socket)
    this.sockets.set(key, socket)
    if (this.isSecure) this.handshaking.add(socket)
    socket.once('close', () => this.sockets.get(key) === socket && this.sockets.delete(key))
    // Only the TCP socket notices that a client is slowly reading one large write.
    socket.setTimeout(this.server.timeout).on('timeout', () => socket.writableLength > 0 && socket.destroy())
  }
}
