import { writeVarint as writeUnsigned } from '@heddle/api/model'

/** Returns the encoded size of a non-negative zigzag varint, as used in the record format. */
export function sizeOfVarint(value: number): number {
  const zigzag = value * 2
  if (zigzag < 0x80) return 1
  if (zigzag < 0x4000) return 2
  if (zigzag < 0x20_0000) return 3
  return zigzag < 0x1000_0000 ? 4 : 5
}

/** Writes a non-negative zigzag varint and returns the offset after it. */
export function writeVarint(bytes: Buffer, at: number, value: number): number {
  return writeUnsigned(bytes, at, value * 2)
}

/** Reads the protocol's fields in sequence. Reading past the end throws RangeError. */
export class Cursor {
  at = 0
  private readonly bytes: Buffer

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  int16(): number {
    this.at += 2
    return this.bytes.readInt16BE(this.at - 2)
  }

  int32(): number {
    this.at += 4
    return this.bytes.readInt32BE(this.at - 4)
  }

  int64(): number {
    this.at += 8
    return Number(this.bytes.readBigInt64BE(this.at - 8))
  }

  /** Reads an unsigned varint of at most 32 bits. */
  unsigned(): number {
    let value = 0
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.byte()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
      if (scale > 2 ** 35) throw new RangeError('varint is too long')
    }
  }

  varint(): number {
    const value = this.unsigned()
    return value % 2 === 0 ? value / 2 : -(value + 1) / 2
  }

  /** Skips a varint of up to 64 bits. */
  skipVarlong(): void {
    for (let i = 0; this.byte() >= 0x80; i++) if (i > 9) throw new RangeError('varint is too long')
  }

  take(length: number): Buffer {
    if (this.at + length > this.bytes.length) throw new RangeError('unexpected end of data')
    this.at += length
    return this.bytes.subarray(this.at - length, this.at)
  }

  /** Skips tagged fields. */
  skipTags(): void {
    for (let count = this.unsigned(); count > 0; count--) {
      this.unsigned()
      this.take(this.unsigned())
    }
  }

  private byte(): number {
    const byte = this.bytes[this.at++]
    if (byte === undefined) throw new RangeError('unexpected end of data')
    return byte
  }
}
