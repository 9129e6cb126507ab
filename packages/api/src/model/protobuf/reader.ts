import { equalBytes, NodeBuffer } from '../bytes.ts'
import { MAX_PROTOBUF_GROUP_DEPTH } from '../protocol-limits.ts'
import { utf8Bytes, utf8Text } from '../utf8.ts'
import { DecodeError } from './errors.ts'
import { type DecodeLimits, defaultDecodeLimits } from './limits.ts'

/** A 64-bit integer: a number while it is a safe integer, a bigint beyond. */
export type Long = number | bigint

export const WIRE_VARINT = 0
const WIRE_FIXED64 = 1
export const WIRE_BYTES = 2
const WIRE_START_GROUP = 3
const WIRE_END_GROUP = 4
const WIRE_FIXED32 = 5

/** Largest field number that a message may use. */
const MAX_FIELD_NUMBER = 2 ** 29 - 1

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
/** Decodes bytes as Latin-1 without allocating a view. In a browser, they must be ASCII. */
export const latin1Slice: (this: Uint8Array, start: number, end: number) => string =
  NodeBuffer?.prototype.latin1Slice ??
  function (start, end) {
    return utf8Text(this.subarray(start, end))
  }

/**
 * Returns a plain Uint8Array over the same memory, so that all decoded values have the same hidden class whatever the
 * input type.
 */
