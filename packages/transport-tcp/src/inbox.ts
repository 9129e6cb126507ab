import { serviceKey } from '@heddle/api/transport'
import { CHUNK_BYTES, decodeRoute, Flag, type Frame, FrameError, FrameType, MAX_ROUTES } from './frame.ts'
import { MIN_CLIENT_PROGRESS_BYTES } from './limits.ts'

/** A complete message, request, response or stream item. */
export interface CompleteTransfer {
  readonly type: number
  readonly flags: number
  readonly id: number
  readonly route: InboundRoute | undefined
  readonly data: Uint8Array
}

export interface InboundRoute {
  readonly key: string
  readonly service: string
  readonly channel: string
}

/** A memory budget, in bytes, that several connections share. */
export interface Budget {
  take(bytes: number): boolean
  release(bytes: number): void
}

/** The initial buffer size when the remote side announces a large transfer. */
const INITIAL_TRANSFER_BUFFER_BYTES = 64 * 1024

/** Views smaller than this are copied, so that they do not keep the socket's larger buffer alive. */
const COPY_BELOW_BYTES = 4096

interface PartialTransfer {
  readonly route: InboundRoute | undefined
  readonly total: number
  /**
   * The data received so far. It is copied in as it arrives, because many small long-lived buffers would burden the
   * garbage collector.
   */
  buffer: Buffer
  received: number
  /** When the stall check first saw this transfer, or last saw progress. */
  since: number | undefined
}

const ROUTED: readonly number[] = [FrameType.MESSAGE, FrameType.REQUEST, FrameType.STREAM]

/** Reassembles transfers from frames, within the limits announced to the remote side. */
export class Inbox {
  private readonly maxBytes: number
  private readonly budget: Budget
  private readonly routes: (InboundRoute | undefined)[] = []
  private readonly partialTransfers = new Map<number, PartialTransfer>()
  /** The total announced size of the incomplete large transfers. */
  private reserved = 0
  private held = 0
  /** The bytes of large transfers that have arrived since the stall check last saw progress. */
  private progress = 0

  constructor(maxBytes: number, budget: Budget) {
    this.maxBytes = maxBytes
    this.budget = budget
  }

  /** The number of incomplete transfers. */
  get partials(): number {
    return this.partialTransfers.size
  }

  /** @throws FrameError */
  route({ id, body }: Frame): void {
    if (id >= MAX_ROUTES) throw new FrameError(`route ${id}`)
    const { service, channel } = decodeRoute(body)
    this.routes[id] = { key: serviceKey(service, channel), service, channel }
  }

  /**
   * Adds a frame, and returns the transfer if the frame completes it.
   *
   * @throws FrameError on a protocol violation
   */
  take({ type, flags, id, body }: Frame): CompleteTransfer | undefined {
    const first = (flags & Flag.FIRST) !== 0
    const last = (flags & Flag.LAST) !== 0
    if (first) {
      let at = 0
      let route: InboundRoute | undefined
      if (ROUTED.includes(type)) {
        if (body.length < 2) throw new FrameError('a transfer without a route')
        route = this.routes[body.readUInt16BE(0)]
        if (route === undefined) throw new FrameError('a route that was not named')
        at = 2
      }
      if (this.partialTransfers.has(partialKey(type, id))) throw new FrameError('a transfer that starts within another')
      if (last) return { type, flags, id, route, data: own(body.subarray(at)) }
      if (body.length < at + 4) throw new FrameError('a transfer without a length')
      this.begin(type, id, route, body.readUInt32BE(at), body.subarray(at + 4))
      return undefined
    }
    const key = partialKey(type, id)
    const partial = this.partialTransfers.get(key)
    if (partial === undefined) throw new FrameError('a transfer without a first frame')
    if (body.length === 0 || partial.received + body.length > partial.total)
      throw new FrameError('a transfer with a wrong length')
    this.hold(partial, body)
    if (!last) {
      if (partial.received === partial.total) throw new FrameError('a transfer without a last frame')
      return undefined
    }
    if (partial.received !== partial.total) throw new FrameError('a transfer with a wrong length')
    this.forget(type, id)
    return { type, flags, id, route: partial.route, data: plain(partial.buffer) }
  }

