/**
 * The wire format inside TLS, version 1. A frame consists of the length of the rest (4 bytes), type (1), flags (1), ID
 * (4) and body. All numbers are big-endian. A transfer (a message, request, response or stream item) larger than one
 * chunk is split into several frames with the same type and ID. The first has the FIRST flag and the total length, and
 * the last has the LAST flag.
 */

/** The format version. It is also part of the ALPN name, so a version mismatch fails in the TLS handshake. */
export const WIRE_VERSION = 1
export const ALPN = `heddle/${WIRE_VERSION}`

export const FrameType = {
  /** The first frame from each side. Its JSON body has the addressee and the sender's limits. */
  HELLO: 1,
  /** Names the route `id`. The body is the service name's length (1 byte), the service and the channel. */
  ROUTE: 2,
  MESSAGE: 3,
  REQUEST: 4,
  RESPONSE: 5,
  /** Cancels a request or a stream. */
  CANCEL: 6,
  STREAM: 7,
  ITEM: 8,
  /** Ends a stream. With the ERROR flag, the body is the error. */
  END: 9,
  /** Grants a stream's source more credit, as a 4-byte count of bytes. */
  CREDIT: 10,
  PING: 11,
  /** Answers the ping `id`. With the ID 0 it may come unasked. */
  PONG: 12,
  /** The last frame on a connection. The body is the reason. */
  BYE: 13,
} as const

export const Flag = { FIRST: 1, LAST: 2, ERROR: 4 } as const

/** The size of a frame header. */
export const HEADER_BYTES = 10

/**
 * Maximum frame size. It is one TLS record, so frames arrive in one piece and a large message delays a small one by at
 * most that.
 */
const TLS_RECORD_BYTES = 16 * 1024
/**
 * The payload size of a transfer's first frame, after the route (2 bytes) and length (4). A transfer up to this size
 * takes one frame.
 */
export const CHUNK_BYTES: number = TLS_RECORD_BYTES - HEADER_BYTES - 6
/** The payload size of each subsequent frame. */
export const NEXT_CHUNK_BYTES: number = TLS_RECORD_BYTES - HEADER_BYTES

/** Maximum frame size, excluding the length field. */
export const MAX_FRAME_BYTES: number = TLS_RECORD_BYTES - 4
/** Maximum frame size until the handshake is complete. */
const MAX_HANDSHAKE_FRAME_BYTES = 1024

/** Maximum number of routes that one side may have named at a time. */
export const MAX_ROUTES = 4096
export const MAX_SERVICE_NAME_BYTES = 64
export const MAX_CHANNEL_NAME_BYTES = 256

/** A decoded frame. `body` is a view into the socket's buffer. */
export interface Frame {
  readonly type: number
  readonly flags: number
  readonly id: number
  readonly body: Buffer
}

/** A violation of the wire format. */
export class FrameError extends Error {}

/** Encodes a frame. */
export function encodeFrame(type: number, flags: number, id: number, body?: Uint8Array): Buffer {
  const length = body?.length ?? 0
  const frame = Buffer.allocUnsafe(HEADER_BYTES + length)
  writeHeader(frame, 0, type, flags, id, length)
  if (body !== undefined) frame.set(body, HEADER_BYTES)
  return frame
}

/** Writes the header of a frame with a body of `bodyLength` bytes, and returns the offset of the body. */
export function writeHeader(to: Buffer, at: number, type: number, flags: number, id: number, bodyLength: number): number {
  to.writeUInt32BE(bodyLength + HEADER_BYTES - 4, at)
  to[at + 4] = type
  to[at + 5] = flags
  to.writeUInt32BE(id, at + 6)
  return at + HEADER_BYTES
}

/** Splits a byte stream into frames. It buffers at most one incomplete frame. */
export class FrameReader {
  /** The maximum frame size, which is raised once the remote side is authenticated. */
  limit = MAX_HANDSHAKE_FRAME_BYTES
  private held: Buffer[] = []
  private heldBytes = 0
  /** The total size of the buffered frame, including its length field, or 0 while it is unknown. */
  private wanted = 0

  /** The number of buffered bytes. */
  get pending(): number {
    return this.heldBytes
  }

