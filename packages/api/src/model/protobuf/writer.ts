import { copyBytes } from '../byte-slab.ts'
import { NodeBuffer } from '../bytes.ts'
import { utf8Bytes } from '../utf8.ts'
import { EncodeError } from './errors.ts'
import type { Long } from './reader.ts'

const MAX_POOLED_BYTES = 1024 * 1024
const utf8Write: ((this: Uint8Array, text: string, offset: number, length: number) => number) | undefined =
  NodeBuffer?.prototype.utf8Write

let pooled: Uint8Array | undefined = new Uint8Array(64 * 1024)

/**
 * Writes a message backwards, so that each length is known when its prefix is written. It needs one buffer and one
 * pass, and no size computation. Call `finish` once; the buffer is then reused.
 */
export class Writer {
  private buffer: Uint8Array
  /** The start of the written bytes. */
  pos: number

  /** @param capacity the initial size of the buffer, if the caller can estimate it */
  constructor(capacity = 1024) {
    this.buffer = pooled !== undefined && pooled.length >= capacity ? pooled : new Uint8Array(capacity)
    if (this.buffer === pooled) pooled = undefined
    this.pos = this.buffer.length
  }

  /** The number of bytes written so far. The difference between two readings is the length of what was written in between. */
  get written(): number {
    return this.buffer.length - this.pos
  }

  finish(): Uint8Array {
    // A buffer that is too large for the pool is not reused. A copy of a message that nearly fills it would only double the memory.
    if (this.buffer.length > MAX_POOLED_BYTES && this.pos <= this.buffer.length / 8) return this.buffer.subarray(this.pos)
    const result = this.pos === this.buffer.length ? new Uint8Array(0) : copyBytes(this.buffer.subarray(this.pos))
    this.release()
    return result
  }

  /** Releases the buffer without a result, after an error. */
  release(): void {
    if (this.buffer.length <= MAX_POOLED_BYTES) pooled = this.buffer
  }

  varint32(value: number): void {
    if (value < 0x80) {
      this.reserve(1)
      this.buffer[--this.pos] = value
      return
    }
    const size = value < 0x4000 ? 2 : value < 0x200000 ? 3 : value < 0x10000000 ? 4 : 5
    this.reserve(size)
    this.pos -= size
    let at = this.pos
    const buffer = this.buffer
    for (let rest = value; ; rest >>>= 7) {
      if (rest >>> 0 < 0x80) {
        buffer[at] = rest
        return
      }
      buffer[at++] = (rest & 0x7f) | 0x80
    }
  }

  /** Writes a 64-bit varint, with negative values in two's complement. */
  varint64(value: Long): void {
    if (typeof value === 'number') {
      if (value >= 0 && value <= 0xffffffff) {
        this.varint32(value)
        return
      }
      value = BigInt(value)
    }
    let rest = BigInt.asUintN(64, value)
    const encoded: number[] = []
    while (rest >= 0x80n) {
      encoded.push(Number(rest & 0x7fn) | 0x80)
      rest >>= 7n
    }
    encoded.push(Number(rest))
    this.raw(encoded)
  }

  byte(value: number): void {
    this.reserve(1)
    this.buffer[--this.pos] = value
  }

  /** Writes bytes without a length prefix. */
  raw(bytes: ArrayLike<number>): void {
    this.reserve(bytes.length)
    this.pos -= bytes.length
    this.buffer.set(bytes, this.pos)
  }

  /** Writes bytes with a length prefix. */
  byteString(bytes: Uint8Array): void {
    this.raw(bytes)
    this.varint32(bytes.length)
  }

  /** Writes a string with a length prefix. */
  string(text: string): void {
    const before = this.written
    const length = text.length
    this.reserve(length)
    let at = this.pos - length
    let i = 0
    for (; i < length; i++) {
      const code = text.charCodeAt(i)
      if (code > 0x7f) break
      this.buffer[at++] = code
    }
    if (i === length) this.pos -= length
    else this.nonAscii(text)
    this.varint32(this.written - before)
  }

  /** Writes a bytes field. As in proto3, an empty one is omitted. */
  bytesField(bytes: Uint8Array, tag: number): void {
    if (bytes.length === 0) return
    this.byteString(bytes)
    this.varint32(tag)
  }

  /** Writes a string field. As in proto3, an empty one is omitted. */
  textField(text: string, tag: number): void {
    if (text === '') return
    this.string(text)
    this.varint32(tag)
  }

  /** Writes the length and tag of a field whose content was written since `written` was `end`. */
  close(end: number, tag: number): void {
    this.varint32(this.written - end)
    this.varint32(tag)
  }

  private nonAscii(text: string): void {
    if (!text.isWellFormed())
      throw new EncodeError('ENCODE_BAD_VALUE', 'a string contains a lone surrogate, which UTF-8 cannot encode')
    if (utf8Write === undefined) return void this.raw(utf8Bytes(text))
    const size = Buffer.byteLength(text, 'utf8')
    this.reserve(size)
    this.pos -= size
    utf8Write.call(this.buffer, text, this.pos, size)
  }

  private reserve(count: number): void {
    if (this.pos >= count) return
    const written = this.written
    const grown = new Uint8Array(Math.max(this.buffer.length * 2, written + count + 1024))
    grown.set(this.buffer.subarray(this.pos), grown.length - written)
    this.buffer = grown
    this.pos = grown.length - written
  }
}
