import { decodeError, TransportError } from '@heddle/api/transport'
import { InFlightMap } from '@heddle/api/utilities'
import { Flag, type Frame, FrameError, FrameType } from './frame.ts'
import { type Budget, Inbox } from './inbox.ts'
import type { Flow, Outbox, RouteName } from './outbox.ts'
import { StreamReader } from './stream-reader.ts'

export interface OutboundCallsDeps {
  readonly self: string
  /** The name of the remote node. */
  readonly to: string
  readonly outbox: Outbox
  /** The largest request that the remote side accepts, and the largest response that this side accepts. */
  readonly maxRequestBytes: number
  readonly maxResponseBytes: number
  readonly maxRequests: number
  readonly streamWindow: number
  /** The memory for incomplete responses. */
  readonly budget: Budget
}

interface PendingRequest {
  readonly route: RouteName
  readonly flow: Flow
  /** Cleared once it has been called. */
  onUnresponsive: (() => void) | undefined
  resolve(response: Uint8Array): void
  reject(error: Error): void
}

interface OpenStream {
  readonly route: RouteName
  readonly flow: Flow
  readonly reader: StreamReader
  readonly onUnresponsive: (() => void) | undefined
  readonly onProgress: ((bytes: number) => void) | undefined
}

/** Whether a frame is the first of several, and so begins with the length of the transfer. */
const hasLength = ({ flags }: Frame): boolean => (flags & Flag.FIRST) !== 0 && (flags & Flag.LAST) === 0

/** Sends the requests and streams of one connection, and dispatches their responses. */
export class OutboundCalls {
  private readonly deps: OutboundCallsDeps
  private readonly outbox: Outbox
  private readonly inbox: Inbox
  private readonly waiting = new InFlightMap<number, PendingRequest>()
  private readonly reading = new Map<number, OpenStream>()
  private ids = 0

  constructor(deps: OutboundCallsDeps) {
    this.deps = deps
    this.outbox = deps.outbox
    this.inbox = new Inbox(deps.maxResponseBytes, deps.budget)
  }

  /** The number of in-flight requests and streams. */
  get open(): number {
    return this.waiting.size + this.reading.size
  }

  /** Whether a request is in flight, or a stream's reader wants to know when the remote side is unresponsive. */
  get isAwaited(): boolean {
    if (this.waiting.size > 0) return true
    for (const { onUnresponsive } of this.reading.values()) if (onUnresponsive !== undefined) return true
    return false
  }

  /** Reports that the remote side is unresponsive: once per request, and every time to stream readers. */
  notifyUnresponsive(): void {
    for (const waiting of this.waiting.values()) {
      const { onUnresponsive } = waiting
      waiting.onUnresponsive = undefined
      onUnresponsive?.()
    }
    for (const { onUnresponsive } of [...this.reading.values()]) onUnresponsive?.()
  }

