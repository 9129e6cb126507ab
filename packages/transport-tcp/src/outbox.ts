import {
  CHUNK_BYTES,
  encodeFrame,
  encodeRoute,
  Flag,
  FrameType,
  HEADER_BYTES,
  MAX_ROUTES,
  NEXT_CHUNK_BYTES,
  writeHeader,
} from './frame.ts'

/** The part of a socket that an outbox writes to. */
export interface ByteSink {
  /** @param done called when the buffer may be reused, with an error if the write failed */
  write(bytes: Uint8Array, done: (error?: Error | null) => void): unknown
}

/** One outbound message, request, response or stream item. */
interface Transfer {
  readonly type: number
  readonly flags: number
  readonly id: number
  readonly data: Uint8Array
  /** The service and channel, for a transfer that this side initiates. */
  readonly route: RouteName | undefined
  /** The number of bytes already sent. */
  offset: number
  started: boolean
  /** Called when the last byte has been handed to the socket. */
  readonly onSent: (() => void) | undefined
}

export interface RouteName {
  readonly key: string
  readonly service: string
  readonly channel: string
  /** See `Route.maxResponseBytes`. It is not sent. */
  readonly maxResponseBytes?: number
}

/** A sequence of transfers that are sent in order. Flows are served round-robin. */
export interface Flow {
  /** The number of bytes that may still be sent. A stream's reader replenishes it. */
  credit: number
  /** The number of queued bytes. */
  readonly bytes: number
  /** The number of queued transfers. */
  readonly length: number
}

class TransferFlow implements Flow {
  credit = Number.POSITIVE_INFINITY
  bytes = 0
  scheduled = false
  private queue: Transfer[] = []
  private head = 0

  get length(): number {
    return this.queue.length - this.head
  }

  get first(): Transfer | undefined {
    return this.queue[this.head]
  }

  /** The number of queued bytes of stream items, excluding a trailing END. */
  get itemBytes(): number {
    const last = this.queue.at(-1)
    return last === undefined || last.type === FrameType.ITEM ? this.bytes : this.bytes - last.data.length
  }

  push(transfer: Transfer): void {
    this.queue.push(transfer)
    this.bytes += transfer.data.length
  }

  shift(): void {
    this.queue[this.head++] = undefined as never
    if (this.head === this.queue.length) {
      this.queue.length = 0
      this.head = 0
    } else if (this.head > 1024 && this.head * 2 > this.queue.length) {
      this.queue = this.queue.slice(this.head)
      this.head = 0
    }
  }

  clear(): void {
    this.queue = []
    this.head = 0
    this.bytes = 0
  }

  /** Removes and returns the oldest transfer that has not started, or undefined if there is none. */
  dropOldest(): Transfer | undefined {
    const first = this.first
    if (first === undefined) return undefined
    if (!first.started) {
      this.shift()
      this.bytes -= first.data.length
      return first
    }
    const second = this.queue[this.head + 1]
    if (second === undefined) return undefined
    this.queue[this.head + 1] = first
    this.shift()
    this.bytes -= second.data.length
    return second
  }
}

export interface OutboxOptions {
  readonly maxQueue: number
  readonly maxQueueBytes: number
  /** Maximum total size of the multi-frame transfers in flight, for which the remote side reserves memory. */
  readonly maxPartialBytes: number
  /** Called when a message is dropped because the receiver is slow. */
  readonly dropped: () => void
  /** Called when bytes of a one-way message leave the queue. A control frame that it queues follows them in the same write. */
  readonly written?: (route: RouteName, bytes: number) => void
}

/**
 * The target size of one write. Only one write is in flight at a time. Data that is queued meanwhile goes into the next
 * write as one contiguous buffer, and control frames can still move ahead of it.
 */
const BATCH_BYTES = 256 * 1024
/** How far a batch may exceed that size: small frames up to one record, one more frame, and their route names. */
const BATCH_OVERFLOW_BYTES = 48 * 1024
/** The initial size of a connection's batch buffer. Most connections never need more. */
const INITIAL_BATCH_BYTES = 16 * 1024

/** The buffer in which the frames of one write are assembled. It is reused once the write has completed. */
class Batch {
  used = 0
  private buffer = Buffer.allocUnsafeSlow(INITIAL_BATCH_BYTES)

  header(type: number, flags: number, id: number, bodyLength: number): void {
    this.reserve(HEADER_BYTES)
    this.used = writeHeader(this.buffer, this.used, type, flags, id, bodyLength)
  }

  uint16(value: number): void {
    this.reserve(2)
    this.used = this.buffer.writeUInt16BE(value, this.used)
  }

  uint32(value: number): void {
    this.reserve(4)
    this.used = this.buffer.writeUInt32BE(value, this.used)
  }

  add(bytes: Uint8Array): void {
    this.reserve(bytes.length)
    this.buffer.set(bytes, this.used)
    this.used += bytes.length
  }

  /** Returns the contents and resets the batch. The view is valid until more data is added. */
  take(): Buffer {
    const view = this.buffer.subarray(0, this.used)
    this.used = 0
    return view
  }