  /** Discards the received part of a transfer that is no longer needed. */
  forget(type: number, id: number): void {
    const key = partialKey(type, id)
    const partial = this.partialTransfers.get(key)
    if (partial === undefined) return
    this.partialTransfers.delete(key)
    if (partial.total > CHUNK_BYTES) this.reserved -= partial.total
    this.held -= partial.received
    this.budget.release(partial.received)
  }

  has(type: number, id: number): boolean {
    return this.partialTransfers.has(partialKey(type, id))
  }

  /**
   * Returns whether a transfer has been incomplete for more than `limit` milliseconds without progress. Transfers share the link, so the
   * progress of any of them counts. Call it every few seconds.
   */
  isStalled(now: number, limit: number): boolean {
    const hasProgressed = this.progress >= MIN_CLIENT_PROGRESS_BYTES
    if (hasProgressed) this.progress = 0
    for (const partial of this.partialTransfers.values()) {
      if (hasProgressed || partial.since === undefined) partial.since = now
      if (now - partial.since > limit) return true
    }
    return false
  }

  close(): void {
    this.partialTransfers.clear()
    this.budget.release(this.held)
    this.held = 0
  }

  private begin(type: number, id: number, route: InboundRoute | undefined, total: number, chunk: Buffer): void {
    if (total > this.maxBytes) throw new FrameError(`a transfer of ${total} bytes, but the limit is ${this.maxBytes}`)
    if (chunk.length === 0 || chunk.length >= total) throw new FrameError('a transfer with a wrong length')
    // Only stream items may be split although they are small, because their credit is counted in bytes.
    if (total <= CHUNK_BYTES && type !== FrameType.ITEM) throw new FrameError('a small transfer in several frames')
    if (total > CHUNK_BYTES) {
      if (this.reserved > 0 && this.reserved + total > this.maxBytes) throw new FrameError('too many concurrent large transfers')
      this.reserved += total
    }
    // The buffer grows as data arrives, so that an announcement alone costs little.
    const size = Math.min(total, INITIAL_TRANSFER_BUFFER_BYTES)
    const partial: PartialTransfer = { route, total, buffer: Buffer.allocUnsafeSlow(size), received: 0, since: undefined }
    this.partialTransfers.set(partialKey(type, id), partial)
    this.hold(partial, chunk)
  }

  private hold(partial: PartialTransfer, chunk: Buffer): void {
    if (!this.budget.take(chunk.length)) throw new FrameError('more incomplete messages than the memory budget allows')
    const end = partial.received + chunk.length
    if (end > partial.buffer.length) {
      const larger = Buffer.allocUnsafeSlow(Math.min(partial.total, Math.max(end, partial.buffer.length * 2)))
      larger.set(partial.buffer.subarray(0, partial.received))
      partial.buffer = larger
    }
    partial.buffer.set(chunk, partial.received)
    partial.received = end
    this.held += chunk.length
    this.progress += chunk.length
  }
}

function partialKey(type: number, id: number): number {
  return type * 0x1_0000_0000 + id
}

/**
 * Returns bytes that do not retain a much larger buffer. The result is a plain Uint8Array, because `Buffer.slice` does
 * not copy.
 */
function own(view: Buffer): Uint8Array {
  const isSmallPart = view.length < COPY_BELOW_BYTES || view.length * 4 < view.buffer.byteLength
  return isSmallPart ? new Uint8Array(view) : plain(view)
}

function plain({ buffer, byteOffset, length }: Buffer): Uint8Array {
  return new Uint8Array(buffer, byteOffset, length)
}
