import { crc32 } from 'node:zlib'
import { LogError, type LogRecord } from '@heddle/consensus-kit'
import { compressionsAlgorithms, compressionsAlgorithmsByBitmask, crc32c, Writer } from '@platformatic/kafka'
import type { KafkaOptions } from '../options.ts'
import { Cursor, sizeOfVarint, writeVarint } from './varint.ts'

/*
 * Kafka's record batch, format 2:
 *   base offset i64, length i32, leader epoch i32, magic i8, crc32c u32, attributes i16, last offset delta i32, first and last timestamp i64,
 *   producer id i64, producer epoch i16, first sequence i32, number of records i32, records
 * The checksum covers all that follows it. Unlike the client library, this codec uses one buffer per batch and verifies checksums.
 */
const BATCH_HEADER_BYTES = 61
const EPOCH_OFFSET = 12
const CRC_OFFSET = 17
const ATTRIBUTES_OFFSET = 21
const COMPRESSION_MASK = 0b111
const IS_CONTROL = 1 << 5
/** Ordering does not use timestamps, and brokers reject one that is an hour ahead of their clock. */
const NO_TIMESTAMP = -1n

/** The bytes that a single-record batch adds to its record, with room for longer varints. */
export const BATCH_OVERHEAD_BYTES = BATCH_HEADER_BYTES + 64

export type Compression = NonNullable<KafkaOptions['compression']>

/**
 * Encodes a batch, leaving `headroom` bytes free before it and `tailroom` bytes after it. The batch has no producer ID,
 * so a retry may duplicate it; readers tolerate that.
 */
export function encodeBatch(records: readonly Uint8Array[], compression: Compression, headroom = 0, tailroom = 0): Buffer {
  let size = 0
  for (let i = 0; i < records.length; i++) {
    const body = recordBodyBytes(records[i]!, i)
    size += sizeOfVarint(body) + body
  }
  const start = headroom + BATCH_HEADER_BYTES
  const bytes = Buffer.allocUnsafeSlow(start + size + tailroom)
  let at = start
  for (let i = 0; i < records.length; i++) {
    const record = records[i]!
    at = writeVarint(bytes, at, recordBodyBytes(record, i))
    bytes[at++] = 0 // attributes
    bytes[at++] = 0 // timestamp delta
    at = writeVarint(bytes, at, i)
    bytes[at++] = 1 // no key
    at = writeVarint(bytes, at, record.length)
    bytes.set(record, at)
    at += record.length
    bytes[at++] = 0 // no headers
  }
  const content = compression === 'none' ? undefined : compressionsAlgorithms[compression].compressSync(bytes.subarray(start, at))
  // Incompressible data would grow, and the largest allowed record would no longer fit the topic.
  const shrinks = content !== undefined && content.length < at - start
  const batch = shrinks ? Buffer.concat([bytes.subarray(0, start), content, Buffer.alloc(tailroom)]) : bytes
  writeHeader(batch.subarray(headroom, batch.length - tailroom), records.length, shrinks ? compression : 'none')
  return batch
}

function recordBodyBytes(record: Uint8Array, index: number): number {
  return 4 + sizeOfVarint(index) + sizeOfVarint(record.length) + record.length
}

function writeHeader(batch: Buffer, count: number, compression: Compression): void {
  batch.writeBigInt64BE(0n, 0)
  batch.writeInt32BE(batch.length - 12, 8)
  batch.writeInt32BE(-1, EPOCH_OFFSET)
  batch.writeInt8(2, 16)
  batch.writeInt16BE(compressionsAlgorithms[compression].bitmask, ATTRIBUTES_OFFSET)
  batch.writeInt32BE(count - 1, 23)
  batch.writeBigInt64BE(NO_TIMESTAMP, 27)
  batch.writeBigInt64BE(NO_TIMESTAMP, 35)
  batch.writeBigInt64BE(-1n, 43)
  batch.writeInt16BE(-1, 51)
  batch.writeInt32BE(-1, 53)
  batch.writeInt32BE(count, 57)
  batch.writeUInt32BE(checksum(batch.subarray(ATTRIBUTES_OFFSET)), CRC_OFFSET)
}

/**
 * The client library copies a plain buffer before computing the CRC but uses a Writer's buffer in place, which is four
 * times faster.
 */
function checksum(bytes: Buffer): number {
  return crc32c(Writer.create().append(bytes).dynamicBuffer) >>> 0
}

/** The records of a fetch response, and the offset to fetch next. */
export interface Fetched {
  readonly records: LogRecord[]
  readonly next: number
  /** The leader epoch of the first batch; undefined if there is no batch. */
  readonly epoch: number | undefined
}

/**
 * Returns the records at or after `from`. The first batch may start before that offset, and the broker may truncate the
 * last one. Transaction control batches occupy an offset but contain no records, so only deleted records leave a gap.
 *
 * @throws LogError LOG_CORRUPT for a bad checksum or an unknown format; LOG_TRUNCATED if records are missing
 */