  private reserve(length: number): void {
    if (this.used + length <= this.buffer.length) return
    const larger = Buffer.allocUnsafeSlow(Math.min(this.buffer.length * 4, BATCH_BYTES + BATCH_OVERFLOW_BYTES))
    larger.set(this.buffer.subarray(0, this.used))
    this.buffer = larger
  }
}

/**
 * The send queue of one connection. Everything queued in one event loop iteration is sent in one write. Flows are
 * interleaved chunk by chunk, so that a large transfer does not block small ones.
 */
export class Outbox {
  private readonly sink: ByteSink
  private readonly options: OutboxOptions
  private controlFrames: Buffer[] = []
  private ready: TransferFlow[] = []
  /** The flows whose next transfer is large and must wait for other large transfers to finish. */
  private waiting: TransferFlow[] = []
  private partialBytes = 0
  private readonly messages = new Map<string, TransferFlow>()
  private readonly routes = new Map<string, number>()
  private queuedItemBytes = 0
  private messageCount = 0
  private messageBytes = 0
  private flowIds = 0
  private batch = new Batch()
  private scheduled = false
  private isWriting = false
  private closed = false

  constructor(sink: ByteSink, options: OutboxOptions) {
    this.sink = sink
    this.options = options
  }

  /** The number of queued one-way messages. */
  get queued(): number {
    return this.messageCount
  }

  /** Returns the number of queued bytes of a route's one-way messages. */
  queuedBytes(route: RouteName): number {
    return this.messages.get(route.key)?.bytes ?? 0
  }

  /** The number of queued bytes of stream items. */
  get itemBytes(): number {
    return this.queuedItemBytes
  }

  /** The number of queued control frames. */
  get controls(): number {
    return this.controlFrames.length
  }

  /** Queues a control frame, which is sent before all transfers. */
  control(type: number, flags: number, id: number, body?: Uint8Array): void {
    if (this.closed) return
    this.controlFrames.push(encodeFrame(type, flags, id, body))
    this.schedule()
  }

  /** Queues a one-way message, and drops the oldest if the queue is full. Messages on one route keep their order. */
  message(route: RouteName, data: Uint8Array): void {
    if (this.closed) return
    const { maxQueue, maxQueueBytes } = this.options
    while (this.messageCount >= maxQueue || (this.messageCount > 0 && this.messageBytes + data.length > maxQueueBytes))
      if (!this.dropOldest(this.messageCount >= maxQueue)) break
    let flow = this.messages.get(route.key)
    if (flow === undefined) {
      flow = new TransferFlow()
      this.messages.set(route.key, flow)
    }
    this.messageCount++
    this.messageBytes += data.length
    const id = flow.first === undefined ? this.nextFlowId() : flow.first.id
    flow.push({ type: FrameType.MESSAGE, flags: 0, id, data, route, offset: 0, started: false, onSent: undefined })
    this.offer(flow)
  }

  /** Creates a flow for one request, one response, or the items of one stream. */
  flow(credit = Number.POSITIVE_INFINITY): Flow {
    const flow = new TransferFlow()
    flow.credit = credit
    return flow
  }

  put(
    flow: Flow,
    type: number,
    id: number,
    data: Uint8Array,
    { flags = 0, route, onSent }: { flags?: number; route?: RouteName; onSent?: () => void } = {},
  ): void {
    if (this.closed) return
    const own = flow as TransferFlow
    if (type === FrameType.ITEM) this.queuedItemBytes += data.length
    own.push({ type, flags, id, data, route, offset: 0, started: false, onSent })
    this.offer(own)
  }

  /** Grants a stream more credit. */
  credit(flow: Flow, bytes: number): void {
    flow.credit += bytes
    this.offer(flow as TransferFlow)
  }

  /** Discards a canceled flow, including a partly sent transfer. Returns true if none of it had started. */
  drop(flow: Flow): boolean {
    const own = flow as TransferFlow
    const { first } = own
    const begun = first?.started === true
    if (first?.type === FrameType.ITEM) this.queuedItemBytes -= own.itemBytes
    own.clear()
    if (first !== undefined && begun && first.data.length > CHUNK_BYTES) this.large(-first.data.length)
    return !begun
  }

  /** Writes queued data to the socket, unless a write is still in flight. */
  flush(): void {
    if (this.closed || this.isWriting) return
    this.fill()
    if (this.batch.used === 0) return
    this.isWriting = true
    this.sink.write(this.batch.take(), this.onWritten)
  }

  /** Writes one final batch, even if a write is in flight. Nothing is sent afterward. */
  flushLast(): void {
    if (this.closed) return
    // The in-flight write still uses the current buffer.
    if (this.isWriting) this.batch = new Batch()
    this.fill()
    if (this.batch.used > 0) this.sink.write(this.batch.take(), () => {})
    this.isWriting = true
  }

