import { backoffDelay } from '@heddle/api/internal/concurrency/backoff'
import type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
import { type InFlightHandle, InFlightSet } from '@heddle/api/internal/concurrency/in-flight'
import { HEARTBEAT_INTERVAL_MS } from '../protocol/limits.ts'
import { ALLOW_CONFLICTS, IDENTIFY, SESSION } from '../protocol/session.ts'
import { Status } from '../protocol/status.ts'
import { ClientSession, type FollowUp, type OutgoingCall } from './client-session.ts'
import type { GrpcChannel } from './grpc-channel.ts'
import {
  ABANDON_AFTER_MS,
  MAX_SESSION_BACKOFF_MS,
  MIN_DOWNLOAD_BYTES,
  MIN_REDIAL_MS,
  MIN_UPLOAD_BYTES_PER_MS,
  PROBE_AFTER_MS,
  PROBE_TIMEOUT_MS,
  SLOW_PEER_MS,
  TICK_MS,
} from './limits.ts'
import { isNotConnected } from './step-errors.ts'

/** When the next session with a peer may be opened. It outlives the links to that peer. */
export interface SessionSchedule {
  /** On the `performance.now` clock. Infinity turns sessions off. */
  notBefore: number
  /** The number of sessions in a row that failed. */
  failures: number
}

/** A call or stream that uses a link. */
export interface LinkUser {
  /** Whether the user expects a response soon. A stream does not. */
  readonly isCall: boolean
  /** Called on each tick while the peer does not answer. */
  onSlow(problem: string): void
}

const HEARTBEAT = { path: IDENTIFY, request: new Uint8Array(0), timeoutMs: 2 * ABANDON_AFTER_MS, allowsConflicts: false }

/** Measures how long nothing has been heard. It counts ticks, so the time in which the client's own event loop was blocked does not count. */
class Silence {
  private quietMs = 0
  /** Undefined unless a heartbeat has been requested. */
  unansweredMs: number | undefined

  constructor(private readonly requestHeartbeat: () => void) {}

  /** Begins the wait for a heartbeat again. */
  extend(): void {
    if (this.unansweredMs !== undefined) this.unansweredMs = 0
  }

  end(): void {
    this.quietMs = 0
    this.unansweredMs = undefined
  }

  /** Returns the milliseconds for which a request for a heartbeat has gone unanswered. */
  tick(heartbeatAfterMs: number): number {
    this.quietMs += TICK_MS
    if (this.unansweredMs !== undefined) this.unansweredMs += TICK_MS
    else if (this.quietMs > heartbeatAfterMs) {
      this.unansweredMs = 0
      this.requestHeartbeat()
    }
    return this.unansweredMs ?? 0
  }
}

/**
 * A connection to one peer, with its session and its failure detector.
 *
 * When the peer has been silent for a moment, the link asks for a heartbeat. It does so with a call, which any server answers if only with
 * UNIMPLEMENTED. A ping would be answered by the nearest proxy, and Fabric allows only one a minute.
 */
export class PeerLink {
  readonly channel: GrpcChannel
  /** By channel, the number of blocks that the peer at the other end is known to have committed. */
  readonly heights = new Map<string, number>()
  /** Aborted when the peer has been silent for so long that the connection may be dead. */
  readonly abandoned = new AbortController()
  /** Undefined while there is none. It may still be opening. */
  session: ClientSession | undefined
  /** Whether new calls must use another link. */
  isRetired = false
  /** The number of times that the peer was heard. */
  timesHeard = 0
  private readonly users = new InFlightSet<LinkUser>()
  private readonly createdAt = performance.now()
  private timer: NodeJS.Timeout | undefined
  private retirement: NodeJS.Timeout | undefined
  /** What the first calls wait for, so that they need not be ordinary ones. */
  private opening: Promise<unknown> | undefined
  private calls = 0
  /** The size of the requests of the open calls, which may not have arrived yet. */
  private requestBytes = 0
  /** What the channel had read when the wait for a heartbeat began. */
  private bytesReadAtHeartbeat = 0
  private probe: GrpcChannel | undefined
  private answersElsewhere = false
  private readonly peerSilence = new Silence(() => this.askPeer())
  /** A session can stall although its peer answers. nginx does that to a stream that exceeds its limit. */
  private sessionSilence: Silence | undefined

  constructor(
    private readonly dial: () => GrpcChannel,
    private readonly schedule: SessionSchedule,
  ) {
    this.channel = dial()
    this.channel.onDisconnected = () => this.heights.clear()
  }

  /** Adds a user, which keeps the link open and the process alive until `leave`. */
  enter(user: LinkUser): InFlightHandle<LinkUser> {
    this.timer ??= setInterval(() => this.tick(), TICK_MS)
    if (this.users.size === 0) this.timer.ref()
    if (user.isCall) this.calls++
    return this.users.add(user)
  }

  leave(entered: InFlightHandle<LinkUser>): void {
    if (!this.users.delete(entered)) return
    if (entered.entry.isCall) this.calls--
    if (this.users.size === 0) this.rest()
  }

  /** Closes the link once it has no users. */
  retire(): void {
    this.isRetired = true
    if (this.users.size === 0) this.rest()
  }

  /** Retires a link that has failed to connect. A new one connects at once, where grpc-js would fail calls for up to two seconds. */
  onNotConnected(): void {
    const remainingMs = this.createdAt + MIN_REDIAL_MS - performance.now()
    if (remainingMs <= 0) this.retire()
    else this.retirement ??= setTimeout(() => this.retire(), remainingMs).unref()
  }

