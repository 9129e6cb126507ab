import { Deserializer, Serializer } from 'node:v8'

const PREFIX_BYTES = 4

/**
 * Encodes a value for another process: a little-endian length, and then V8's structured clone. That is the format of messages between
 * threads, so a value arrives as it would in a worker.
 */
export function encodeFrame(value: unknown): Buffer {
  const serializer = new Serializer()
  serializer.writeRawBytes(EMPTY_PREFIX)
  serializer.writeHeader()
  serializer.writeValue(value)
  const frame = serializer.releaseBuffer()
  frame.writeUInt32LE(frame.length - PREFIX_BYTES)
  return frame
}

const EMPTY_PREFIX = new Uint8Array(PREFIX_BYTES)

/** Decodes the values of {@link encodeFrame} from the chunks of a stream. */
export class FrameDecoder {
  private readonly maxBytes: number
  private chunks: Buffer[] = []
  private buffered = 0
  private needed = PREFIX_BYTES

  constructor(maxBytes = Number.POSITIVE_INFINITY) {
    this.maxBytes = maxBytes
  }

  /** @throws Error if a frame is too large or malformed */
  push(chunk: Buffer, emit: (value: unknown) => void): void {
    this.chunks.push(chunk)
    this.buffered += chunk.length
    if (this.buffered < this.needed) return
    let rest = this.chunks.length === 1 ? chunk : Buffer.concat(this.chunks)
    for (;;) {
      this.needed = PREFIX_BYTES + (rest.length < PREFIX_BYTES ? 0 : rest.readUInt32LE())
      if (this.needed > this.maxBytes) throw new Error(`a message of ${this.needed} bytes is over the limit of ${this.maxBytes}`)
      if (rest.length < this.needed) break
      const deserializer = new Deserializer(rest.subarray(PREFIX_BYTES, this.needed))
      rest = rest.subarray(this.needed)
      deserializer.readHeader()
      emit(deserializer.readValue())
    }
    this.chunks = rest.length === 0 ? [] : [rest]
    this.buffered = rest.length
  }
}
