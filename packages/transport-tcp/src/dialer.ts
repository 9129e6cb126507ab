import net, { type Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { type Admission, type Admitted, type Credentials, TransportError } from '@heddle/api/transport'
import { backoffDelay, type Clock, microtask, type Random, serverNameOf, withJitter } from '@heddle/api/utilities'
import { connectScreened } from '@heddle/identity-x509/tls'
import type { FrameReader, Hello, Lane } from './frame.ts'
import { handshake } from './handshake.ts'
import { type TcpLimits, UNRESPONSIVE_AFTER_INTERVALS } from './limits.ts'
import type { Link } from './link.ts'
import { type Endpoint, tlsOptions } from './listener.ts'
import type { RouteName } from './outbox.ts'

export interface DialerDeps {
  readonly self: string
  readonly mspId: string
  readonly to: string
  readonly lane: Lane
  /** The channel that must accept the node's certificate. Default: any channel. */
  readonly channel?: string
  /** Returns whether the connection may carry the queued messages of a channel. Default: true. */
  readonly carries?: (channel: string) => boolean
  readonly addressesOf: (name: string) => readonly Endpoint[]
  readonly credentials: () => Credentials
  readonly admission: Admission
  readonly clock: Clock
  readonly random: Random
  readonly limits: TcpLimits
  readonly link: (
    socket: TLSSocket,
    peer: Admitted,
    hello: Hello,
    frames: FrameReader,
    closed: (reason: TransportError) => void,
  ) => Link
  readonly dropped: (count: number) => void
  readonly failed: (error: TransportError) => void
}

/** Manages one outbound connection to another node. It connects on demand, and backs off exponentially after failures. */
export class Dialer {
  private readonly deps: DialerDeps
  private currentLink: Link | undefined
  private dialing: Promise<Link> | undefined
  /** The TCP socket of the latest attempt. */
  private socket: Socket | undefined
  /** One-way messages queued while the connection is being established. */
  private queued: { readonly route: RouteName; readonly message: Uint8Array }[] = []
  private queuedBytes = 0
  private failures = 0
  private failure: TransportError | undefined
  private notBefore = 0
  private since = 0
  private unansweredAttempts = 0
  private stopped = false
  /** Whether the remote node has connected to this one since the current attempt started. */
  private wasSeen = false
  /** Whether the last connection or connection attempt timed out without a response. */
  private isUnresponsive = false
  /** The address at which the node was found last. */
  private found: Endpoint | undefined

  constructor(deps: DialerDeps) {
    this.deps = deps
  }

  /** The connection, if it is established. */
  get link(): Link | undefined {
    return this.currentLink
  }

  send(route: RouteName, message: Uint8Array): void {
    if (this.currentLink !== undefined) {
      this.currentLink.send(route, message)
      return
    }
    if (this.dialing === undefined) {
      // Drop messages during the backoff, because they would be stale by the next attempt.
      if (this.isBackingOff()) {
        this.deps.dropped(1)
        return
      }
      this.dial().catch(() => {})
    }
    const { maxQueue, maxQueueBytes } = this.deps.limits
    this.queued.push({ route, message })
    this.queuedBytes += message.length
    while (this.queued.length > maxQueue || (this.queuedBytes > maxQueueBytes && this.queued.length > 1)) {
      this.queuedBytes -= this.queued.shift()!.message.length
      this.deps.dropped(1)
    }
  }

  /** Returns the bytes of a route's one-way messages that are still on their way. Those of a lost connection no longer count. */
  backlog(route: RouteName): number {
    if (this.currentLink !== undefined) return this.currentLink.backlog(route)
    return this.queued.reduce((sum, each) => (each.route.key === route.key ? sum + each.message.length : sum), 0)
  }

  /**
   * Returns the connection once it is established.
   *
   * @param onUnresponsive called if connecting takes longer than a healthy node would need
   * @throws TransportError TRANSPORT_UNREACHABLE, TRANSPORT_REFUSED, ...
   */
  connect(onUnresponsive?: () => void): Link | Promise<Link> {
    if (this.currentLink !== undefined) return this.currentLink
    if (this.dialing === undefined && this.isBackingOff()) throw this.failure!
    const dialing = this.dialing ?? this.dial()
    if (onUnresponsive !== undefined) this.notifyIfSlow(dialing, onUnresponsive)
    return this.isUnresponsive ? this.withShortTimeout(dialing) : dialing
  }

  /** Ends the backoff, because the remote node has connected to this one. */
  seen(): void {
    this.notBefore = 0
    if (this.dialing === undefined) return
    this.wasSeen = true
    // This attempt started while the host was down, and the kernel would take seconds to retransmit.
    if (this.socket?.connecting === true) this.socket.destroy(new Error('restarting the connection attempt'))
  }

  stop(reason: TransportError): void {
    this.stopped = true
    this.socket?.destroy(reason)
    this.currentLink?.close(reason, 'STOPPING')
    this.dropQueued()
  }

  private notifyIfSlow(dialing: Promise<Link>, onUnresponsive: () => void): void {
    if (this.isUnresponsive) {
      microtask(onUnresponsive)
      return
    }
    const { clock, limits } = this.deps
    const timer = clock.setTimer(UNRESPONSIVE_AFTER_INTERVALS * limits.heartbeatInterval, onUnresponsive)
    const settled = (): void => timer.cancel()
    dialing.then(settled, settled)
  }

  /**
   * Limits the wait for a node that is known to hang. Otherwise, every caller would wait for the full timeout instead
   * of failing over.
   */
  private withShortTimeout(dialing: Promise<Link>): Promise<Link> {
    const { clock, limits, self, to } = this.deps
    return new Promise((resolve, reject) => {
      const onAbort = (): void => {
        const message = `${self} cannot reach ${to}: it has been unresponsive`
        reject(new TransportError('TRANSPORT_UNREACHABLE', message, { from: self, to }))
      }
      const timer = clock.setTimer(limits.unresponsiveConnectTimeout, onAbort)
      dialing.then(resolve, reject).finally(() => timer.cancel())
    })
  }

  private isBackingOff(): boolean {
    return this.failure !== undefined && this.deps.clock.monotonic() < this.notBefore
  }

  private dial(): Promise<Link> {
    const dialing = this.attempts()
    this.dialing = dialing
    dialing.then(
      (link) => {
        this.dialing = undefined
        if (link.closeReason !== undefined) return this.dropQueued()
        this.currentLink = link
        this.isUnresponsive = false
        this.unansweredAttempts = 0
        this.since = this.deps.clock.monotonic()
        const early = this.queued
        this.queued = []
        this.queuedBytes = 0
        for (const { route, message } of early) {
          if (this.deps.carries?.(route.channel) === false) this.deps.dropped(1)
          else link.send(route, message)
        }
      },
      (error: TransportError) => {
        this.dialing = undefined
        this.dropQueued()
        this.backOff(error)
        this.deps.failed(error)
      },
    )
    return dialing
  }

  /** Retries a failed attempt immediately if the remote node came back meanwhile. */
  private async attempts(): Promise<Link> {
    for (;;) {
      this.wasSeen = false
      try {
        return await this.tryAddresses()
      } catch (error) {
        if (!this.wasSeen || this.stopped) throw error
      }
    }
  }

  /** Tries each address at which the node may be. Fails with the error of the most likely one, unless the node itself refused. */
  private async tryAddresses(): Promise<Link> {
    const { to, self, addressesOf } = this.deps
    const isFound = ({ host, port }: Endpoint): number => Number(host === this.found?.host && port === this.found.port)
    let failure: TransportError | undefined
    for (const address of addressesOf(to).toSorted((a, b) => isFound(b) - isFound(a))) {
      try {
        const link = await this.attempt(address)
        this.found = address
        return link
      } catch (error) {
        if (this.wasSeen || this.stopped) throw error
        if (isFound(address) === 1) this.found = undefined
        if (failure === undefined || (error as TransportError).code === 'TRANSPORT_REFUSED') failure = error as TransportError
      }
    }
    throw (
      failure ??
      new TransportError('TRANSPORT_UNREACHABLE', `${self} cannot reach ${to}: no address is known`, { from: self, to })
    )
  }

  private attempt(address: Endpoint): Promise<Link> {
    const { to, self, mspId, lane, channel, credentials, admission, clock, limits } = this.deps
    const unreachable = (why: string, cause?: unknown): TransportError =>
      new TransportError('TRANSPORT_UNREACHABLE', `${self} cannot reach ${to}: ${why}`, { from: self, to }, { cause })
    if (this.stopped) return Promise.reject(new TransportError('TRANSPORT_CLOSED', `${self} is stopped`, { node: self }))
    return new Promise((resolve, reject) => {
      const options = tlsOptions(credentials())
      this.socket = net.connect({ host: address.host, port: address.port, noDelay: true })
      const socket = connectScreened(this.socket, {
        ...options,
        servername: serverNameOf(address.host),
        checkServerIdentity: () => undefined,
      })
      // A flooded node takes long to get to a connection that its system has accepted, and each new attempt starts at the end of that queue.
      const timer = clock.setTimer(limits.handshakeTimeout * 2 ** (this.unansweredAttempts % 3), () => {
        this.unansweredAttempts = this.socket?.connecting === false ? this.unansweredAttempts + 1 : 0
        this.isUnresponsive = true
        reject(unreachable('the connection timed out'))
        socket.destroy()
      })
      const early = (error: Error): void => {
        timer.cancel()
        reject(unreachable(error.message, error))
        socket.destroy()
      }
      const ended = (): void => early(new Error('it closed the connection'))
      socket.on('error', early)
      socket.on('close', ended)
      socket.on('secureConnect', () => {
        timer.cancel()
        socket.off('close', ended)
        handshake({
          socket,
          self,
          mspId,
          admission,
          clock,
          limits,
          dialed: { node: to, lane, channel },
          maxBytes: () => limits.maxMessageBytes,
          admitted: (peer, hello, frames) => {
            const link = this.deps.link(socket, peer, hello, frames, (reason) => this.lost(reason))
            resolve(link)
            return link
          },
          failed: reject,
        })
      })
    })
  }

  private lost(reason: TransportError): void {
    const lived = this.deps.clock.monotonic() - this.since
    const wasEstablished = this.currentLink !== undefined
    this.currentLink = undefined
    if (reason.data.reason === 'SILENT') this.isUnresponsive = true
    // After a long-lived connection, reconnect immediately. One that closes soon after opening counts as a failure.
    if (wasEstablished && lived > this.deps.limits.maxBackoff) this.failures = 0
    if (!wasEstablished || lived <= this.deps.limits.maxBackoff || reason.code === 'TRANSPORT_REFUSED') this.backOff(reason)
  }

  private backOff(error: TransportError): void {
    const { clock, random, limits, self, to } = this.deps
    const backoff = backoffDelay(this.failures, limits.initialBackoff, limits.maxBackoff)
    this.failures++
    this.failure =
      error.code === 'TRANSPORT_CLOSED'
        ? new TransportError(
            'TRANSPORT_UNREACHABLE',
            `${self} cannot reach ${to}: ${error.message}`,
            { from: self, to },
            { cause: error },
          )
        : error
    // Jitter keeps all nodes that lost the same peer from reconnecting at the same time.
    this.notBefore = clock.monotonic() + withJitter(backoff, random)
  }

  private dropQueued(): void {
    if (this.queued.length > 0) this.deps.dropped(this.queued.length)
    this.queued = []
    this.queuedBytes = 0
  }
}
