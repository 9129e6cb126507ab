import type { Writable } from 'node:stream'
import { Status } from '@heddle/client/protocol'
import { GrpcStatus } from './status.ts'

/** The size of the message prefix: a compression flag and a big-endian length. */
const PREFIX_BYTES = 5

/** The initial buffer size for a message. It doubles as data arrives, so that a declared length alone allocates little. */
const INITIAL_BUFFER_BYTES = 64 * 1024

/**
 * Extracts gRPC "Length-Prefixed-Message" frames from the body of a call. It buffers at most one incomplete message,
 * and checks the length against the limit before allocating memory.
 */
export class FrameReader {
  private readonly limit: number
  private readonly prefix = Buffer.allocUnsafe(PREFIX_BYTES)
  private prefixed = 0
  private message: Buffer | undefined
  private length = 0
  private filled = 0
  private readonly onBuffer: (bytes: number) => void

  /**
   * @param limit the maximum message size in bytes
   * @param onBuffer called with the buffer size of an incomplete message whenever it grows; not called on completion
   */
  constructor(limit: number, onBuffer: (bytes: number) => void = () => {}) {
    this.limit = limit
    this.onBuffer = onBuffer
  }

  /** Whether a message is partly received. */
  get hasPartialMessage(): boolean {
    return this.prefixed > 0
  }

  /**
   * Emits each message that this chunk completes. A message contained in one chunk is a view of that chunk, not a copy.
   *
   * @throws GrpcStatus RESOURCE_EXHAUSTED for a message over the limit, UNIMPLEMENTED for a compressed one
   */
  push(chunk: Buffer, emit: (message: Buffer) => void): void {
    let at = 0
    while (at < chunk.length) {
      if (this.prefixed < PREFIX_BYTES) {
        const wanted = Math.min(PREFIX_BYTES - this.prefixed, chunk.length - at)
        chunk.copy(this.prefix, this.prefixed, at, at + wanted)
        this.prefixed += wanted
        at += wanted
        if (this.prefixed < PREFIX_BYTES) return
        const length = this.readPrefix()
        if (chunk.length - at >= length) {
          this.prefixed = 0
          emit(chunk.subarray(at, at + length))
          at += length
          continue
        }
        this.length = length
        this.filled = 0
        this.grow(Math.max(INITIAL_BUFFER_BYTES, chunk.length - at))
      }
      const part = Math.min(this.length - this.filled, chunk.length - at)
      if (this.filled + part > this.message!.length) this.grow(Math.max(this.filled + part, this.message!.length * 2))
      const message = this.message!
      chunk.copy(message, this.filled, at, at + part)
      this.filled += part
      at += part
      if (this.filled < this.length) return
      this.message = undefined
      this.prefixed = 0
      emit(message)
    }
  }

  private grow(wanted: number): void {
    const larger = Buffer.allocUnsafe(Math.min(this.length, wanted))
    this.message?.copy(larger, 0, 0, this.filled)
    this.message = larger
    this.onBuffer(larger.length)
  }

  private readPrefix(): number {
    const length = this.prefix.readUInt32BE(1)
    if (this.prefix[0] !== 0)
      throw new GrpcStatus(Status.UNIMPLEMENTED, 'compressed messages are not supported; disable compression')
    checkMessageSize(length, this.limit)
    return length
  }
}

/** @throws GrpcStatus RESOURCE_EXHAUSTED */
export function checkMessageSize(length: number, limit: number): void {
  if (length > limit)
    throw new GrpcStatus(Status.RESOURCE_EXHAUSTED, `a message of ${length} bytes is over the limit of ${limit}`)
}

/** Returns a message and its prefix in one buffer. */
export function frame(message: Uint8Array): Buffer {
  const framed = prefixFor(message, message.length)
  framed.set(message, PREFIX_BYTES)
  return framed
}

/** Returns the prefix of a message, followed by `room` uninitialized bytes. */
export function prefixFor(message: Uint8Array, room = 0): Buffer {
  const prefix = Buffer.allocUnsafe(PREFIX_BYTES + room)
  prefix[0] = 0
  prefix.writeUInt32BE(message.length, 1)
  return prefix
}

/** Writes a framed message. The messages of one turn of the event loop share a system call. Returns false under back-pressure. */
export function writeFrame(stream: Writable, message: Uint8Array): boolean {
  if (stream.writableCorked === 0) {
    stream.cork()
    setImmediate(() => stream.uncork())
  }
  return stream.write(frame(message))
}
