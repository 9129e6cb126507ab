import { BoundedMap } from '../../concurrency/bounded-map.ts'
import { InFlightMap } from '../../concurrency/in-flight.ts'
import type { Services } from '../environment/services.ts'
import { TransportError } from '../environment/transport-errors.ts'
import type { Admission, Admitted } from './admission.ts'
import { Flag, type Frame, FrameError, FrameType } from './frame.ts'
import { type Budget, type CompleteTransfer, type InboundRoute, Inbox } from './inbox.ts'
import { MAX_CACHED_ADMISSIONS, type TcpLimits } from './limits.ts'
import type { Flow, Outbox } from './outbox.ts'
import { StreamSource } from './stream-source.ts'
import { encodeError } from './wire-error.ts'

export interface InboundCallsDeps {
  readonly self: string
  readonly peer: Admitted
  readonly outbox: Outbox
  readonly services: Services
  readonly onChannel: Admission['onChannel']
  readonly limits: TcpLimits
  /** Maximum number of concurrent inbound requests and streams. */
  readonly maxRequests: number
  /** The largest request that this side accepts, and the largest response that the remote side accepts. */
  readonly maxRequestBytes: number
  readonly maxResponseBytes: number
  /** The number of stream bytes that the remote side accepts before it grants more credit. */
  readonly streamWindow: number
  readonly budget: Budget | undefined
  /** Pauses or resumes reading from the connection. */
  readonly pause: (paused: boolean) => void
}

const NEVER = new AbortController().signal

/** Handles the inbound messages, requests and streams of one connection, and sends the responses. */
export class InboundCalls {
  readonly #deps: InboundCallsDeps
  readonly #outbox: Outbox
  readonly #inbox: Inbox
  /** The in-flight requests, each with its response once that is queued for sending. */
  readonly #requests = new Map<number, { readonly flow: Flow; readonly size: number } | undefined>()
  /** The abort controllers of requests whose handler takes a signal. */
  readonly #aborts = new InFlightMap<number, AbortController>()
  readonly #sources = new Map<number, { readonly source: StreamSource; readonly channel: string; readonly mspId: string }>()
  /** Who the caller is on each channel, or null if it is not a member. Cached until the membership changes. */
  readonly #callers = new BoundedMap<string, Admitted | null>(MAX_CACHED_ADMISSIONS)
  #responseBytes = 0
  #paused = false
  #sourcesFull = false
  #closed = false

  constructor(deps: InboundCallsDeps) {
    this.#deps = deps
    this.#outbox = deps.outbox
    this.#inbox = new Inbox(deps.maxRequestBytes, deps.budget)
  }

  /** Handles a frame. @throws FrameError on a protocol violation */
  handleFrame(frame: Frame): void {
    switch (frame.type) {
      case FrameType.MESSAGE:
      case FrameType.REQUEST:
      case FrameType.STREAM: {
        const arrived = this.#inbox.take(frame)
        if (arrived === undefined) return
        if (frame.type === FrameType.MESSAGE) this.#message(arrived)
        else if (frame.type === FrameType.REQUEST) this.#request(arrived)
        else this.#stream(arrived)
        return
      }
      case FrameType.ROUTE:
        this.#inbox.route(frame)
        return
      case FrameType.CANCEL:
        this.#onCancel(frame.id)
        return
      case FrameType.CREDIT: {
        if (frame.body.length !== 4) throw new FrameError('a malformed credit frame')
        const source = this.#sources.get(frame.id)?.source
        if (source !== undefined) this.#outbox.credit(source.flow, frame.body.readUInt32BE(0))
        return
      }
      default:
        throw new FrameError(`a frame of type ${frame.type} from the calling side`)
    }
  }

