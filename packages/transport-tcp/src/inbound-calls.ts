import {
  type Admission,
  type Admitted,
  encodeError,
  type Handlers,
  requestScheduler,
  TransportError,
} from '@heddle/api/transport'
import { BoundedMap, InFlightMap, type Lease, type Reservation, type Tenant } from '@heddle/api/utilities'
import { type CallerBudgets, tenantOf } from './caller-budgets.ts'
import { Flag, type Frame, FrameError, FrameType } from './frame.ts'
import { type CompleteTransfer, type InboundRoute, Inbox } from './inbox.ts'
import { MAX_CACHED_ADMISSIONS, MIN_COUNTED_RESPONSE_BYTES, type TcpLimits } from './limits.ts'
import type { Flow, Outbox } from './outbox.ts'
import { StreamSource } from './stream-source.ts'

export interface InboundCallsDeps {
  readonly self: string
  readonly peer: Admitted
  readonly outbox: Outbox
  readonly handlers: Handlers
  readonly onChannel: Admission['onChannel']
  readonly limits: TcpLimits
  /** Maximum number of concurrent inbound requests and streams. */
  readonly maxRequests: number
  /** The largest request that this side accepts, and the largest response that the remote side accepts. */
  readonly maxRequestBytes: number
  readonly maxResponseBytes: number
  /** The number of stream bytes that the remote side accepts before it grants more credit. */
  readonly streamWindow: number
  readonly budgets: CallerBudgets
  /** Pauses or resumes reading from the connection. */
  readonly pause: (paused: boolean) => void
}

interface QueuedResponse {
  readonly flow: Flow
  readonly size: number
  readonly memory: Lease | undefined
}

const NEVER = new AbortController().signal

/** Handles the inbound messages, requests and streams of one connection, and sends the responses. */
export class InboundCalls {
  private readonly deps: InboundCallsDeps
  private readonly outbox: Outbox
  private readonly inbox: Inbox
  private readonly tenant: Tenant
  /** The in-flight requests, each with its response once that is queued for sending. */
  private readonly requests = new Map<number, QueuedResponse | undefined>()
  /** The abort controllers of requests whose handler takes a signal. */
  private readonly aborts = new InFlightMap<number, AbortController>()
  private readonly sources = new Map<
    number,
    { readonly source: StreamSource; readonly channel: string; readonly mspId: string }
  >()
  /** Who the caller is on each channel, or null if it is not a member. Cached until the membership changes. */
  private readonly callers = new BoundedMap<string, Admitted | null>(MAX_CACHED_ADMISSIONS)
  /** The requests and streams that wait for their turn. Their bytes are in the budget. */
  private readonly waiting = new InFlightMap<number, { readonly reservation: Reservation; readonly size: number }>()
  /** The requests whose handler is running. A canceled one still counts, because the work goes on. */
  private running = 0
  /** The size of the requests that wait for their turn. */
  private waitingBytes = 0
  private responseBytes = 0
  private paused = false
  private sourcesFull = false
  private closed = false

  constructor(deps: InboundCallsDeps) {
    this.deps = deps
    this.outbox = deps.outbox
    this.tenant = tenantOf(deps.peer)
    this.inbox = new Inbox(deps.maxRequestBytes, deps.budgets.partialMessages(deps.peer))
  }

  /**
   * Handles a frame.
   *
   * @throws FrameError on a protocol violation
   */
  handleFrame(frame: Frame): void {
    switch (frame.type) {
      case FrameType.MESSAGE:
      case FrameType.REQUEST:
      case FrameType.STREAM: {
        const arrived = this.inbox.take(frame)
        if (arrived === undefined) return
        if (frame.type === FrameType.MESSAGE) this.message(arrived)
        else if (frame.type === FrameType.REQUEST) this.request(arrived)
        else this.stream(arrived)
        return
      }
      case FrameType.ROUTE:
        this.inbox.route(frame)
        return
      case FrameType.CANCEL:
        this.onCancel(frame.id)
        return
      case FrameType.CREDIT: {
        if (frame.body.length !== 4) throw new FrameError('a malformed credit frame')
        const source = this.sources.get(frame.id)?.source
        if (source !== undefined) this.outbox.credit(source.flow, frame.body.readUInt32BE(0))
        return
      }
      default:
        throw new FrameError(`a frame of type ${frame.type} from the calling side`)
    }
  }

  /** Checks channel access again after a membership change, including for open streams. */
  recheck(): void {
    this.callers.clear()
    for (const { source, channel, mspId } of [...this.sources.values()])
      if (this.callerOn(channel)?.mspId !== mspId) source.fail(this.notAdmitted(channel))
  }

  /** Returns whether a client has left a message incomplete for too long. */
  isStalled(now: number): boolean {
    const { peer, limits } = this.deps
    return !peer.isNode && this.inbox.isStalled(now, limits.clientTransferTimeout)
  }