  /** Settles with the response, or rejects with `aborted()` if the signal aborts first. */
  request(
    route: RouteName,
    message: Uint8Array,
    signal: AbortSignal | undefined,
    aborted: () => TransportError,
    onUnresponsive: (() => void) | undefined,
  ): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const id = this.nextId(route, message)
      const flow = this.outbox.flow()
      const onAbort = (): void => {
        this.waiting.delete(id)
        this.cancel(id, flow, FrameType.RESPONSE)
        reject(aborted())
      }
      const settled = (): void => signal?.removeEventListener('abort', onAbort)
      this.waiting.set(id, {
        route,
        flow,
        onUnresponsive,
        resolve: (response) => {
          settled()
          resolve(response)
        },
        reject: (error) => {
          settled()
          reject(error)
        },
      })
      signal?.addEventListener('abort', onAbort, { once: true })
      this.outbox.put(flow, FrameType.REQUEST, id, message, { route })
    })
  }

  /** Opens a stream. `cancel` tells the source that the reader has stopped. */
  stream(
    route: RouteName,
    message: Uint8Array,
    onUnresponsive: (() => void) | undefined,
    onProgress: ((bytes: number) => void) | undefined,
  ): { readonly reader: StreamReader; cancel(reason: Error): void } {
    const id = this.nextId(route, message)
    const flow = this.outbox.flow()
    const reader = new StreamReader(this.deps.streamWindow, (bytes) => {
      const body = Buffer.allocUnsafe(4)
      body.writeUInt32BE(bytes)
      this.outbox.control(FrameType.CREDIT, 0, id, body)
    })
    this.reading.set(id, { route, flow, reader, onUnresponsive, onProgress })
    this.outbox.put(flow, FrameType.STREAM, id, message, { route })
    return {
      reader,
      cancel: (reason) => {
        reader.fail(reason)
        if (this.reading.delete(id)) this.cancel(id, flow, FrameType.ITEM)
      },
    }
  }

  /**
   * Handles a frame.
   *
   * @throws FrameError on a protocol violation
   */
  handleFrame(frame: Frame): void {
    const { type } = frame
    if (type === FrameType.RESPONSE) this.onResponse(frame)
    else if (type === FrameType.ITEM) this.item(frame)
    else if (type === FrameType.END) this.end(frame)
    else throw new FrameError(`a frame of type ${type} from the responding side`)
  }

  /**
   * Fails all in-flight calls.
   *
   * @param unsent the error for requests that had not started sending, which are safe to retry elsewhere
   */
  close(reason: TransportError, unsent: TransportError): void {
    for (const { flow, reject } of this.waiting.values()) reject(flow.length > 0 && this.outbox.drop(flow) ? unsent : reason)
    this.waiting.clear()
    for (const { reader } of this.reading.values()) reader.fail(reason)
    this.reading.clear()
    this.inbox.close()
  }

  private nextId(route: RouteName, message: Uint8Array): number {
    const { self, to, maxRequestBytes, maxRequests } = this.deps
    if (message.length > maxRequestBytes)
      throw new TransportError(
        'TRANSPORT_TOO_LARGE',
        `a message of ${message.length} bytes exceeds the limit of ${to}, which is ${maxRequestBytes}`,
        {
          bytes: message.length,
          limit: maxRequestBytes,
        },
      )
    const { open } = this
    if (open >= maxRequests)
      throw new TransportError('TRANSPORT_BUSY', `${open} requests from ${self} to ${to} are in flight`, {
        to,
        service: route.service,
      })
    do this.ids = (this.ids + 1) >>> 0
    while (this.waiting.has(this.ids) || this.reading.has(this.ids))
    return this.ids
  }

  /** Cancels a call on the remote side. A request that had not started sending is simply dropped. */
  private cancel(id: number, flow: Flow, responseType: number): void {
    const unknown = flow.length > 0 && this.outbox.drop(flow)
    this.inbox.forget(responseType, id)
    if (!unknown) this.outbox.control(FrameType.CANCEL, 0, id)
  }

  /** Returns the error for a transfer whose first frame shows that it is larger than the caller accepts. */
  private tooLarge(frame: Frame, { maxResponseBytes: limit = Infinity }: RouteName): TransportError | undefined {
    const bytes = hasLength(frame) && frame.body.length >= 4 ? frame.body.readUInt32BE(0) : frame.body.length
    if (bytes <= limit) return undefined
    const message = `a response of ${bytes} bytes from ${this.deps.to} exceeds the limit of ${limit}`
    return new TransportError('TRANSPORT_TOO_LARGE', message, { bytes, limit })
  }

  private onResponse(frame: Frame): void {
    const { flags, id } = frame
    const waiting = this.waiting.get(id)
    // The request was canceled while its response was in transit.
    if (waiting === undefined) return
    const refusal = this.tooLarge(frame, waiting.route)
    if (refusal !== undefined) {
      this.waiting.delete(id)
      this.cancel(id, waiting.flow, FrameType.RESPONSE)
      waiting.reject(refusal)
      return
    }
    const arrived = this.inbox.take(frame)
    if (arrived === undefined) return
    this.waiting.delete(id)
    if ((flags & Flag.ERROR) === 0) waiting.resolve(arrived.data)
    else waiting.reject(decodeError(arrived.data, { to: this.deps.to, ...waiting.route }))
  }

  private item(frame: Frame): void {
    const { id, body } = frame
    const reading = this.reading.get(id)
    if (reading === undefined) return
    const refusal = this.tooLarge(frame, reading.route)
    if (refusal !== undefined) {
      this.reading.delete(id)
      this.cancel(id, reading.flow, FrameType.ITEM)
      reading.reader.end(refusal)
      return
    }
    const arrived = this.inbox.take(frame)
    const bytes = body.length - (hasLength(frame) ? 4 : 0)
    if (!reading.reader.arrived(bytes)) throw new FrameError('stream data beyond the granted credit')
    reading.onProgress?.(bytes)
    if (arrived !== undefined) reading.reader.item(arrived.data)
  }

  private end(frame: Frame): void {
    const { flags, id } = frame
    const reading = this.reading.get(id)
    if (reading === undefined) return
    const arrived = this.inbox.take(frame)
    const failed = (flags & Flag.ERROR) !== 0
    if (arrived === undefined || (!failed && this.inbox.has(FrameType.ITEM, id)))
      throw new FrameError('a stream that ends in the middle of an item')
    this.inbox.forget(FrameType.ITEM, id)
    this.reading.delete(id)
    reading.reader.end(failed ? decodeError(arrived.data, { to: this.deps.to, ...reading.route }) : undefined)
  }
}