  /** Opens a session if one is due. Returns what to wait for before calling, if anything. */
  prepare(): Promise<unknown> | undefined {
    if (this.session === undefined && performance.now() >= this.schedule.notBefore) this.openSession()
    return this.opening
  }

  /** Makes a unary call, in the session if that accepts it. A follow-up is sent only in the session. */
  async call(call: OutgoingCall, cancellation?: Cancellation, followUp?: FollowUp): Promise<Uint8Array> {
    const { path, request, timeoutMs, allowsConflicts } = call
    this.requestBytes += request.length
    try {
      if (this.session?.accepts(request)) return await this.session.call(call, cancellation, followUp)
      const flag = allowsConflicts ? ALLOW_CONFLICTS : undefined
      const response = await this.channel.unary(path, request, timeoutMs, cancellation, flag)
      this.heard()
      return response
    } finally {
      this.requestBytes -= request.length
    }
  }

  /** Notes that the peer has sent something. */
  heard(): void {
    this.timesHeard++
    this.peerSilence.end()
  }

  private openSession(): void {
    const { schedule } = this
    const openedAt = performance.now()
    const session: ClientSession = new ClientSession(this.channel.duplex(SESSION), {
      onHeard: () => {
        this.heard()
        if (this.session !== session) return
        this.sessionSilence ??= new Silence(() => void session.call(HEARTBEAT).catch(() => {}))
        this.sessionSilence.end()
      },
      onClosed: (failure) => {
        this.session = undefined
        this.sessionSilence = undefined
        this.heights.clear()
        if (failure !== undefined && isNotConnected(failure)) return
        // A peer without sessions, or a proxy that keeps ending them, is tried less and less often.
        const now = performance.now()
        if (failure === undefined || now - openedAt > MAX_SESSION_BACKOFF_MS) schedule.failures = 0
        schedule.notBefore = now + backoffDelay(2 * schedule.failures++, TICK_MS, MAX_SESSION_BACKOFF_MS)
      },
    })
    this.session = session
    if (schedule.failures > 0) return
    // A proxy that cannot stream gives no answer at all.
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, TICK_MS)
    this.opening = Promise.race([session.settled, promise]).finally(() => {
      clearTimeout(timer)
      this.opening = undefined
    })
  }

  private tick(): void {
    if (this.users.size === 0) this.rest()
    // On a slow link, the heartbeat waits behind a large block or result.
    if (this.peerSilence.unansweredMs !== undefined && this.channel.bytesRead - this.bytesReadAtHeartbeat >= MIN_DOWNLOAD_BYTES) {
      this.bytesReadAtHeartbeat = this.channel.bytesRead
      this.peerSilence.extend()
      this.sessionSilence?.extend()
    }
    const heartbeatAfterMs = this.calls > 0 ? TICK_MS : HEARTBEAT_INTERVAL_MS
    const unansweredMs = this.peerSilence.tick(heartbeatAfterMs)
    const isSessionSlow = (this.sessionSilence?.tick(heartbeatAfterMs) ?? 0) >= SLOW_PEER_MS
    if (isSessionSlow && unansweredMs === 0) this.session?.end(new Error('it has stalled'))
    if (unansweredMs >= PROBE_AFTER_MS) void this.checkConnection()
    // Another peer must not take over from one that is known to work.
    if (unansweredMs < (this.answersElsewhere ? ABANDON_AFTER_MS : SLOW_PEER_MS)) return
    const problem = `no answer to a heartbeat for ${unansweredMs} ms${this.channel.route}`
    for (const user of this.users.all()) user.onSlow(problem)
    if (unansweredMs < ABANDON_AFTER_MS) return
    this.retire()
    this.abandoned.abort(new Error(problem))
  }

  /**
   * A connection can die without a sound, as when a laptop sleeps or a NAT forgets it. If the peer answers on a new connection while nothing
   * arrives on this one, this one is broken off, and its users repeat their calls.
   */
  private async checkConnection(): Promise<void> {
    if (this.users.size === 0) return this.retire()
    if (!this.answersElsewhere) {
      if (this.probe !== undefined) return
      this.probe = this.dial()
      const answers = await this.probe.unary(IDENTIFY, HEARTBEAT.request, PROBE_TIMEOUT_MS).then(
        () => true,
        ({ code }) => code === Status.UNIMPLEMENTED,
      )
      this.probe.destroy()
      this.probe = undefined
      if (!answers || (this.peerSilence.unansweredMs ?? 0) < PROBE_AFTER_MS) return
      this.answersElsewhere = true
      this.retire()
    }
    // The heartbeat may only be waiting behind an upload, and the system does not tell how far that has come.
    if (this.peerSilence.unansweredMs! * MIN_UPLOAD_BYTES_PER_MS >= this.requestBytes) this.channel.disconnect()
  }

  private askPeer(): void {
    this.bytesReadAtHeartbeat = this.channel.bytesRead
    this.channel.unary(IDENTIFY, HEARTBEAT.request, HEARTBEAT.timeoutMs).then(
      () => this.heard(),
      (error) => (isNotConnected(error) ? this.retire() : this.heard()),
    )
  }

  private rest(): void {
    // An application that forgets to close its gateway must still be able to exit, although the session is an open call.
    this.timer?.unref()
    this.channel.unref()
    this.probe?.destroy()
    if (!this.isRetired) return
    clearInterval(this.timer)
    this.session?.end(new Error('the connection was closed'))
    this.channel.destroy()
  }
}
