/** The bytes are truncated, too long or otherwise invalid. A decoder that uses {@link ByteReader} catches this error. */
export class MalformedError extends Error {}

/** A growable buffer that writes varints of up to 53 bits and length-prefixed byte strings. */
export class ByteWriter {
  private buffer: Buffer
  private at = 0

  constructor(capacity = 256) {
    this.buffer = Buffer.allocUnsafe(capacity)
  }

  u8(value: number): this {
    this.reserve(1)
    this.buffer[this.at++] = value
    return this
  }

  /** Writes a non-negative safe integer. */
  varint(value: number): this {
    this.reserve(8)
    let rest = value
    while (rest > 0x7f) {
      this.buffer[this.at++] = (rest % 0x80) | 0x80
      rest = Math.floor(rest / 0x80)
    }
    this.buffer[this.at++] = rest
    return this
  }

  /** Writes bytes without a length prefix. */
  raw(value: Uint8Array): this {
    this.reserve(value.length)
    this.buffer.set(value, this.at)
    this.at += value.length
    return this
  }

  bytes(value: Uint8Array): this {
    return this.varint(value.length).raw(value)
  }

  text(value: string): this {
    return this.bytes(Buffer.from(value))
  }

  done(): Uint8Array {
    return this.buffer.subarray(0, this.at)
  }

  private reserve(length: number): void {
    if (this.at + length <= this.buffer.length) return
    const larger = Buffer.allocUnsafe(Math.max(this.buffer.length * 2, this.at + length))
    this.buffer.copy(larger, 0, 0, this.at)
    this.buffer = larger
  }
}

/** Reads the output of {@link ByteWriter} and throws MalformedError for anything else. Byte strings are views. */
export class ByteReader {
  private readonly source: Uint8Array
  private at = 0

  constructor(bytes: Uint8Array) {
    this.source = bytes
  }

  /** Returns what `read` makes of the bytes, or undefined if it throws MalformedError or leaves bytes unread. */
  static parse<T>(bytes: Uint8Array, read: (reader: ByteReader) => T): T | undefined {
    try {
      const reader = new ByteReader(bytes)
      const value = read(reader)
      return reader.at === bytes.length ? value : undefined
    } catch (error) {
      if (error instanceof MalformedError) return undefined
      throw error
    }
  }

  u8(): number {
    if (this.at >= this.source.length) throw new MalformedError('unexpected end of input')
    return this.source[this.at++]!
  }

  varint(): number {
    let value = 0
    let scale = 1
    for (let i = 0; i < 8; i++) {
      const byte = this.u8()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) {
        // Accept only the canonical encoding of each number.
        if (byte === 0 && i > 0) throw new MalformedError('varint has leading zeros')
        if (!Number.isSafeInteger(value)) throw new MalformedError('varint is too large')
        return value
      }
      scale *= 0x80
    }
    throw new MalformedError('varint is too long')
  }

  raw(length: number): Uint8Array {
    const end = this.at + length
    if (end > this.source.length) throw new MalformedError('unexpected end of input')
    const value = this.source.subarray(this.at, end)
    this.at = end
    return value
  }

  bytes(): Uint8Array {
    return this.raw(this.varint())
  }

  text(limit: number): string {
    const value = this.bytes()
    if (value.length > limit) throw new MalformedError('string is too long')
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString()
  }

  /** Reads the number of items that follow, each at least one byte long. */
  count(): number {
    const count = this.varint()
    if (count > this.source.length - this.at) throw new MalformedError('item count exceeds the remaining bytes')
    return count
  }

  end(): void {
    if (this.at !== this.source.length) throw new MalformedError('trailing bytes')
  }
}