  close(reason: TransportError): void {
    this.closed = true
    for (const id of this.waiting.keys()) this.stopWaiting(id)
    for (const { source } of this.sources.values()) source.stop(reason)
    this.sources.clear()
    for (const abort of this.aborts.values()) abort.abort(reason)
    this.aborts.clear()
    for (const response of this.requests.values()) response?.memory?.release()
    this.requests.clear()
    this.inbox.close()
  }

  private message({ route, data }: CompleteTransfer): void {
    const handler = this.deps.handlers.messages.get(route!.key)
    const caller = handler && this.callerOn(route!.channel)
    if (handler && caller) handler(caller, data)
  }

  private request({ id, route, data }: CompleteTransfer): void {
    this.checkFree(id)
    const { requests } = this.deps.handlers
    const refusal = this.refusalOf(route!, requests)
    if (refusal !== undefined) return void this.respond(id, undefined, refusal)
    const caller = this.callerOn(route!.channel)!
    const handler = requests.get(route!.key)!
    this.requests.set(id, undefined)
    this.reserve(id, data.length).inTurn(data.length, async () => {
      this.stopWaiting(id)
      this.running++
      try {
        this.respond(id, await handler(caller, data, this.signalFor(id, handler.length)), undefined)
      } catch (error) {
        this.respond(id, undefined, error ?? new Error('the request failed'))
      }
      this.running--
    })
  }

  /** Returns the reservation of a request or a stream that is about to wait for its turn. */
  private reserve(id: number, size: number): Reservation {
    const reservation = this.reservationFor(id)
    this.waiting.set(id, { reservation, size })
    this.waitingBytes += size
    this.throttle()
    return reservation
  }

  private reservationFor(id: number): Reservation {
    const { self, budgets, limits } = this.deps
    return budgets.requests.reserve({ tenant: this.tenant }, () => {
      this.stopWaiting(id)
      budgets.refused('maxOpenRequestBytes')
      const error = overShare(self, limits, 'maxOpenRequestBytes', 'open requests')
      if (this.sources.has(id)) this.sources.get(id)!.source.fail(error)
      else this.respond(id, undefined, error)
    })
  }

  /** Drops a call that waits. One that has just started stays in the budget until its handler ends. */
  private stopWaiting(id: number): void {
    const call = this.waiting.get(id)
    if (call === undefined) return
    this.waiting.delete(id)
    call.reservation.release()
    this.waitingBytes -= call.size
    this.throttle()
  }

  /** Creating a signal costs more than a small request, so only a handler that declares the parameter gets its own. */
  private signalFor(id: number, parameters: number): AbortSignal {
    if (parameters < 3) return NEVER
    const abort = new AbortController()
    this.aborts.set(id, abort)
    return abort.signal
  }

  private respond(id: number, bytes: Uint8Array | undefined, error: unknown): void {
    this.aborts.delete(id)
    // The caller canceled the request, or the connection is closed.
    if (this.closed || (bytes !== undefined && !this.requests.has(id))) return
    const { self, maxResponseBytes, budgets, limits } = this.deps
    let failure = bytes !== undefined && bytes.length > maxResponseBytes ? tooLarge(bytes.length, maxResponseBytes) : error
    let memory: Lease | undefined
    if (failure === undefined && bytes!.length >= MIN_COUNTED_RESPONSE_BYTES) {
      requestScheduler.charge(this.tenant, bytes!.length)
      memory = budgets.response(this.tenant, bytes!.length)
      if (memory === undefined) failure = overShare(self, limits, 'maxUnreadResponseBytes', 'unread responses')
    }
    const body = failure === undefined ? bytes! : encodeError(failure)
    this.put(FrameType.RESPONSE, id, body, failure !== undefined, memory)
  }

  /** Queues a response. It counts against the limits until it is sent. */
  private put(type: number, id: number, body: Uint8Array, isError: boolean, memory?: Lease): void {
    const response = { flow: this.outbox.flow(), size: body.length, memory }
    // A caller that reuses the ID of a canceled request gets two responses, and must not make the first one's memory leak.
    this.drop(this.requests.get(id))
    this.requests.set(id, response)
    this.responseBytes += body.length
    const onSent = (): void => {
      this.requests.delete(id)
      this.onResponseSent(response)
    }
    this.outbox.put(response.flow, type, id, body, { flags: isError ? Flag.ERROR : 0, onSent })
    this.throttle()
  }

  private drop(response: QueuedResponse | undefined): void {
    response?.memory?.release()
    if (response === undefined || response.flow.length === 0) return
    this.outbox.drop(response.flow)
    this.onResponseSent(response)
  }

  private onResponseSent({ size, memory }: QueuedResponse): void {
    memory?.release()
    this.responseBytes -= size
    this.throttle()
  }