  /** Checks channel access again after a membership change, including for open streams. */
  recheck(): void {
    this.#callers.clear()
    for (const { source, channel, mspId } of [...this.#sources.values()])
      if (this.#callerOn(channel)?.mspId !== mspId) source.fail(this.#notAdmitted(channel))
  }

  /** Returns whether a client has left a message incomplete for too long. */
  isStalled(now: number): boolean {
    const { peer, limits } = this.#deps
    return !peer.isNode && this.#inbox.isStalled(now, limits.clientTransferTimeout)
  }

  close(reason: TransportError): void {
    this.#closed = true
    for (const { source } of this.#sources.values()) source.stop(reason)
    this.#sources.clear()
    for (const abort of this.#aborts.values()) abort.abort(reason)
    this.#aborts.clear()
    this.#requests.clear()
    this.#inbox.close()
  }

  #message({ route, data }: CompleteTransfer): void {
    const handler = this.#deps.services.messages.get(route!.key)
    const caller = handler && this.#callerOn(route!.channel)
    if (!handler || !caller) return
    try {
      handler(caller, data)
    } catch (error) {
      // Rethrow asynchronously. The handler's error crashes the process like any uncaught error, but does not interrupt
      // other frames.
      setImmediate(() => {
        throw error
      })
    }
  }

  #request({ id, route, data }: CompleteTransfer): void {
    const { services } = this.#deps
    this.#checkFree(id)
    const rejection = this.#rejection(route!, services.requests)
    if (rejection !== undefined) {
      this.#respond(id, undefined, rejection)
      return
    }
    const handler = services.requests.get(route!.key)!
    this.#requests.set(id, undefined)
    let response: Promise<Uint8Array>
    try {
      response = handler(this.#callerOn(route!.channel)!, data, this.#signalFor(id, handler.length))
    } catch (error) {
      this.#respond(id, undefined, error)
      return
    }
    response.then(
      (bytes) => this.#respond(id, bytes, undefined),
      (error: unknown) => this.#respond(id, undefined, error ?? new Error('the request failed')),
    )
  }

  /** Creating a signal costs more than a small request, so only a handler that declares the parameter gets its own. */
  #signalFor(id: number, parameters: number): AbortSignal {
    if (parameters < 3) return NEVER
    const abort = new AbortController()
    this.#aborts.set(id, abort)
    return abort.signal
  }

  #respond(id: number, bytes: Uint8Array | undefined, error: unknown): void {
    this.#aborts.delete(id)
    // The caller canceled the request, or the connection is closed.
    if (this.#closed || (bytes !== undefined && !this.#requests.has(id))) return
    const { maxResponseBytes } = this.#deps
    const failure = bytes !== undefined && bytes.length > maxResponseBytes ? tooLarge(bytes.length, maxResponseBytes) : error
    const body = failure === undefined ? bytes! : encodeError(failure)
    this.#put(FrameType.RESPONSE, id, body, failure !== undefined)
  }

  /** Queues a response. It counts against the limits until it is sent. */
  #put(type: number, id: number, body: Uint8Array, isError: boolean): void {
    const { limits, maxRequests } = this.#deps
    const flow = this.#outbox.flow()
    this.#requests.set(id, { flow, size: body.length })
    this.#responseBytes += body.length
    const onSent = (): void => {
      this.#requests.delete(id)
      this.#onResponseSent(body.length)
    }
    this.#outbox.put(flow, type, id, body, { flags: isError ? Flag.ERROR : 0, onSent })
    // Stop reading requests from a caller that does not read responses.
    if (this.#paused || (this.#responseBytes <= limits.maxQueueBytes && this.#requests.size <= maxRequests * 2)) return
    this.#paused = true
    this.#deps.pause(true)
  }

  #onResponseSent(bytes: number): void {
    this.#responseBytes -= bytes
    const { maxRequests, limits } = this.#deps
    const { maxQueueBytes } = limits
    if (!this.#paused || this.#responseBytes > maxQueueBytes / 2 || this.#requests.size > maxRequests) return
    this.#paused = false
    this.#deps.pause(false)
  }

  #stream({ id, route, data }: CompleteTransfer): void {
    this.#checkFree(id)
    const { services, limits, maxResponseBytes, streamWindow } = this.#deps
    const { channel } = route!
    const rejection = this.#rejection(route!, services.streams)
    if (rejection !== undefined) {
      this.#put(FrameType.END, id, encodeError(rejection), true)
      return
    }
    const source = new StreamSource({
      id,
      outbox: this.#outbox,
      credit: Math.min(streamWindow, limits.streamWindow),
      maxBytes: maxResponseBytes,
      hasRoom: () => {
        if (this.#outbox.itemBytes < limits.maxQueueBytes) return true
        this.#sourcesFull = true
        return false
      },
      sent: (one) => {
        one.wake()
        if (!this.#sourcesFull || this.#outbox.itemBytes >= limits.maxQueueBytes) return
        this.#sourcesFull = false
        for (const { source: each } of this.#sources.values()) each.wake()
      },
      // A stream counts until its END frame is sent, so a caller that reads nothing cannot open more.
      onSent: (one) => {
        if (this.#sources.get(id)?.source === one) this.#sources.delete(id)
      },
    })
    const handler = services.streams.get(route!.key)!
    const caller = this.#callerOn(channel)!
    this.#sources.set(id, { source, channel, mspId: caller.mspId })
    void source.run(() => handler(caller, data, source.signal))
  }

  #checkFree(id: number): void {
    if (this.#requests.has(id) || this.#sources.has(id)) throw new FrameError(`request ${id} is already in flight`)
  }

  #rejection<H>(route: InboundRoute, handlers: ReadonlyMap<string, H>): TransportError | undefined {
    const { self, peer, maxRequests } = this.#deps
    const { service, channel, key } = route
    const open = this.#requests.size + this.#sources.size
    if (open >= maxRequests) {
      const message = `${open} requests of ${peer.name} are in flight at ${self}`
      return new TransportError('TRANSPORT_BUSY', message, { to: self, service })
    }
    if (!handlers.has(key)) {
      const message = `${self} does not serve ${service} of channel ${channel}`
      return new TransportError('TRANSPORT_NO_SERVICE', message, { to: self, service, channel })
    }
    return this.#callerOn(channel) === null ? this.#notAdmitted(channel) : undefined
  }

  #notAdmitted(channel: string): TransportError {
    const { name } = this.#deps.peer
    const data = { channel, reason: 'NO_MEMBER', node: name }
    return new TransportError('TRANSPORT_REFUSED', `${name} is not a member of channel ${channel}`, data)
  }

  #callerOn(channel: string): Admitted | null {
    let caller = this.#callers.get(channel)
    if (caller === undefined) {
      caller = this.#deps.onChannel(this.#deps.peer, channel) ?? null
      this.#callers.set(channel, caller)
    }
    return caller
  }

  #onCancel(id: number): void {
    this.#inbox.forget(FrameType.REQUEST, id)
    this.#inbox.forget(FrameType.STREAM, id)
    const running = this.#sources.get(id)
    if (running !== undefined) {
      this.#sources.delete(id)
      running.source.stop(new TransportError('TRANSPORT_ABORTED', 'the reader closed the stream'))
      return
    }
    this.#aborts.get(id)?.abort(new TransportError('TRANSPORT_ABORTED', 'the caller canceled the request'))
    this.#aborts.delete(id)
    const response = this.#requests.get(id)
    this.#requests.delete(id)
    if (response === undefined || response.flow.length === 0) return
    this.#outbox.drop(response.flow)
    this.#onResponseSent(response.size)
  }
}

function tooLarge(bytes: number, limit: number): TransportError {
  const data = { bytes, limit }
  return new TransportError('TRANSPORT_TOO_LARGE', `a response of ${bytes} bytes exceeds the limit of ${limit}`, data)
}