  /**
   * Calls back with each complete frame. If the callback returns false, the remaining data is buffered until the next
   * push, which may be empty.
   *
   * @throws FrameError
   */
  push(data: Buffer, take: (frame: Frame) => boolean): void {
    let chunk = data
    if (this.heldBytes > 0) {
      if (this.wanted === 0 || this.heldBytes + data.length < this.wanted) {
        this.held.push(data)
        this.heldBytes += data.length
        if (this.wanted === 0 && this.heldBytes >= 4) this.measure()
        // Merge small chunks. A frame that arrives byte by byte would otherwise use a hundred times its size.
        else if (this.held.length >= 32) this.held = [Buffer.concat(this.held)]
        if (this.wanted === 0 || this.heldBytes < this.wanted) return
        chunk = this.release()
      } else {
        this.held.push(data)
        chunk = this.release()
      }
    }
    let at = 0
    while (chunk.length - at >= 4) {
      const length = chunk.readUInt32BE(at)
      this.check(length)
      if (chunk.length - at < length + 4) break
      const frame: Frame = {
        type: chunk[at + 4]!,
        flags: chunk[at + 5]!,
        id: chunk.readUInt32BE(at + 6),
        body: chunk.subarray(at + HEADER_BYTES, at + 4 + length),
      }
      at += length + 4
      if (!take(frame)) break
    }
    if (at === chunk.length) return
    this.held = [at === 0 ? chunk : chunk.subarray(at)]
    this.heldBytes = chunk.length - at
    if (this.heldBytes >= 4) this.wanted = this.held[0]!.readUInt32BE(0) + 4
  }

  private measure(): void {
    const joined = Buffer.concat(this.held)
    this.held = [joined]
    const length = joined.readUInt32BE(0)
    this.check(length)
    this.wanted = length + 4
  }

  private release(): Buffer {
    const joined = this.held.length === 1 ? this.held[0]! : Buffer.concat(this.held)
    this.held = []
    this.heldBytes = 0
    this.wanted = 0
    return joined
  }

  private check(length: number): void {
    if (length < HEADER_BYTES - 4 || length > this.limit)
      throw new FrameError(`a frame of ${length} bytes, but the current limit is ${this.limit}`)
  }
}

/** Encodes the body of a ROUTE frame. */
export function encodeRoute(service: string, channel: string): Buffer {
  const name = Buffer.from(service)
  const rest = Buffer.from(channel)
  if (name.length === 0 || name.length > MAX_SERVICE_NAME_BYTES || rest.length > MAX_CHANNEL_NAME_BYTES)
    throw new FrameError('the name of a service or channel is too long')
  return Buffer.concat([Buffer.of(name.length), name, rest])
}

/** @throws FrameError */
export function decodeRoute(body: Buffer): { readonly service: string; readonly channel: string } {
  const length = body[0] ?? 0
  if (
    length === 0 ||
    length > MAX_SERVICE_NAME_BYTES ||
    body.length < 1 + length ||
    body.length > 1 + length + MAX_CHANNEL_NAME_BYTES
  )
    throw new FrameError('a route without a name')
  return { service: body.toString('utf8', 1, 1 + length), channel: body.toString('utf8', 1 + length) }
}

/** The handshake message that each side sends first. */
export interface Hello {
  readonly version: number
  /** The name of the node that the sender expects to be connected to. It may end in `@` and that node's URI-encoded MSP ID. */
  readonly to: string
  /** The sender's MSP. */
  readonly mspId: string
  /** The purpose of the connection. */
  readonly lane: Lane
  readonly maxMessageBytes: number
  readonly streamWindow: number
}

/** `messages` carries urgent messages and requests. `streams` carries streams and the other messages. A receiver accepts all on both. */
export type Lane = 'messages' | 'streams'

export function encodeHello(hello: Hello): Buffer {
  return encodeFrame(FrameType.HELLO, 0, 0, Buffer.from(JSON.stringify(hello)))
}

/** @throws FrameError */
export function decodeHello(body: Buffer): Hello {
  let value: Partial<Hello> | null
  try {
    value = JSON.parse(body.toString('utf8')) as Partial<Hello> | null
  } catch {
    throw new FrameError('a malformed handshake')
  }
  const { version, to, mspId, lane, maxMessageBytes, streamWindow } = value ?? {}
  if (version !== WIRE_VERSION) throw new FrameError(`version ${typeof version === 'number' ? version : '?'} of the wire format`)
  if (typeof to !== 'string' || (lane !== 'messages' && lane !== 'streams'))
    throw new FrameError('a handshake without an addressee or lane')
  if (typeof mspId !== 'string') throw new FrameError('a handshake without an MSP ID')
  if (!isSize(maxMessageBytes) || !isSize(streamWindow)) throw new FrameError('a handshake without valid limits')
  return { version, to, mspId, lane, maxMessageBytes, streamWindow }
}

function isSize(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 1024 && (value as number) <= 0xffffffff
}
