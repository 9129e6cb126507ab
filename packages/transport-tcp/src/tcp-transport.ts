import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { SerializedIdentity } from '@heddle/api/model'
import {
  type Admitted,
  type Credentials,
  Handlers,
  inProcessHub,
  type MessageHandler,
  type RemoteTransport,
  type RequestHandler,
  type Route,
  type StreamHandler,
  serviceKey,
  type Transport,
  TransportError,
  type TransportOptions,
  withLabels,
} from '@heddle/api/transport'
import { FairPool, messageOf, noMetrics } from '@heddle/api/utilities'
import { CallerBudgets, tenantOf } from './caller-budgets.ts'
import type { Dialer } from './dialer.ts'
import { DialerPool } from './dialer-pool.ts'
import type { FrameReader, Hello, Lane } from './frame.ts'
import { MAX_CHANNEL_NAME_BYTES, MAX_SERVICE_NAME_BYTES } from './frame.ts'
import { handshake } from './handshake.ts'
import { defaultLimits, MAX_CONNECTIONS_PER_NODE_LANE, type TcpLimits } from './limits.ts'
import { Link, type LinkCounts } from './link.ts'
import { linkCounts } from './link-counts.ts'
import { type Endpoint, Listener } from './listener.ts'
import type { RouteName } from './outbox.ts'
import { knownReason, RejectionLog } from './rejection-log.ts'

/** The options of {@link TcpTransport}. */
export interface TcpTransportOptions extends TransportOptions {
  readonly limits?: Partial<TcpLimits>
}

/**
 * The transport between processes. It uses mutual TLS 1.3 with the nodes' own certificates, verified against the
 * network's membership.
 *
 * Each side dials its own connections, so the nodes need not agree on which one connects. Requests go over the caller's
 * connections, and responses return on them. A node opens two connections to another on first use: one for urgent messages
 * and requests, and one for streams and all other messages. Data written to a socket cannot be overtaken, so this keeps megabytes of
 * blocks and batches in the kernel's buffers from delaying heartbeats and votes. Within a connection, transfers are interleaved chunk by chunk.
 */
export class TcpTransport implements RemoteTransport {
  readonly self: string
  private readonly mspId: string
  readonly #options: TcpTransportOptions
  private readonly limits: TcpLimits
  private readonly handlers: Handlers
  /** The transport for the node's messages to itself. */
  private readonly local: Transport
  private readonly dialers: DialerPool
  /** The inbound connections. */
  private readonly links = new Set<Link>()
  private readonly perPeer = new Map<string, Set<Link>>()
  private readonly routes = new Map<string, Map<string, RouteName>>()
  private readonly budgets: CallerBudgets
  private readonly counts: LinkCounts
  private readonly stopWatching: () => void
  private readonly clients: FairPool<Link>
  private readonly rejections: RejectionLog
  #credentials: Credentials
  private listener: Listener | undefined
  private bound: Endpoint | undefined
  private state: 'new' | 'started' | 'stopped' = 'new'

  constructor(options: TcpTransportOptions) {
    this.self = options.self
    this.mspId = SerializedIdentity.decode(options.identity).mspid
    this.#options = options
    this.limits = { ...defaultLimits(), ...options.limits }
    this.#credentials = options.credentials
    this.handlers = new Handlers(options.self)
    this.rejections = new RejectionLog(options.clock)
    const { maxMessageBytes, maxQueue, maxRequests } = this.limits
    const self = { name: options.self, identity: options.identity }
    this.local = inProcessHub({ maxMessageBytes, maxQueue, maxRequests }).connect(self, noMetrics, this.handlers)
    this.budgets = new CallerBudgets(this.limits, withLabels(options.metrics, { node: options.self }))
    this.clients = new FairPool(this.limits.maxConnections)
    this.counts = linkCounts(options.self, options.metrics, options.logger)
    this.dialers = this.createDialers()
    this.stopWatching = options.admission.onChange(() => this.recheck())
  }

  /** The bound address, including a port chosen by the system. Undefined before `start`, or without `listen`. */
  get endpoint(): Endpoint | undefined {
    return this.bound
  }

  async start(): Promise<void> {
    if (this.state === 'started') return
    this.state = 'started'
    await this.local.start()
    const { listen, clock } = this.#options
    if (listen === undefined) return
    this.assertStarted()
    this.listener = new Listener({
      at: listen,
      self: this.self,
      credentials: this.#credentials,
      clock,
      limits: this.limits,
      connected: (socket, known) => this.accept(socket, known),
      dropped: (reason, address) => this.refused('incoming', reason, { address }),
    })
    this.bound = await this.listener.start()
    this.assertStarted()
  }