export function plainBytes(bytes: Uint8Array): Uint8Array {
  return bytes.constructor === Uint8Array ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Recently decoded short strings, by hash. Each transaction repeats the names of its channel, chaincodes and MSPs many times. */
const recentStrings = new Array<string>(256).fill('')
const MAX_RECENT_CHARS = 48

/** Decodes `bytes[start, end)` as UTF-8. It rejects invalid input, as Go does for proto3 strings. */
export function readUtf8(bytes: Uint8Array, start: number, end: number, reader?: Reader): string {
  let hash = 0
  for (let i = start; i < end; i++) {
    if (bytes[i]! > 0x7f) return readNonAscii(bytes.subarray(start, end), start, reader)
    hash = (31 * hash + bytes[i]!) & 0xff
  }
  if (end - start > MAX_RECENT_CHARS) return latin1Slice.call(bytes, start, end)
  const recent = recentStrings[hash]!
  let isSame = recent.length === end - start
  for (let i = start; isSame && i < end; i++) isSame = recent.charCodeAt(i - start) === bytes[i]
  if (!isSame) recentStrings[hash] = latin1Slice.call(bytes, start, end)
  return recentStrings[hash]!
}

function readNonAscii(bytes: Uint8Array, offset: number, reader: Reader | undefined): string {
  if (reader?.isQuiet === true) {
    const text = utf8Text(bytes)
    // Malformed bytes become U+FFFD, which valid text may have too.
    if (text.includes('\ufffd') && !equalBytes(utf8Bytes(text), bytes)) reader.failure ??= 'DECODE_BAD_UTF8'
    return text
  }
  try {
    return utf8.decode(bytes)
  } catch (cause) {
    throw new DecodeError('DECODE_BAD_UTF8', 'text is not valid UTF-8', { offset }, { cause })
  }
}

/**
 * A cursor over bytes, with the limits of one decode call. Its methods throw DecodeError, never read past `end`, and
 * take time proportional to the bytes that they consume.
 */
export class Reader {
  readonly bytes: Uint8Array
  pos: number
  /** End of the message being read; callers narrow it for embedded messages. */
  end: number
  readonly maxDepth: number
  /**
   * If set, malformed bytes set `failure` instead of throwing, and what is read from then on is meaningless. An error takes as long as
   * reading several kilobytes, which matters where the work continues after each of many malformed messages.
   */
  isQuiet = false
  failure: DecodeError['code'] | undefined
  /** The remaining budget for elements of repeated fields. */
  private elements: number
  private readonly maxElements: number

  /**
   * @param maxElements lowers the limit on elements
   * @throws DecodeError when the bytes are longer than the limit
   */
  constructor(bytes: Uint8Array, limits: DecodeLimits = defaultDecodeLimits, maxElements = limits.maxElements) {
    if (bytes.length > limits.maxBytes) {
      throw new DecodeError('DECODE_TOO_LARGE', `${bytes.length} bytes, at most ${limits.maxBytes}`, { length: bytes.length })
    }
    this.bytes = plainBytes(bytes)
    this.pos = 0
    this.end = bytes.length
    this.maxDepth = limits.maxDepth
    this.maxElements = Math.min(maxElements, limits.maxElements)
    this.elements = this.maxElements
  }

  /** Counts an element of a repeated or map field. */
  element(): void {
    if (--this.elements < 0)
      throw new DecodeError('DECODE_TOO_MANY', `too many elements in repeated fields, at most ${this.maxElements}`)
  }

  /** Adds a message or, without a type, a byte string to a repeated field, and returns the field's new value. Its length prefix is at `position`. */
  append(list: unknown[], element: unknown, _position: number, _type: unknown): unknown[] {
    list.push(element)
    return list
  }

  /** Narrows the cursor to the length-prefixed content at the current position. Returns the previous end, for `leave`. */
  enter(): number {
    const outer = this.end
    this.end = this.lengthEnd()
    return outer
  }

  leave(outer: number): void {
    this.end = outer
  }

  /** Reads the tag of the next field (number × 8 + wire type) and checks it as Go does. */
  tag(): number {
    const byte = this.bytes[this.pos]!
    if (byte < 0x80 && byte >= 8 && this.pos < this.end) {
      this.pos++
      return byte
    }
    const tag = this.varintNumber()
    const number = Math.floor(tag / 8)
    if (number < 1 || number > MAX_FIELD_NUMBER) return this.fail('DECODE_BAD_TAG', `field number ${number}`)
    return tag
  }

  /** Reads a varint and returns its low 32 bits, unsigned. */
  varint32(): number {
    const bytes = this.bytes
    let pos = this.pos
    const first = bytes[pos]!
    if (first < 0x80 && pos < this.end) {
      this.pos = pos + 1
      return first
    }
    let low = 0
    for (let shift = 0; shift < 70; shift += 7) {
      if (pos >= this.end) return this.truncated()
      const byte = bytes[pos++]!
      // Shift counts of 32 or more wrap around in JavaScript, so the higher bits are dropped explicitly.
      if (shift < 32) low |= (byte & 0x7f) << shift
      if (byte < 0x80) {
        if (shift === 63 && byte > 1) break
        this.pos = pos
        return low >>> 0
      }
    }
    return this.fail('DECODE_BAD_VARINT', 'varint exceeds 64 bits')
  }

  /** Reads a varint as a number. Values above 2^53 lose precision but stay above it, so they still exceed any limit. */
  varintNumber(): number {
    const value = this.uint64()
    return typeof value === 'number' ? value : Number(value)
  }

  uint64(): Long {
    const start = this.pos
    const low = this.varint32()
    if (this.pos - start < 5) return low
    const high = this.highBits(start)
    return high < 0x200000 ? high * 0x100000000 + low : (BigInt(high) << 32n) | BigInt(low)
  }

  int64(): Long {
    const start = this.pos
    const low = this.varint32()
    if (this.pos - start < 5) return low
    const high = this.highBits(start) | 0
    // Safe integers are -(2^53 - 1) to 2^53 - 1.
    if (high < 0x200000 && (high > -0x200000 || (high === -0x200000 && low > 0))) return high * 0x100000000 + low
    return (BigInt(high) << 32n) | BigInt(low)
  }

  /** Returns bits 32 to 63 of the varint at `start`, which was already checked and consumed. */
  private highBits(start: number): number {
    let high = 0
    for (let i = start + 4, shift = -4; i < this.pos; i++, shift += 7) {
      const bits = this.bytes[i]! & 0x7f
      high |= shift < 0 ? bits >>> 4 : bits << shift
    }
    return high >>> 0
  }

  /** True unless zero in all 64 bits. */
  bool(): boolean {
    return this.uint64() !== 0
  }

  /** Reads a length prefix and returns the end of the content. The cursor is left at the start of the content. */
  lengthEnd(): number {
    const bytes = this.bytes
    const first = bytes[this.pos]!
    let length: number
    if (first < 0x80 && this.pos < this.end) {
      this.pos++
      length = first
    } else length = this.varintNumber()
    const end = this.pos + length
    if (end <= this.end) return end
    this.truncated()
    return this.pos
  }

  /** Reads a length-prefixed byte string as a view of the input. */
  byteString(): Uint8Array {
    const end = this.lengthEnd()
    const value = this.bytes.subarray(this.pos, end)
    this.pos = end
    return value
  }

  string(): string {
    const end = this.lengthEnd()
    const value = readUtf8(this.bytes, this.pos, end, this)
    this.pos = end
    return value
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    switch (tag & 7) {
      case WIRE_VARINT:
        this.varint32()
        return
      case WIRE_FIXED64:
        this.advance(8)
        return
      case WIRE_BYTES:
        this.pos = this.lengthEnd()
        return
      case WIRE_START_GROUP:
        this.skipGroup(Math.floor(tag / 8))
        return
      case WIRE_FIXED32:
        this.advance(4)
        return
      default:
        this.fail('DECODE_BAD_TAG', `wire type ${tag & 7}`)
    }
  }

  private skipGroup(number: number): void {
    const open = [number]
    while (open.length > 0) {
      const tag = this.varintNumber()
      const inner = Math.floor(tag / 8)
      // Inside a group, Go accepts any field number up to 2^31 - 1.
      if (inner < 1 || inner > 0x7fffffff) return void this.fail('DECODE_BAD_TAG', `field number ${inner}`)
      const wire = tag % 8
      if (wire === WIRE_START_GROUP) {
        if (open.length >= MAX_PROTOBUF_GROUP_DEPTH) return void this.fail('DECODE_TOO_DEEP', 'groups nested too deep')
        open.push(inner)
      } else if (wire === WIRE_END_GROUP) {
        if (open.pop() !== inner) return void this.fail('DECODE_BAD_TAG', 'group ends with another number')
      } else this.skip(wire)
    }
  }

  private advance(count: number): void {
    if (this.pos + count > this.end) this.truncated()
    else this.pos += count
  }

  private truncated(): 0 {
    return this.fail('DECODE_TRUNCATED', 'the bytes end inside a field')
  }

  private fail(code: DecodeError['code'], message: string): 0 {
    if (!this.isQuiet) throw new DecodeError(code, message, { offset: this.pos })
    this.failure ??= code
    this.pos = this.end
    return 0
  }
}
