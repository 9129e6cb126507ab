import { GossipError } from '../errors.ts'
import type { FrameStream } from '../network.ts'
import { takeMessage } from './connection-budget.ts'

/** The size of the big-endian length prefix of each frame. */
const PREFIX_BYTES = 4
/** A partial message with more than `MAX_SMALL_CHUNKS` chunks is concatenated if they average less than `SMALL_CHUNK_BYTES`. */
const MAX_SMALL_CHUNKS = 64
const SMALL_CHUNK_BYTES = 1024

/** The subset of a libp2p stream that framing needs. */
interface ByteStream extends AsyncIterable<Uint8Array | { subarray(): Uint8Array }> {
  send(data: Uint8Array): boolean
  onDrain(): Promise<void>
  close(): Promise<void>
  abort(error: Error): void
}

/** Length-prefixed messages over a byte stream. */
export class Frames implements FrameStream {
  private readonly stream: ByteStream

  constructor(stream: ByteStream) {
    this.stream = stream
  }

  async send(...frames: Uint8Array[]): Promise<void> {
    let length = 0
    for (const frame of frames) length += PREFIX_BYTES + frame.length
    const prefixed = Buffer.allocUnsafe(length)
    let at = 0
    for (const frame of frames) {
      prefixed.writeUInt32BE(frame.length, at)
      prefixed.set(frame, at + PREFIX_BYTES)
      at += PREFIX_BYTES + frame.length
    }
    if (!this.stream.send(prefixed)) await this.stream.onDrain()
  }

  async *frames(maxBytes: number): AsyncGenerator<Uint8Array, void, undefined> {
    let chunks: Uint8Array[] = []
    let buffered = 0
    for await (const chunk of this.stream) {
      const bytes = chunk.subarray()
      chunks.push(bytes)
      buffered += bytes.length
      while (buffered >= PREFIX_BYTES) {
        const length = prefixOf(chunks)
        if (length > maxBytes) {
          this.abort()
          throw new GossipError('GOSSIP_FRAME_TOO_LARGE', `a message of ${length} bytes exceeds the limit of ${maxBytes}`, {
            length,
            maxBytes,
          })
        }
        if (buffered < PREFIX_BYTES + length) break
        const all = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks, buffered)
        chunks = buffered === PREFIX_BYTES + length ? [] : [all.subarray(PREFIX_BYTES + length)]
        buffered -= PREFIX_BYTES + length
        await takeMessage(this.stream, PREFIX_BYTES + length)
        yield all.subarray(PREFIX_BYTES, PREFIX_BYTES + length)
      }
      chunks = compact(chunks, buffered)
    }
    if (buffered > 0) throw new GossipError('GOSSIP_STREAM_BROKEN', 'the stream ended in the middle of a message')
  }

  end(): void {
    this.stream.close().catch(() => this.abort())
  }

  abort(): void {
    this.stream.abort(new GossipError('GOSSIP_STREAM_BROKEN', 'stream aborted locally'))
  }
}

/**
 * Bounds the memory that a partial message retains. A chunk may be one byte of a large buffer, and a sender can split a
 * message into single bytes.
 */
function compact(chunks: Uint8Array[], buffered: number): Uint8Array[] {
  const last = chunks.at(-1)
  if (last === undefined) return chunks
  if (chunks.length > MAX_SMALL_CHUNKS && buffered < chunks.length * SMALL_CHUNK_BYTES) return [Buffer.concat(chunks, buffered)]
  if (2 * last.length < last.buffer.byteLength) chunks[chunks.length - 1] = new Uint8Array(last)
  return chunks
}

function prefixOf(chunks: readonly Uint8Array[]): number {
  const [first] = chunks as [Uint8Array, ...Uint8Array[]]
  const bytes = first.length >= PREFIX_BYTES ? first : Buffer.concat(chunks.slice(0, PREFIX_BYTES))
  return ((bytes[0]! << 24) | (bytes[1]! << 16) | (bytes[2]! << 8) | bytes[3]!) >>> 0
}