  async stop(): Promise<void> {
    if (this.state !== 'started') return
    this.state = 'stopped'
    this.stopWatching()
    const reason = this.stopped()
    this.dialers.stop(reason)
    for (const link of [...this.links]) link.close(reason, 'STOPPING')
    await this.listener?.stop()
    await this.local.stop()
  }

  /** Uses these credentials for new connections. Established connections continue. */
  rotate(credentials: Credentials): void {
    this.#credentials = credentials
    this.listener?.rotate(credentials)
  }

  adopt(socket: Socket): void {
    if (this.state === 'started' && this.listener !== undefined) this.listener.accept(socket)
    else socket.destroy()
  }

  /** Authenticates all connections again, and closes those whose certificate has expired or is no longer accepted. */
  recheck(): void {
    for (const link of [...this.links, ...this.dialers.links]) this.reauthenticate(link)
    this.dialers.recheck()
  }

  send(route: Route, message: Uint8Array): void {
    this.checkSize(message)
    if (this.state !== 'started') return
    if (route.to === this.self) this.local.send(route, message)
    else this.dialers.dialer(route.to, route.channel, route.urgent ? 'messages' : 'streams')?.send(this.routeName(route), message)
  }

  backlog(route: Route): number {
    return this.dialers.dialer(route.to, route.channel, 'streams')?.backlog(this.routeName(route)) ?? 0
  }

  onMessage(service: string, channel: string, handler: MessageHandler): void {
    this.handlers.register(this.handlers.messages, service, channel, handler)
  }

  async request(route: Route, message: Uint8Array, signal?: AbortSignal, onUnresponsive?: () => void): Promise<Uint8Array> {
    if (route.to === this.self) return this.local.request(route, message, signal)
    const link = await this.linkFor('messages', route, message, signal, onUnresponsive)
    assertNotAborted(route, signal)
    return link.request(this.routeName(route), message, signal, () => aborted(route, signal), onUnresponsive)
  }

  onRequest(service: string, channel: string, handler: RequestHandler): void {
    this.handlers.register(this.handlers.requests, service, channel, handler)
  }

  async *stream(
    route: Route,
    message: Uint8Array,
    signal?: AbortSignal,
    onUnresponsive?: () => void,
    onProgress?: (bytes: number) => void,
  ): AsyncIterable<Uint8Array> {
    if (route.to === this.self) {
      yield* this.local.stream(route, message, signal)
      return
    }
    const link = await this.linkFor('streams', route, message, signal, onUnresponsive)
    assertNotAborted(route, signal)
    const { reader, cancel } = link.stream(this.routeName(route), message, onUnresponsive, onProgress)
    const onAbort = (): void => cancel(aborted(route, signal))
    signal?.addEventListener('abort', onAbort, { once: true })
    try {
      for (;;) {
        const item = await reader.next()
        if (item === undefined) return
        yield item
      }
    } finally {
      signal?.removeEventListener('abort', onAbort)
      cancel(new TransportError('TRANSPORT_ABORTED', 'the reader closed the stream'))
    }
  }

  onStream(service: string, channel: string, handler: StreamHandler): void {
    this.handlers.register(this.handlers.streams, service, channel, handler)
  }

  withdraw(service: string, channel: string): void {
    this.handlers.withdraw(service, channel)
  }

  private linkFor(
    lane: Lane,
    { to, service, channel }: Route,
    message: Uint8Array,
    signal: AbortSignal | undefined,
    onUnresponsive?: () => void,
  ): Link | Promise<Link> {
    this.checkSize(message)
    this.assertStarted()
    const route = { to, service, channel }
    assertNotAborted(route, signal)
    const connected = this.connect(route, lane, onUnresponsive)
    if (signal === undefined || !(connected instanceof Promise)) return connected
    return new Promise((resolve, reject) => {
      const onAbort = (): void => reject(aborted(route, signal))
      signal.addEventListener('abort', onAbort, { once: true })
      const settled = (): void => signal.removeEventListener('abort', onAbort)
      connected.then(resolve, reject).finally(settled)
    })
  }