export function decodeBatches(bytes: Buffer, from: number): Fetched {
  const records: LogRecord[] = []
  const epoch = bytes.length < BATCH_HEADER_BYTES ? undefined : bytes.readInt32BE(EPOCH_OFFSET)
  let next = from
  for (let at = 0; at + 12 <= bytes.length; ) {
    const base = Number(bytes.readBigInt64BE(at))
    const length = bytes.readInt32BE(at + 8)
    const end = at + 12 + length
    if (end > bytes.length) break
    const magic = bytes.readInt8(at + 16)
    if (magic !== 2 || length < BATCH_HEADER_BYTES - 12) throw corrupt(base, `has unsupported format ${magic}`)
    if (checksum(bytes.subarray(at + ATTRIBUTES_OFFSET, end)) !== bytes.readUInt32BE(at + CRC_OFFSET)) {
      throw corrupt(base, 'does not match its checksum')
    }
    if (base > next) throw missing(next, base - 1)
    const last = base + bytes.readInt32BE(at + 23)
    if (last >= from && (bytes.readInt16BE(at + ATTRIBUTES_OFFSET) & IS_CONTROL) === 0) {
      decodeRecords(bytes.subarray(at, end), { base, last, from }, records)
    }
    next = Math.max(next, last + 1)
    at = end
  }
  return { records, next, epoch }
}

function decodeRecords(
  batch: Buffer,
  { base, last, from }: { readonly base: number; readonly last: number; readonly from: number },
  into: LogRecord[],
): void {
  let next = Math.max(base, from)
  const count = batch.readInt32BE(57)
  const algorithm = batch.readInt16BE(ATTRIBUTES_OFFSET) & COMPRESSION_MASK
  const content = batch.subarray(BATCH_HEADER_BYTES)
  const cursor = new Cursor(algorithm === 0 ? content : decompress(content, algorithm, base))
  for (let i = 0; i < count; i++) {
    const end = cursor.varint() + cursor.at
    cursor.at += 1 // attributes
    cursor.skipVarlong() // timestamp delta
    const offset = base + cursor.varint()
    const key = cursor.varint()
    if (key > 0) cursor.at += key
    const data = cursor.take(Math.max(0, cursor.varint()))
    cursor.at = end
    if (offset < from) continue
    if (offset > next) throw missing(next, offset - 1)
    next = offset + 1
    // An empty value, which only an external producer can write, is not a log record.
    if (data.length > 0) into.push(new TopicRecord(offset, data))
  }
  if (next <= last) throw missing(next, last)
}

function decompress(content: Buffer, algorithm: number, base: number): Buffer {
  const known = compressionsAlgorithmsByBitmask[algorithm]
  if (known === undefined) throw corrupt(base, `uses unknown compression algorithm ${algorithm}`)
  try {
    return known.decompressSync(content)
  } catch (cause) {
    throw corrupt(base, 'cannot be decompressed', cause)
  }
}

function missing(from: number, to: number): LogError {
  const which = from === to ? `the record at offset ${from}` : `the records at offsets ${from} to ${to}`
  return new LogError(
    'LOG_TRUNCATED',
    `the topic no longer contains ${which} but has later ones: compaction (cleanup.policy) removed ordered records`,
    { from, to },
  )
}

function corrupt(offset: number, reason: string, cause?: unknown): LogError {
  return new LogError('LOG_CORRUPT', `the batch at offset ${offset} of the topic ${reason}`, { offset }, { cause })
}

/** A record whose position is computed on demand, which happens about once per block. */
class TopicRecord implements LogRecord {
  readonly data: Buffer
  private readonly offset: number

  constructor(offset: number, data: Buffer) {
    this.offset = offset
    this.data = data
  }

  get position(): Uint8Array {
    return positionOf(this.offset, this.data)
  }
}

const POSITION_BYTES = 12

/**
 * Encodes a record's position: its offset and its checksum. Offsets are unique, so the checksum never affects ordering;
 * it detects a topic that has a different record at that offset.
 */
export function positionOf(offset: number, record: Uint8Array): Uint8Array {
  const position = Buffer.allocUnsafe(POSITION_BYTES)
  position.writeUInt32BE(Math.floor(offset / 2 ** 32), 0)
  position.writeUInt32BE(offset >>> 0, 4)
  position.writeUInt32BE(crc32(record), 8)
  return position
}

const FOREIGN_POSITION =
  'the last block was created from a log that is not a Kafka topic, such as the embedded log: to continue the channel, remove the brokers option and unset HEDDLE_KAFKA_BROKERS'

/** @throws LogError LOG_CORRUPT if the bytes are not a topic position */
export function offsetOf(position: Uint8Array): number {
  if (position.length !== POSITION_BYTES) {
    throw new LogError('LOG_CORRUPT', FOREIGN_POSITION, {
      position: Buffer.from(position).toString('hex'),
    })
  }
  const bytes = Buffer.from(position.buffer, position.byteOffset, position.byteLength)
  return bytes.readUInt32BE(0) * 2 ** 32 + bytes.readUInt32BE(4)
}
