/** The tags of universal ASN.1 types (X.690). SEQUENCE and SET include the constructed bit. */
export const Tag = {
  BOOLEAN: 0x01,
  INTEGER: 0x02,
  BIT_STRING: 0x03,
  OCTET_STRING: 0x04,
  NULL: 0x05,
  OBJECT_IDENTIFIER: 0x06,
  UTF8_STRING: 0x0c,
  PRINTABLE_STRING: 0x13,
  IA5_STRING: 0x16,
  UTC_TIME: 0x17,
  GENERALIZED_TIME: 0x18,
  SEQUENCE: 0x30,
  SET: 0x31,
} as const

/** The limit on an object identifier's arc, which ensures that an arc is never rounded. */
const MAX_ARC = 2 ** 28

/**
 * A single-pass DER reader without a schema. At the first unexpected element it fails permanently and moves to the end
 * of the input, which terminates loops. The caller checks `failed` once, after reading.
 */
export class DerReader {
  readonly bytes: Uint8Array
  /** The offset of the next element. */
  at = 0
  failed = false

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  fail(): number {
    this.failed = true
    this.at = this.bytes.length
    return this.at
  }

  /**
   * Reads the tag and length of the next element and returns its end offset. The element must have this tag and a
   * minimally encoded length, and must end at or before `limit`.
   */
  open(tag: number, limit: number): number {
    const { bytes, at } = this
    if (at + 2 > limit || bytes[at] !== tag) return this.fail()
    const first = bytes[at + 1]!
    let start = at + 2
    let length = first
    if (first >= 0x80) {
      const count = first - 0x80
      if (count === 0 || count > 3 || start + count > limit) return this.fail()
      length = 0
      for (const end = start + count; start < end; start++) length = length * 256 + bytes[start]!
      if (length < (count === 1 ? 0x80 : 2 ** (8 * (count - 1)))) return this.fail()
    }
    if (start + length > limit) return this.fail()
    this.at = start
    return start + length
  }

  /** Returns the tag of the next element, or 0 at the limit. */
  peek(limit: number): number {
    return this.at < limit ? this.bytes[this.at]! : 0
  }

  /** Reads the content of the next element. */
  content(tag: number, limit: number): Uint8Array {
    const end = this.open(tag, limit)
    const content = this.bytes.subarray(this.at, end)
    this.at = end
    return content
  }

  /** Reads the next element, including its tag and length. */
  element(tag: number, limit: number): Uint8Array {
    const start = this.at
    this.at = this.open(tag, limit)
    return this.bytes.subarray(start, this.at)
  }

  /** Fails unless the reader is exactly at `end`. */
  close(end: number): void {
    if (this.at !== end) this.fail()
  }

  /** Reads an optional BOOLEAN whose default is false. If present, it must be true. */
  flag(limit: number): boolean {
    if (this.peek(limit) !== Tag.BOOLEAN) return false
    const content = this.content(Tag.BOOLEAN, limit)
    if (content.length !== 1 || content[0] !== 0xff) this.fail()
    return true
  }

  /** Reads an OBJECT IDENTIFIER in dotted form. */
  objectIdentifier(limit: number): string {
    const end = this.open(Tag.OBJECT_IDENTIFIER, limit)
    const { bytes } = this
    let text = ''
    let arc = 0
    for (let { at } = this; at < end; at++) {
      const byte = bytes[at]!
      // A leading zero digit is not minimal.
      if ((arc === 0 && byte === 0x80) || arc >= MAX_ARC / 128) {
        this.fail()
        return ''
      }
      arc = arc * 128 + (byte & 0x7f)
      if (byte >= 0x80) continue
      if (text === '') text = arc < 80 ? `${Math.floor(arc / 40)}.${arc % 40}` : `2.${arc - 80}`
      else text += `.${arc}`
      arc = 0
    }
    if (arc !== 0 || text === '' || bytes[end - 1]! >= 0x80) this.fail()
    else this.at = end
    return text
  }

  /** Reads the content of a BIT STRING that has no unused bits. */
  bits(limit: number): Uint8Array {
    const content = this.content(Tag.BIT_STRING, limit)
    if (content[0] !== 0) this.fail()
    return content.subarray(1)
  }

  /** Reads a UTCTime or GeneralizedTime in whole UTC seconds, as milliseconds since the epoch. */
  time(limit: number): number {
    const isShort = this.peek(limit) === Tag.UTC_TIME
    const text = this.content(isShort ? Tag.UTC_TIME : Tag.GENERALIZED_TIME, limit)
    const digits = isShort ? 12 : 14
    if (text.length !== digits + 1 || text[digits] !== 0x5a) return this.fail()
    const pair = (index: number): number => {
      const [tens, ones] = [text[index]! - 0x30, text[index + 1]! - 0x30]
      return tens >= 0 && tens <= 9 && ones >= 0 && ones <= 9 ? tens * 10 + ones : Number.NaN
    }
    const short = pair(digits - 12)
    const year = isShort ? short + (short < 50 ? 2000 : 1900) : pair(0) * 100 + short
    const [month, day, hour, minute, second] = [10, 8, 6, 4, 2].map((back) => pair(digits - back)) as [
      number,
      number,
      number,
      number,
      number,
    ]
    const time = Date.UTC(year, month - 1, day, hour, minute, second)
    // Date would carry an out-of-range field into the next unit.
    const isReal = year >= 1900 && month <= 12 && day >= 1 && hour < 24 && minute < 60 && second < 60
    return isReal && new Date(time).getUTCMonth() === month - 1 ? time : this.fail()
  }
}