  private connect(route: Route, lane: Lane, onUnresponsive: (() => void) | undefined): Link | Promise<Link> {
    const dialer = this.dialer(route, lane)
    const connected = dialer.connect(onUnresponsive)
    if (!(connected instanceof Promise)) return connected
    // The channel moves to another dialer if it does not accept the node that responded.
    return connected.then((link) => (this.dialer(route, lane) === dialer ? link : this.connect(route, lane, onUnresponsive)))
  }

  private dialer({ to, channel }: Route, lane: Lane): Dialer {
    const dialer = this.dialers.dialer(to, channel, lane)
    if (dialer !== undefined) return dialer
    throw new TransportError('TRANSPORT_UNREACHABLE', `${this.self} has no address for ${to}`, { from: this.self, to })
  }

  private createDialers(): DialerPool {
    const { self, addressesOf, admission, clock, random, logger } = this.#options
    return new DialerPool({
      self,
      mspId: this.mspId,
      addressesOf,
      credentials: () => this.#credentials,
      admission,
      clock,
      random,
      limits: this.limits,
      link: (socket, peer, hello, frames, closed) => this.link(socket, peer, hello, frames, true, closed),
      dropped: (count) => {
        for (let i = 0; i < count; i++) this.counts.dropped()
      },
      failed: (error, to, lane) => {
        if (error.code === 'TRANSPORT_UNREACHABLE') return logger.debug({ err: error, to, lane }, 'node is unreachable')
        this.refused('outgoing', String(error.data.reason ?? error.code), { to, err: error })
      },
    })
  }

  /** Handles an inbound connection. */
  private accept(socket: TLSSocket, known: (peer?: Admitted) => void): void {
    const { self, admission, clock } = this.#options
    const limits = this.limits
    handshake({
      socket,
      self,
      mspId: this.mspId,
      admission,
      clock,
      limits,
      dialed: undefined,
      maxBytes: (peer) => (peer.isNode ? limits.maxMessageBytes : limits.maxClientMessageBytes),
      admitted: (peer, hello, frames) => {
        const full = this.makeRoom(peer, hello.lane)
        if (full) return 'BUSY'
        known(peer)
        return this.addInbound(socket, peer, hello, frames)
      },
      failed: (error, isMisdirected) => {
        // A member that expected another node is not at fault. Any organization can list its nodes at this node's address.
        if (isMisdirected) known()
        if (error.code !== 'TRANSPORT_UNREACHABLE')
          this.refused('incoming', String(error.data.reason ?? error.code), { address: socket.remoteAddress, err: error })
      },
    })
  }

  private addInbound(socket: TLSSocket, peer: Admitted, hello: Hello, frames: FrameReader): Link {
    const key = peerKey(peer, hello.lane)
    const link = this.link(socket, peer, hello, frames, false, () => {
      this.links.delete(link)
      const mine = this.perPeer.get(key)
      mine?.delete(link)
      if (mine?.size === 0) this.perPeer.delete(key)
      slot?.release()
      this.connections()
    })
    this.links.add(link)
    const mine = this.perPeer.get(key) ?? new Set()
    this.perPeer.set(key, mine.add(link))
    const slot = peer.isNode ? undefined : this.clients.add(tenantOf(peer), 1, link)
    this.connections()
    if (peer.isNode) this.dialers.seen(peer)
    return link
  }

  /**
   * Makes room for a connection, and returns true if there is none. Clients never evict nodes, and no organization can
   * take all slots.
   */
  private makeRoom(peer: Admitted, lane: Lane): boolean {
    const { maxConnections, maxConnectionsPerClient } = this.limits
    const mine = this.perPeer.get(peerKey(peer, lane))
    if (!peer.isNode) {
      if ((mine?.size ?? 0) >= maxConnectionsPerClient) return true
      if (this.clients.used < maxConnections) return false
      const evictable = this.clients.largest()[0]?.holder
      if (evictable === undefined || this.clients.usedBy(evictable.peer.mspId) <= this.clients.usedBy(peer.mspId) + 1) return true
      evictable.close(new TransportError('TRANSPORT_CLOSED', 'evicted in favor of another organization', {}), 'STOPPING')
      return false
    }
    if (mine !== undefined && mine.size >= MAX_CONNECTIONS_PER_NODE_LANE) {
      const [oldest] = mine
      oldest?.close(new TransportError('TRANSPORT_CLOSED', `${peer.name} reconnected`, { node: peer.name }), 'STOPPING')
    }
    return false
  }

