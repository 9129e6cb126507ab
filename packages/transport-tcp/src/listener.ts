import { constants } from 'node:crypto'
import { once } from 'node:events'
import net, { type Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { type Admitted, type Credentials, TransportError } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import { ConnectionLimit, HeddleError } from '@heddle/api/utilities'
import { screenedAcceptor } from '@heddle/identity-x509/tls'
import { tenantOf } from './caller-budgets.ts'
import { ALPN } from './frame.ts'
import { LINGER_MS, type TcpLimits } from './limits.ts'

/** The address at which a node listens or can be reached. */
export interface Endpoint {
  readonly host: string
  readonly port: number
}

export interface ListenerDeps {
  readonly at: Endpoint
  readonly self: string
  readonly credentials: Credentials
  readonly clock: Clock
  readonly limits: TcpLimits
  /** Called when the TLS handshake is complete but the remote side is not yet authenticated. Call `authenticated` once it is. */
  readonly connected: (socket: TLSSocket, authenticated: (peer?: Admitted) => void) => void
  /** Called when a connection closes before it is authenticated. */
  readonly dropped: (reason: string, address: string) => void
}

/** Session tickets are disabled, so that every connection proves its key. */
function acceptorWith(credentials: Credentials): (raw: Socket) => TLSSocket {
  return screenedAcceptor({ ...tlsOptions(credentials), requestCert: true, secureOptions: constants.SSL_OP_NO_TICKET })
}

/** Returns the TLS options for both sides: TLS 1.3 only, with certificates that Heddle verifies instead of OpenSSL. */
export function tlsOptions({ certificates, privateKey }: Credentials) {
  return {
    cert: certificates,
    key: privateKey,
    minVersion: 'TLSv1.3',
    maxVersion: 'TLSv1.3',
    ALPNProtocols: [ALPN],
    rejectUnauthorized: false,
  } as const
}

/** Accepts connections, and limits the number and lifetime of unauthenticated ones. */
export class Listener {
  private readonly deps: ListenerDeps
  private readonly server: net.Server
  private startTls: (raw: Socket) => TLSSocket
  /** The unauthenticated connections. */
  private readonly pending = new Set<TLSSocket>()
  private readonly sockets = new Set<TLSSocket>()
  private readonly limit: ConnectionLimit
  /** Resolves when the attempt to listen has succeeded or failed. */
  private starting: Promise<void> = Promise.resolve()

  constructor(deps: ListenerDeps) {
    this.deps = deps
    // The transport limits its clients' open connections. This also counts those that are closing, and shrinks under pressure.
    this.limit = new ConnectionLimit(deps.limits.maxPending, 2 * deps.limits.maxConnections)
    this.startTls = acceptorWith(deps.credentials)
    this.server = net.createServer({ noDelay: true }, (socket) => this.accept(socket))
  }

  /**
   * Resolves with the bound address.
   *
   * @throws TransportError TRANSPORT_LISTEN_FAILED
   */
  start(): Promise<Endpoint> {
    const started = this.listen()
    this.starting = started.then(
      () => {},
      () => {},
    )
    return started
  }

  private async listen(): Promise<Endpoint> {
    const { self: node, at } = this.deps
    const { host, port } = at
    try {
      await once(this.server.listen({ host, port, backlog: 511 }), 'listening')
    } catch (cause) {
      const message = `${node} cannot listen on ${host}:${port}: ${(cause as Error).message}`
      throw new TransportError('TRANSPORT_LISTEN_FAILED', message, { node, host, port }, { cause })
    }
    this.server.on('error', () => {})
    return { host, port: (this.server.address() as net.AddressInfo).port }
  }

  /** Uses these credentials for new connections. */
  rotate(credentials: Credentials): void {
    this.startTls = acceptorWith(credentials)
  }

  /** Stops accepting connections, and closes the unauthenticated ones. */
  async stop(): Promise<void> {
    // Wait for a pending start, which would otherwise keep listening and hold the port.
    await this.starting
    for (const socket of this.pending) socket.destroy()
    if (!this.server.listening) return
    await new Promise<void>((resolve) => {
      // Established connections were already asked to close. Destroy those that do not.
      const timer = setTimeout(() => {
        for (const socket of this.sockets) socket.destroy()
      }, LINGER_MS)
      this.server.close(() => {
        clearTimeout(timer)
        resolve()
      })
    })
  }

  accept(raw: Socket): void {
    const { limits, clock, connected, dropped } = this.deps
    const address = raw.remoteAddress ?? ''
    // From here on, use only the TLS socket, which owns the raw one.
    const socket = this.startTls(raw)
    this.sockets.add(socket)
    this.pending.add(socket)
    const connection = this.limit.add(raw)
    const timer = clock.setTimer(limits.handshakeTimeout, () => socket.destroy())
    let reason = 'NOT_GREETED'
    socket.on('error', (error) => {
      if (error instanceof HeddleError) reason = error.code
      socket.destroy()
    })
    socket.once('close', () => {
      timer.cancel()
      this.sockets.delete(socket)
      if (this.pending.delete(socket)) dropped(reason, address)
    })
    socket.once('secure', () => {
      timer.cancel()
      connected(socket, (peer) => {
        this.pending.delete(socket)
        if (peer !== undefined) connection.identify(tenantOf(peer))
        // Consensus and delivery must go on under any pressure, and the transport bounds the connections of each node.
        if (peer === undefined || peer.isNode) return connection.release()
        socket.on('data', ({ length }: Buffer) => connection.received(length))
      })
    })
  }
}