  private readonly onWritten = (error?: Error | null): void => {
    // After a write error, the socket is about to be closed.
    if (error !== undefined && error !== null) return
    this.isWriting = false
    this.flush()
  }

  private fill(): void {
    const batch = this.batch
    while (batch.used < BATCH_BYTES && (this.controlFrames.length > 0 || this.ready.length > 0)) {
      let controls = 0
      for (const frame of this.controlFrames) {
        if (batch.used >= BATCH_BYTES) break
        batch.add(frame)
        controls++
      }
      this.controlFrames = controls === this.controlFrames.length ? [] : this.controlFrames.slice(controls)
      while (batch.used < BATCH_BYTES && this.controlFrames.length === 0) {
        const flow = this.ready.shift()
        if (flow === undefined) break
        this.chunk(flow)
      }
    }
  }

  close(): void {
    this.closed = true
    this.controlFrames = []
    this.ready = []
    this.waiting = []
    this.messages.clear()
  }

  /** Adds a flow's next chunk to the batch: one frame of a large transfer, or small transfers up to the same size. */
  private chunk(flow: TransferFlow): void {
    flow.scheduled = false
    const batch = this.batch
    const most = batch.used + CHUNK_BYTES
    for (let transfer = flow.first; transfer !== undefined && batch.used < most; transfer = flow.first) {
      const { data, type, started } = transfer
      const counts = type === FrameType.ITEM
      const left = data.length - transfer.offset
      // The stream is out of credit. The next credit reschedules it.
      if (counts && left > 0 && flow.credit <= 0) return
      if (!started && data.length > CHUNK_BYTES) {
        if (this.partialBytes > 0 && this.partialBytes + data.length > this.options.maxPartialBytes) {
          this.waiting.push(flow)
          flow.scheduled = true
          return
        }
        this.partialBytes += data.length
      }
      const length = Math.min(left, started ? NEXT_CHUNK_BYTES : CHUNK_BYTES, counts ? flow.credit : NEXT_CHUNK_BYTES)
      const last = length === left
      this.emit(transfer, length, last)
      transfer.offset += length
      transfer.started = true
      flow.bytes -= length
      if (type === FrameType.MESSAGE) this.options.written?.(transfer.route!, length)
      if (counts) {
        flow.credit -= length
        this.queuedItemBytes -= length
      }
      if (!last) break
      flow.shift()
      if (type === FrameType.MESSAGE) {
        this.messageCount--
        this.messageBytes -= data.length
      }
      if (data.length > CHUNK_BYTES) this.large(-data.length)
      transfer.onSent?.()
    }
    this.offer(flow)
  }

  private large(change: number): void {
    this.partialBytes += change
    const waiting = this.waiting
    if (waiting.length === 0) return
    this.waiting = []
    for (const flow of waiting) flow.scheduled = false
    for (const flow of waiting) this.offer(flow)
  }

  private emit(transfer: Transfer, length: number, last: boolean): void {
    const { type, id, data, route, offset, started } = transfer
    const batch = this.batch
    let flags = transfer.flags | (last ? Flag.LAST : 0)
    let extra = 0
    let number = 0
    if (!started) {
      flags |= Flag.FIRST
      if (route !== undefined) {
        number = this.routes.get(route.key) ?? this.name(route)
        extra += 2
      }
      if (!last) extra += 4
    }
    batch.header(type, flags, id, extra + length)
    if (!started && route !== undefined) batch.uint16(number)
    if (!started && !last) batch.uint32(data.length)
    batch.add(length === data.length ? data : data.subarray(offset, offset + length))
  }

  /** Assigns a number to a route. When all numbers are in use, they are reassigned; each stays valid until it is named again. */
  private name(route: RouteName): number {
    if (this.routes.size >= MAX_ROUTES) this.routes.clear()
    const number = this.routes.size
    this.routes.set(route.key, number)
    this.batch.add(encodeFrame(FrameType.ROUTE, 0, number, encodeRoute(route.service, route.channel)))
    return number
  }

  private nextFlowId(): number {
    this.flowIds = (this.flowIds + 1) >>> 0
    return this.flowIds
  }

  private offer(flow: TransferFlow): void {
    const { first } = flow
    if (first === undefined || flow.scheduled || this.closed) return
    if (flow.credit <= 0 && first.type === FrameType.ITEM && first.data.length > first.offset) return
    flow.scheduled = true
    this.ready.push(flow)
    this.schedule()
  }

  /** Schedules one flush for the end of the current event loop iteration. */
  private schedule(): void {
    if (this.scheduled) return
    this.scheduled = true
    setImmediate(() => {
      this.scheduled = false
      this.flush()
    })
  }

  private dropOldest(byCount: boolean): boolean {
    let largest: TransferFlow | undefined
    for (const flow of this.messages.values())
      if (largest === undefined || (byCount ? flow.length > largest.length : flow.bytes > largest.bytes)) largest = flow
    const dropped = largest?.dropOldest()
    if (dropped === undefined) return false
    this.messageCount--
    this.messageBytes -= dropped.data.length
    this.options.dropped()
    return true
  }
}