  private link(
    socket: TLSSocket,
    peer: Admitted,
    hello: Hello,
    frames: FrameReader,
    isDialer: boolean,
    closed: (reason: TransportError) => void,
  ): Link {
    const { clock, admission } = this.#options
    const limits = this.limits
    return new Link(
      {
        self: this.self,
        socket,
        peer,
        isDialer,
        isCaller: this.#options.listen === undefined,
        hello,
        limits,
        maxBytes: isDialer || peer.isNode ? limits.maxMessageBytes : limits.maxClientMessageBytes,
        budgets: this.budgets,
        handlers: this.handlers,
        onChannel: (remote, channel) => admission.onChannel(remote, channel),
        clock,
        counts: this.counts,
        closed,
      },
      frames,
    )
  }

  private reauthenticate(link: Link): void {
    try {
      const { name } = this.#options.admission.authenticate(link.peer.certificate, link.peer.claim)
      if (name !== link.peer.name)
        throw new TransportError('TRANSPORT_PEER_REFUSED', `${link.peer.name} is now ${name}`, { reason: 'WRONG_NAME' })
      link.recheck()
    } catch (error) {
      if (!(error instanceof TransportError)) throw error
      const reason = String(error.data.reason)
      // A caller that has turned out to be a node has done nothing wrong, and connects again.
      if (link.peer.isNode || reason !== 'WRONG_NAME') this.refused('living', reason, { node: link.peer.name, err: error })
      link.close(error as TransportError, reason)
    }
  }

  private routeName({ service, channel, maxResponseBytes }: Route): RouteName {
    let channels = this.routes.get(service)
    if (channels === undefined) {
      channels = new Map()
      this.routes.set(service, channels)
    }
    let name = channels.get(channel)
    if (name === undefined) {
      const tooLong =
        Buffer.byteLength(service) > MAX_SERVICE_NAME_BYTES ||
        Buffer.byteLength(channel) > MAX_CHANNEL_NAME_BYTES ||
        service === ''
      if (tooLong)
        throw new TransportError('TRANSPORT_NO_SERVICE', 'the name of a service or channel is too long', { service, channel })
      name = { key: serviceKey(service, channel), service, channel }
      channels.set(channel, name)
    }
    return maxResponseBytes === undefined ? name : { ...name, maxResponseBytes }
  }

  private checkSize(message: Uint8Array): void {
    const { maxMessageBytes } = this.limits
    if (message.length <= maxMessageBytes) return
    const data = { bytes: message.length, limit: maxMessageBytes }
    throw new TransportError(
      'TRANSPORT_TOO_LARGE',
      `a message of ${message.length} bytes exceeds the limit of ${maxMessageBytes}`,
      data,
    )
  }

  private assertStarted(): void {
    if (this.state !== 'started') throw this.stopped()
  }

  private stopped(): TransportError {
    return new TransportError('TRANSPORT_CLOSED', `${this.self} is stopped`, { node: this.self })
  }

  private refused(
    side: 'incoming' | 'outgoing' | 'living',
    reason: string,
    { err, ...remote }: { readonly err?: unknown; readonly [remote: string]: unknown },
  ): void {
    const { metrics, logger } = this.#options
    const help =
      'Connections rejected by this node (incoming, living), and outbound connections rejected by either side (outgoing).'
    metrics.counter('heddle_transport_refused_total', help, { node: this.self, side, reason: knownReason(reason) }).add()
    const again = this.rejections.due([side, reason, ...Object.values(remote), messageOf(err)].join(' '))
    if (again === undefined) return
    const more = again === 0 ? {} : { again }
    logger.warn({ ...remote, ...(err === undefined ? {} : { err }), side, reason, ...more }, 'connection rejected')
  }

  private connections(): void {
    this.#options.metrics
      .gauge('heddle_transport_connections', 'Inbound connections to this node.', { node: this.self })
      .set(this.links.size)
  }
}

/** An MSP of the same name on another channel may be another organization, whose connections must not evict this one's. */
function peerKey({ name, channels }: Admitted, lane: Lane): string {
  return `${lane} ${channels.join()} ${name}`
}

/** Call this after every wait, because an already aborted signal no longer fires its listeners. */
function assertNotAborted(route: Route, signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw aborted(route, signal)
}

function aborted(route: Route, signal: AbortSignal | undefined): TransportError {
  const data = { ...route }
  return new TransportError('TRANSPORT_ABORTED', `${route.service} on ${route.to} was aborted`, data, { cause: signal?.reason })
}
