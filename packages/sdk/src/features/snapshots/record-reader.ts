import { CHUNK_BYTES, FORMAT_BYTE, MAX_RECORD_BYTES, malformed } from './format.ts'

const MAX_VARINT_BYTES = 8

/** Reads the counts and records of a binary snapshot file from a stream. Its methods throw DecodeError. */
export class RecordReader {
  private readonly chunks: AsyncIterator<Uint8Array>
  private buffer: Uint8Array = new Uint8Array(0)
  private at = 0
  private isStarted = false

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.chunks = chunks[Symbol.asyncIterator]()
  }

  async count(): Promise<number> {
    for (;;) {
      const count = this.varint()
      if (count !== undefined) return count
      await this.need(this.buffer.length - this.at + 1)
    }
  }

  /** Returns at least one and at most `limit` records, of about CHUNK_BYTES in total. */
  async records(limit: number): Promise<Uint8Array[]> {
    const first = await this.count()
    if (first > MAX_RECORD_BYTES) throw malformed(`record of ${first} bytes`)
    await this.need(first)
    const records = [this.take(first)]
    for (const start = this.at; records.length < limit && this.at - start < CHUNK_BYTES; ) {
      const { at } = this
      const length = this.varint()
      if (length === undefined || this.at + length > this.buffer.length) {
        this.at = at
        break
      }
      records.push(this.take(length))
    }
    return records
  }

  async record(): Promise<Uint8Array> {
    return (await this.records(1))[0]!
  }

  /** Checks that nothing follows. This also lets the stream check the file's hash. */
  async end(): Promise<void> {
    if (this.at < this.buffer.length || (await this.chunks.next()).done !== true) throw malformed('data after the last record')
  }

  async close(): Promise<void> {
    await this.chunks.return?.()
  }

  private take(length: number): Uint8Array {
    this.at += length
    return this.buffer.subarray(this.at - length, this.at)
  }

  /** Returns undefined, and consumes nothing, if the buffer ends inside the varint. */
  private varint(): number | undefined {
    let value = 0
    for (let i = 0; this.at + i < this.buffer.length; i++) {
      if (i === MAX_VARINT_BYTES) throw malformed('count')
      const byte = this.buffer[this.at + i]!
      value += (byte & 0x7f) * 2 ** (7 * i)
      if (byte >= 0x80) continue
      this.at += i + 1
      return value
    }
    return undefined
  }

  /** Buffers at least `length` unread bytes. The old buffer stays intact, because earlier records are views of it. */
  private async need(length: number): Promise<void> {
    let size = this.buffer.length - this.at
    if (size >= length) return
    const parts = [this.buffer.subarray(this.at)]
    while (size < length) {
      const { done, value } = await this.chunks.next()
      if (done === true) throw malformed('end of file')
      if (!this.isStarted && value[0] !== FORMAT_BYTE) throw malformed(`format byte ${value[0]}`)
      parts.push(this.isStarted ? value : value.subarray(1))
      size += parts.at(-1)!.length
      this.isStarted = true
    }
    this.buffer = Buffer.concat(parts)
    this.at = 0
  }
}
