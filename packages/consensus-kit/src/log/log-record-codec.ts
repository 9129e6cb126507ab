import { LogError } from '@heddle/api/internal/ordering/errors'
import { writeVarint } from '@heddle/api/model'
import { LogRecordMessage, RECORD_VERSION } from './log-record.ts'

/*
 * A fast path for LogRecordMessage. It produces identical bytes without allocating a message object per record, which
 * matters because every orderer reads every record. Records in any other layout, as a later version may write them, are
 * decoded by LogRecordMessage.
 */
const VERSION_TAG = 0x08
const CLASS_TAG = 0x10
const PRODUCER_TAG = 0x1a
const SERIAL_TAG = 0x20
const SEQUENCE_TAG = 0x28
const CUT_AFTER_TAG = 0x30
const ENVELOPE_TAG = 0x3a
const BLOCK_TAG = 0x40
const CHAIN_TAG = 0x4a
/** An upper bound on the size of a record's tags, lengths and numbers. */
const MAX_FRAMING_BYTES = 64

/** The fields of a record to encode. */
export interface RecordFields {
  readonly class: number
  readonly serial: number
  readonly configSequence: number
  readonly envelope: Uint8Array
  readonly blockNumber: number
}

/** Encodes the records of one producer into a single buffer. `cutAfter` applies to the last record. */
export function encodeRecords(
  records: readonly RecordFields[],
  producer: Uint8Array,
  chain: Uint8Array,
  cutAfter: boolean,
): Uint8Array[] {
  let size = 0
  for (const { envelope } of records) size += envelope.length
  const bytes = Buffer.allocUnsafeSlow(size + records.length * (MAX_FRAMING_BYTES + producer.length + chain.length))
  const encoded: Uint8Array[] = []
  let at = 0
  const last = records.length - 1
  for (let i = 0; i <= last; i++) {
    const record = records[i]!
    const start = at
    bytes[at++] = VERSION_TAG
    bytes[at++] = RECORD_VERSION
    at = writeNumber(bytes, at, CLASS_TAG, record.class)
    at = writeBytes(bytes, at, PRODUCER_TAG, producer)
    at = writeNumber(bytes, at, SERIAL_TAG, record.serial)
    at = writeNumber(bytes, at, SEQUENCE_TAG, record.configSequence)
    if (cutAfter && i === last) at = writeNumber(bytes, at, CUT_AFTER_TAG, 1)
    at = writeBytes(bytes, at, ENVELOPE_TAG, record.envelope)
    at = writeNumber(bytes, at, BLOCK_TAG, record.blockNumber)
    at = writeBytes(bytes, at, CHAIN_TAG, chain)
    encoded.push(bytes.subarray(start, at))
  }
  return encoded
}

function writeNumber(bytes: Buffer, start: number, tag: number, value: number): number {
  if (value === 0) return start
  bytes[start] = tag
  return writeVarint(bytes, start + 1, value)
}

function writeBytes(bytes: Buffer, start: number, tag: number, value: Uint8Array): number {
  if (value.length === 0) return start
  bytes[start] = tag
  const at = writeVarint(bytes, start + 1, value.length)
  bytes.set(value, at)
  return at + value.length
}

/** A reusable record decoder. Its fields describe the record that was read last. */
export class RecordReader {
  class = 0
  serial = 0
  configSequence = 0
  cutAfter = false
  blockNumber = 0
  private bytes: Uint8Array = EMPTY
  private producerAt = 0
  private producerEnd = 0
  private envelopeAt = 0
  private envelopeEnd = 0
  private chainAt = 0
  private chainEnd = 0
  private at = 0

  /** @throws LogError LOG_CORRUPT */
  read(data: Uint8Array): void {
    this.bytes = data
    if (!this.readFast(data)) this.readGeneric(data)
  }

  isBy(producer: Uint8Array): boolean {
    return isEqual(this.bytes, this.producerAt, this.producerEnd, producer)
  }

  isOf(chain: Uint8Array): boolean {
    return isEqual(this.bytes, this.chainAt, this.chainEnd, chain)
  }

  get producer(): Uint8Array {
    return this.bytes.subarray(this.producerAt, this.producerEnd)
  }

  get envelope(): Uint8Array {
    return this.bytes.subarray(this.envelopeAt, this.envelopeEnd)
  }

