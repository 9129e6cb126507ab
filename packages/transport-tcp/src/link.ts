import type { TLSSocket } from 'node:tls'
import { type Admission, type Admitted, type Handlers, requestScheduler, TransportError } from '@heddle/api/transport'
import { type Clock, messageOf, microtask, type QueuedTurn, type Timer } from '@heddle/api/utilities'
import { type CallerBudgets, tenantOf } from './caller-budgets.ts'
import { FailureDetector } from './failure-detector.ts'
import { encodeFrame, type Frame, FrameError, type FrameReader, FrameType, type Hello, MAX_FRAME_BYTES } from './frame.ts'
import { InboundCalls } from './inbound-calls.ts'
import { FRAME_COST_BYTES, FRAMES_PER_TURN, LINGER_MS, MAX_QUEUED_PONGS, type TcpLimits } from './limits.ts'
import { OutboundCalls } from './outbound-calls.ts'
import { Outbox, type RouteName } from './outbox.ts'
import type { StreamReader } from './stream-reader.ts'
import { UnconfirmedBytes } from './unconfirmed-bytes.ts'

export interface LinkDeps {
  readonly self: string
  readonly socket: TLSSocket
  readonly peer: Admitted
  /** Whether this side opened the connection. The dialer sends requests, and the other side responds. */
  readonly isDialer: boolean
  /** Whether this side only makes calls and does not listen. Its connections are closed when idle. */
  readonly isCaller: boolean
  /** The remote side's handshake message, with its limits. */
  readonly hello: Hello
  readonly limits: TcpLimits
  /** The largest transfer that this side accepts. */
  readonly maxBytes: number
  readonly budgets: CallerBudgets
  readonly handlers: Handlers
  readonly onChannel: Admission['onChannel']
  readonly clock: Clock
  readonly counts: LinkCounts
  readonly closed: (reason: TransportError) => void
}

/** The metrics callbacks of a connection. */
export interface LinkCounts {
  received(bytes: number): void
  dropped(): void
  violation(peer: Admitted, error: unknown): void
}

/** One mutually authenticated connection. */
export class Link {
  readonly peer: Admitted
  private readonly deps: LinkDeps
  private readonly socket: TLSSocket
  private readonly outbox: Outbox
  private readonly unconfirmed: UnconfirmedBytes
  private readonly frames: FrameReader
  private readonly outbound: OutboundCalls | undefined
  private readonly inbound: InboundCalls | undefined
  private readonly failureDetector: FailureDetector
  private readonly maxMessage: number
  private paused = false
  /** The frames that may be handled before the connection's next turn. */
  private framesLeft = FRAMES_PER_TURN
  /** When data was last received. */
  private lastReceived: number
  /** When a call was last made or seen in flight. */
  private lastUsed: number
  /** When the remote side was last told that its data arrives. */
  private lastAcknowledged: number
  private pinged = false
  private written = 0
  private writtenAt: number
  /** How long this process has been paused since the connection opened, in milliseconds. */
  private pausedMs = 0
  private turn: QueuedTurn | undefined
  private timer: Timer | undefined
  private closed: TransportError | undefined