  /** Stops reading from a caller that does not read its responses, or whose requests pile up. It resumes at half the limits. */
  private throttle(): void {
    const { maxRequests, limits } = this.deps
    const scale = this.paused ? 0.5 : 1
    const paused =
      this.responseBytes + this.waitingBytes > limits.maxQueueBytes * scale || this.requests.size > maxRequests * 2 * scale
    if (paused === this.paused || this.closed) return
    this.paused = paused
    this.deps.pause(paused)
  }

  private stream({ id, route, data }: CompleteTransfer): void {
    this.checkFree(id)
    const { streams } = this.deps.handlers
    const refusal = this.refusalOf(route!, streams)
    if (refusal !== undefined) return void this.put(FrameType.END, id, encodeError(refusal), true)
    const source = this.createSource(id)
    const handler = streams.get(route!.key)!
    const caller = this.callerOn(route!.channel)!
    this.sources.set(id, { source, channel: route!.channel, mspId: caller.mspId })
    this.reserve(id, data.length).inTurn(data.length, async () => {
      this.stopWaiting(id)
      if (!source.signal.aborted) await source.run(() => handler(caller, data, source.signal))
    })
  }

  private createSource(id: number): StreamSource {
    const { limits, maxResponseBytes, streamWindow, peer } = this.deps
    // The streams of nodes are never shed, and their number is small.
    const backlog = peer.isNode ? undefined : this.reservationFor(id)
    const source = new StreamSource({
      id,
      outbox: this.outbox,
      credit: Math.min(streamWindow, limits.streamWindow),
      maxBytes: maxResponseBytes,
      hasRoom: () => {
        if (this.outbox.itemBytes < limits.maxQueueBytes) return true
        this.sourcesFull = true
        return false
      },
      onBacklog: (bytes) => backlog?.resize(bytes),
      sent: (one) => {
        one.wake()
        if (!this.sourcesFull || this.outbox.itemBytes >= limits.maxQueueBytes) return
        this.sourcesFull = false
        for (const { source: each } of this.sources.values()) each.wake()
      },
      // A stream counts until its END frame is sent, so a caller that reads nothing cannot open more.
      onSent: (one) => {
        if (this.sources.get(id)?.source === one) this.sources.delete(id)
        backlog?.release()
      },
    })
    source.signal.addEventListener('abort', () => backlog?.release())
    return source
  }

  private checkFree(id: number): void {
    if (this.requests.has(id) || this.sources.has(id) || this.waiting.has(id))
      throw new FrameError(`request ${id} is already in flight`)
  }

  private refusalOf(route: InboundRoute, handlers: ReadonlyMap<string, unknown>): TransportError | undefined {
    const { self, peer, maxRequests, budgets } = this.deps
    const { service, channel, key } = route
    const open = Math.max(this.running + this.waiting.size, this.requests.size + this.sources.size)
    if (open >= maxRequests) {
      budgets.refused(peer.isNode ? 'maxRequests' : 'maxClientRequests')
      const message = `${open} requests of ${peer.name} are in flight at ${self}`
      return new TransportError('TRANSPORT_BUSY', message, { to: self, service })
    }
    if (!handlers.has(key)) {
      const message = `${self} does not serve ${service} of channel ${channel}`
      return new TransportError('TRANSPORT_NO_SERVICE', message, { to: self, service, channel })
    }
    return this.callerOn(channel) === null ? this.notAdmitted(channel) : undefined
  }

  private notAdmitted(channel: string): TransportError {
    const { name } = this.deps.peer
    const data = { channel, reason: 'NO_MEMBER', node: name }
    return new TransportError('TRANSPORT_REFUSED', `${name} is not a member of channel ${channel}`, data)
  }

  private callerOn(channel: string): Admitted | null {
    let caller = this.callers.get(channel)
    if (caller === undefined) {
      caller = this.deps.onChannel(this.deps.peer, channel) ?? null
      this.callers.set(channel, caller)
    }
    return caller
  }

  private onCancel(id: number): void {
    this.stopWaiting(id)
    this.inbox.forget(FrameType.REQUEST, id)
    this.inbox.forget(FrameType.STREAM, id)
    const running = this.sources.get(id)
    if (running !== undefined) {
      this.sources.delete(id)
      running.source.stop(new TransportError('TRANSPORT_ABORTED', 'the reader closed the stream'))
      return
    }
    this.aborts.get(id)?.abort(new TransportError('TRANSPORT_ABORTED', 'the caller canceled the request'))
    this.aborts.delete(id)
    const response = this.requests.get(id)
    this.requests.delete(id)
    this.drop(response)
  }
}

function overShare(self: string, limits: TcpLimits, name: keyof TcpLimits, what: string): TransportError {
  const message = `the caller has used its share of the ${limits[name]} bytes of ${what} at ${self} (${name})`
  return new TransportError('TRANSPORT_BUSY', message, { to: self, limit: limits[name] })
}

function tooLarge(bytes: number, limit: number): TransportError {
  const data = { bytes, limit }
  return new TransportError('TRANSPORT_TOO_LARGE', `a response of ${bytes} bytes exceeds the limit of ${limit}`, data)
}