  get chain(): Uint8Array {
    return this.bytes.subarray(this.chainAt, this.chainEnd)
  }

  /** Decodes a record whose fields are in ascending order, each at most once. Returns false for any other layout. */
  private readFast(bytes: Uint8Array): boolean {
    if (bytes[0] !== VERSION_TAG || bytes[1] !== RECORD_VERSION) return false
    this.at = 2
    this.class = this.numberOf(CLASS_TAG)
    if (!this.bytesOf(PRODUCER_TAG)) return false
    this.producerAt = this.from
    this.producerEnd = this.at
    this.serial = this.numberOf(SERIAL_TAG)
    this.configSequence = this.numberOf(SEQUENCE_TAG)
    const cut = this.numberOf(CUT_AFTER_TAG)
    if (!this.bytesOf(ENVELOPE_TAG)) return false
    this.envelopeAt = this.from
    this.envelopeEnd = this.at
    this.blockNumber = this.numberOf(BLOCK_TAG)
    if (!this.bytesOf(CHAIN_TAG)) return false
    this.chainAt = this.from
    this.chainEnd = this.at
    this.cutAfter = cut === 1
    return (
      this.at === bytes.length &&
      cut <= 1 &&
      this.class >= 0 &&
      this.serial >= 0 &&
      this.configSequence >= 0 &&
      this.blockNumber >= 0
    )
  }

  /** The start offset of the bytes field that was read last. */
  private from = 0

  /** Returns 0 if the field is absent, and a negative number if its varint is truncated or too long for the fast path. */
  private numberOf(tag: number): number {
    const { bytes } = this
    if (bytes[this.at] !== tag) return 0
    let value = 0
    let scale = 1
    for (let at = this.at + 1; at < bytes.length && scale < 2 ** 49; at++, scale *= 0x80) {
      const byte = bytes[at]!
      value += (byte & 0x7f) * scale
      if (byte >= 0x80) continue
      this.at = at + 1
      return value
    }
    return -1
  }

  private bytesOf(tag: number): boolean {
    this.from = this.at
    if (this.bytes[this.at] !== tag) return true
    const length = this.numberOf(tag)
    if (length < 0 || this.at + length > this.bytes.length) return false
    this.from = this.at
    this.at += length
    return true
  }

  private readGeneric(data: Uint8Array): void {
    let record: LogRecordMessage
    try {
      record = LogRecordMessage.decode(data)
    } catch (cause) {
      throw new LogError('LOG_CORRUPT', `a record cannot be decoded: ${(cause as Error).message}`, {}, { cause })
    }
    if (record.version !== RECORD_VERSION) {
      throw new LogError(
        'LOG_CORRUPT',
        `a record has format version ${record.version}, but this orderer supports only ${RECORD_VERSION}`,
        {
          version: record.version,
        },
      )
    }
    const { producer, envelope, chain } = record
    this.bytes = Buffer.concat([producer, envelope, chain])
    this.producerAt = 0
    this.producerEnd = producer.length
    this.envelopeAt = producer.length
    this.envelopeEnd = producer.length + envelope.length
    this.chainAt = this.envelopeEnd
    this.chainEnd = this.bytes.length
    this.class = record.class
    this.serial = Number(record.serial)
    this.configSequence = Number(record.configSequence)
    this.blockNumber = Number(record.blockNumber)
    this.cutAfter = record.cutAfter
  }
}

const EMPTY = new Uint8Array(0)

/**
 * Returns whether undecodable bytes may be a damaged or newer record of this chain: they contain the chain ID or start
 * like a record. Anything else in the log was not written by an orderer.
 */
export function mayBelongToChain(chain: Uint8Array, data: Uint8Array): boolean {
  const [version, value, tag, , next] = data
  const hasRecordPrefix = version === VERSION_TAG && value === RECORD_VERSION && (tag === PRODUCER_TAG || next === PRODUCER_TAG)
  return hasRecordPrefix || Buffer.from(data.buffer, data.byteOffset, data.byteLength).includes(Buffer.from(chain))
}

function isEqual(bytes: Uint8Array, start: number, end: number, other: Uint8Array): boolean {
  if (end - start !== other.length) return false
  for (let i = 0; i < other.length; i++) if (bytes[start + i] !== other[i]) return false
  return true
}