  /** @param frames the reader used for the handshake, which may already hold further data */
  constructor(deps: LinkDeps, frames: FrameReader) {
    const { self, socket, peer, limits, hello, maxBytes } = deps
    this.deps = deps
    this.peer = peer
    this.socket = socket
    this.frames = frames
    frames.limit = MAX_FRAME_BYTES
    this.maxMessage = Math.min(hello.maxMessageBytes, limits.maxMessageBytes)
    this.unconfirmed = new UnconfirmedBytes(deps.clock, (id) => this.ping(id))
    this.outbox = new Outbox(socket, {
      maxQueue: limits.maxQueue,
      maxQueueBytes: limits.maxQueueBytes,
      maxPartialBytes: hello.maxMessageBytes,
      dropped: () => deps.counts.dropped(),
      written: ({ key }, bytes) => {
        // The other lane carries the urgent messages, which are not part of a backlog.
        if (hello.lane === 'streams') this.unconfirmed.written(key, bytes)
      },
    })
    const outbox = this.outbox
    const { maxRequests, streamWindow } = limits
    if (deps.isDialer)
      this.outbound = new OutboundCalls({
        self,
        to: peer.name,
        outbox,
        maxRequestBytes: this.maxMessage,
        maxResponseBytes: maxBytes,
        maxRequests,
        streamWindow,
        budget: deps.budgets.partialMessages(peer),
      })
    else
      this.inbound = new InboundCalls({
        ...deps,
        maxRequests: peer.isNode ? limits.maxRequests : limits.maxClientRequests,
        outbox,
        maxRequestBytes: maxBytes,
        maxResponseBytes: this.maxMessage,
        streamWindow: hello.streamWindow,
        pause: (paused) => this.pause(paused),
      })
    let written = 0
    this.failureDetector = new FailureDetector({
      clock: deps.clock,
      interval: limits.heartbeatInterval,
      isAwaited: () => this.closed === undefined && this.outbound?.isAwaited === true,
      isSending: () => {
        const before = written
        written = socket.bytesWritten
        return socket.writableLength > 0 && written !== before
      },
      ping: () => this.ping(),
      notify: () => this.outbound?.notifyUnresponsive(),
    })
    this.lastReceived = deps.clock.monotonic()
    this.writtenAt = this.lastReceived
    this.lastUsed = this.lastReceived
    this.lastAcknowledged = this.lastReceived
    this.scheduleHealthCheck()
  }

  /** Processes any data that arrived right after the handshake. */
  start(): void {
    this.received(EMPTY)
  }

  /** The reason why the link closed, or undefined while it is open. */
  get closeReason(): TransportError | undefined {
    return this.closed
  }

  send(route: RouteName, message: Uint8Array): void {
    if (message.length > this.maxMessage) this.deps.counts.dropped()
    else this.outbox.message(route, message)
  }

  /** Returns the bytes of a route's one-way messages that are queued, or written and not yet confirmed. */
  backlog(route: RouteName): number {
    return this.outbox.queuedBytes(route) + this.unconfirmed.of(route.key)
  }

  request(
    route: RouteName,
    message: Uint8Array,
    signal: AbortSignal | undefined,
    aborted: () => TransportError,
    onUnresponsive: (() => void) | undefined,
  ): Promise<Uint8Array> {
    if (this.closed !== undefined) return Promise.reject(unsent(this.closed))
    this.lastUsed = this.deps.clock.monotonic()
    const response = this.outbound!.request(route, message, signal, aborted, onUnresponsive)
    this.awaited()
    return response
  }

  /** Opens a stream. `cancel` tells the source that the reader has stopped. */
  stream(
    route: RouteName,
    message: Uint8Array,
    onUnresponsive: (() => void) | undefined,
    onProgress: ((bytes: number) => void) | undefined,
  ): { readonly reader: StreamReader; cancel(reason: Error): void } {
    if (this.closed !== undefined) throw unsent(this.closed)
    this.lastUsed = this.deps.clock.monotonic()
    const reading = this.outbound!.stream(route, message, onUnresponsive, onProgress)
    this.awaited()
    return reading
  }

  /** Checks channel access again after a membership change. */
  recheck(): void {
    this.inbound?.recheck()
  }

  /** Processes received bytes. */
  received(data: Buffer): void {
    if (this.closed !== undefined) return
    this.lastReceived = this.deps.clock.monotonic()
    this.pinged = false
    this.failureDetector.onData()
    this.deps.counts.received(data.length)
    try {
      this.frames.push(data, (frame) => {
        this.handleFrame(frame)
        if (--this.framesLeft === 0) this.awaitTurn()
        return this.isReading
      })
    } catch (error) {
      // Whatever the remote side's bytes cause, also in the handler of a message, ends only its connection.
      this.deps.counts.violation(this.peer, error)
      const message = `${this.peer.name} violated the protocol: ${messageOf(error)}`
      this.close(new TransportError('TRANSPORT_PROTOCOL', message, { node: this.peer.name }), 'PROTOCOL')
    }
  }

  /**
   * Closes the connection. In-flight calls fail with the reason, except that requests that had not started sending get
   * a retryable error.
   *
   * @param byeReason the reason sent to the remote side, or undefined if it cannot receive it
   */
  close(reason: TransportError, byeReason?: string): void {
    if (this.closed !== undefined) return
    this.closed = reason
    this.timer?.cancel()
    if (this.turn !== undefined) requestScheduler.cancel(this.turn)
    if (byeReason !== undefined) {
      // Flush the queued responses, which may still reach the remote side.
      this.outbox.flushLast()
      this.socket.write(encodeFrame(FrameType.BYE, 0, 0, Buffer.from(byeReason)))
      this.socket.end()
      this.socket.resume()
      this.deps.clock.setTimer(LINGER_MS, () => this.socket.destroy())
    }
    this.outbound?.close(reason, unsent(reason))
    this.inbound?.close(reason)
    this.outbox.close()
    this.unconfirmed.close()
    this.deps.closed(reason)
  }

  private handleFrame(frame: Frame): void {
    const { type, id } = frame
    if (type === FrameType.PING) {
      // A remote side that floods pings and reads no pongs would otherwise exhaust memory.
      if (this.outbox.controls >= MAX_QUEUED_PONGS) throw new FrameError('too many pings')
      this.outbox.control(FrameType.PONG, 0, id)
    } else if (type === FrameType.BYE) this.onBye(frame.body)
    else if (type === FrameType.PONG) this.unconfirmed.onPong(id)
    else {
      this.acknowledge()
      const calls = this.outbound ?? this.inbound!
      calls.handleFrame(frame)
    }
  }

  /** Sends a pong unasked while data arrives. On a slow link, the sender's ping may wait behind that data for longer than any timeout. */
  private acknowledge(): void {
    if (this.lastReceived - this.lastAcknowledged < this.deps.limits.heartbeatInterval || this.outbox.controls > 0) return
    this.lastAcknowledged = this.lastReceived
    this.outbox.control(FrameType.PONG, 0, 0)
  }

  private onBye(body: Buffer): void {
    const reason = body.toString('latin1', 0, 64).replace(/[^A-Z0-9_]/g, '?')
    const { name } = this.peer
    const data = { node: name, reason }
    if (reason === 'STOPPING') this.close(new TransportError('TRANSPORT_CLOSED', `${name} stopped`, data))
    else this.close(new TransportError('TRANSPORT_REFUSED', `${name} closed the connection: ${reason}`, data))
    this.socket.end()
  }

  private pause(paused: boolean): void {
    this.paused = paused
    if (paused) {
      this.socket.pause()
      return
    }
    setImmediate(() => this.resume())
  }

  /** Stops reading for a moment. Any frame takes time, also one that starts no request. */
  private awaitTurn(): void {
    const resume = (): void => {
      this.framesLeft = FRAMES_PER_TURN
      this.resume()
    }
    this.socket.pause()
    // Responses and consensus messages do not wait behind clients.
    if (this.deps.isDialer || this.peer.isOrderer) setImmediate(resume)
    else this.turn = requestScheduler.run(tenantOf(this.peer), FRAMES_PER_TURN * FRAME_COST_BYTES, resume)
  }

  private get isReading(): boolean {
    return this.closed === undefined && !this.paused && this.framesLeft > 0
  }

  private resume(): void {
    // First process the data that was buffered before the pause.
    if (this.isReading) this.received(EMPTY)
    if (this.isReading) this.socket.resume()
  }

  /** Runs the periodic health check: certificate expiry, stalled transfers, idleness and heartbeats. */
  private scheduleHealthCheck(): void {
    const { clock, limits } = this.deps
    const due = clock.monotonic() + limits.pingInterval
    this.timer = clock.setTimer(limits.pingInterval, () => {
      if (this.closed !== undefined) return
      // Time during which this process was paused does not count, because incoming data could not be read.
      const now = clock.monotonic()
      const delay = now - due
      // Cap at the current time, because that data may have been read before this timer ran.
      this.lastReceived = Math.min(now, this.lastReceived + delay)
      this.writtenAt += delay
      this.pausedMs += delay
      const { name, expiresAt } = this.peer
      if (clock.now() >= expiresAt) {
        const data = { node: name, reason: 'EXPIRED' }
        this.close(new TransportError('TRANSPORT_PEER_REFUSED', `the certificate of ${name} has expired`, data), 'EXPIRED')
        return
      }
      if (this.inbound?.isStalled(now - this.pausedMs) === true) {
        const error = new FrameError('a transfer that timed out')
        this.deps.counts.violation(this.peer, error)
        this.close(new TransportError('TRANSPORT_PROTOCOL', `${name}: ${error.message}`, { node: name }), 'PROTOCOL')
        return
      }
      if (this.isIdle()) {
        const message = `the connection to ${name} was idle`
        this.close(new TransportError('TRANSPORT_CLOSED', message, { node: name, reason: 'IDLE' }), 'STOPPING')
        return
      }
      if (this.isSilent()) {
        const message = `${name} is unresponsive (the limit for a heartbeat is ${limits.pingInterval + limits.pingTimeout} ms)`
        this.close(new TransportError('TRANSPORT_CLOSED', message, { node: name, reason: 'SILENT' }))
        this.socket.destroy()
        return
      }
      this.scheduleHealthCheck()
    })
  }

  private isIdle(): boolean {
    const { isCaller, clock, limits } = this.deps
    if (!isCaller) return false
    const now = clock.monotonic()
    if (this.outbound!.open > 0) this.lastUsed = now
    return now - this.lastUsed >= limits.callerIdleTimeout
  }

  /** Returns whether nothing was received, or no pending write made progress, for too long. It pings an idle connection. */
  private isSilent(): boolean {
    const { clock, limits } = this.deps
    const { pingInterval, pingTimeout } = limits
    const now = clock.monotonic()
    const { bytesWritten, writableLength } = this.socket
    if (bytesWritten !== this.written || writableLength === 0) {
      this.written = bytesWritten
      this.writtenAt = now
    }
    // On a slow link, the kernel accepts the next write only after many seconds, so a node that is heard from is not judged by that.
    // A client is, because its unread responses hold memory that other clients need.
    if ((this.paused || !this.peer.isNode) && now - this.writtenAt >= pingInterval + pingTimeout) return true
    if (this.paused) return false
    if (this.pinged && now - this.lastReceived >= pingInterval + pingTimeout) return true
    if (!this.pinged && now - this.lastReceived >= pingInterval) {
      this.pinged = true
      this.ping()
    }
    return false
  }

  /**
   * Starts failure detection for a new call. If the remote side is already known to be unresponsive, the caller is
   * notified immediately.
   */
  private awaited(): void {
    this.failureDetector.startChecking()
    if (this.failureDetector.isUnresponsive) microtask(() => this.outbound!.notifyUnresponsive())
  }

  private ping(id = 0): void {
    this.outbox.control(FrameType.PING, 0, id)
  }
}

const EMPTY = Buffer.alloc(0)

/** Returns the retryable error for a request that was never sent. */
function unsent(reason: TransportError): TransportError {
  if (reason.code !== 'TRANSPORT_CLOSED' && reason.code !== 'TRANSPORT_PROTOCOL') return reason
  return new TransportError('TRANSPORT_UNREACHABLE', reason.message, { ...reason.data }, { cause: reason })
}
