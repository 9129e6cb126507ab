import { crc32 } from 'node:zlib'
import {
  asBuffer,
  type Frame,
  type FrameHeader,
  type FrameLayout,
  type SegmentFormat,
  type SegmentHeader,
} from '@heddle/api/utilities'
import { LogError, type LogRecord } from '@heddle/consensus-kit'
import { KafkaError } from '../errors.ts'

/*
 * A file of the embedded log:  header (32 bytes)  frame  frame  ...
 *
 * header:  "HDLKLOG\0"  version u32  base u48  salt u32  zero (6)  crc32 (of the 28 bytes before) u32
 * frame:   "HDLR"  length u32  offset u48  durable u48  count u32  crc32 u32  then `length` bytes: `count` times length u32, crc32 u32, record
 *
 * All numbers are big-endian. Log offsets count the bytes of all files together, including their headers. A frame's checksum
 * is seeded with the file's salt and covers the frame header and the record headers, each of which holds its record's checksum.
 * `durable` is the log offset below which everything was on stable storage when the frame was written.
 */

export const FRAME_HEADER_BYTES = 28
const RECORD_HEADER_BYTES = 8
const FRAME_MAGIC = Buffer.from('HDLR')

export const LOG_FILE_FORMAT: SegmentFormat = {
  magic: Buffer.from('HDLKLOG\0'),
  version: 1,
  versionError: (message, data) => new KafkaError('KAFKA_LOG_FORMAT_UNKNOWN', message, data),
}

/** Encodes records as the chunks of one frame. Also returns the body length and each record's checksum. */
export function encodeFrame(
  records: readonly Uint8Array[],
  { offset, durable, salt }: { readonly offset: number; readonly durable: number; readonly salt: number },
): { readonly chunks: Uint8Array[]; readonly length: number; readonly checksums: number[] } {
  const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES)
  const recordHeaders = Buffer.allocUnsafe(records.length * RECORD_HEADER_BYTES)
  const chunks: Uint8Array[] = [header]
  const checksums: number[] = []
  let length = recordHeaders.length
  records.forEach((record, i) => {
    const at = i * RECORD_HEADER_BYTES
    const checksum = crc32(record)
    recordHeaders.writeUInt32BE(record.length, at)
    recordHeaders.writeUInt32BE(checksum, at + 4)
    chunks.push(recordHeaders.subarray(at, at + RECORD_HEADER_BYTES), record)
    checksums.push(checksum)
    length += record.length
  })
  FRAME_MAGIC.copy(header)
  header.writeUInt32BE(length, 4)
  header.writeUIntBE(offset, 8, 6)
  header.writeUIntBE(durable, 14, 6)
  header.writeUInt32BE(records.length, 20)
  let checksum = crc32(header.subarray(0, 24), salt)
  // The record headers contain the records' checksums, so the records need not be hashed again.
  for (let i = 0; i < records.length; i++)
    checksum = crc32(recordHeaders.subarray(i * RECORD_HEADER_BYTES, (i + 1) * RECORD_HEADER_BYTES), checksum)
  header.writeUInt32BE(checksum, 24)
  return { chunks, length, checksums }
}

export function logFrames({ base, salt }: SegmentHeader): FrameLayout<FrameHeader> {
  return {
    magic: FRAME_MAGIC,
    headerBytes: FRAME_HEADER_BYTES,
    decodeHeader(header, offset) {
      const length = header.readUInt32BE(4)
      const count = header.readUInt32BE(20)
      if (header.readUIntBE(8, 6) !== base + offset || count === 0 || count * RECORD_HEADER_BYTES > length) return undefined
      return { length, durable: header.readUIntBE(14, 6) }
    },
    isIntact(frame) {
      let checksum = crc32(frame.subarray(0, 24), salt)
      let at = FRAME_HEADER_BYTES
      for (let left = frame.readUInt32BE(20); left > 0; left--) {
        const start = at + RECORD_HEADER_BYTES
        if (start > frame.length) return false
        const end = start + frame.readUInt32BE(at)
        if (end > frame.length || crc32(frame.subarray(start, end)) !== frame.readUInt32BE(at + 4)) return false
        checksum = crc32(frame.subarray(at, start), checksum)
        at = end
      }
      return at === frame.length && checksum === frame.readUInt32BE(24)
    },
  }
}

/** Splits an intact frame into its records. `base` is the log offset of the frame's file. */
export function decodeRecords({ body, offset }: Frame<FrameHeader>, base: number): LogRecord[] {
  const bytes = asBuffer(body)
  const records: LogRecord[] = []
  for (let at = 0; at < bytes.length; ) {
    const start = at + RECORD_HEADER_BYTES
    const position = positionOf(base + offset, records.length, bytes.readUInt32BE(at + 4))
    at = start + bytes.readUInt32BE(at)
    records.push({ position, data: body.subarray(start, at) })
  }
  return records
}

/**
 * Encodes a record's position: its frame's offset, its index in the frame, and its checksum. Offset and index are
 * unique, so the checksum never affects ordering; it detects a log that has a different record there.
 */
export function positionOf(offset: number, index: number, checksum: number): Uint8Array {
  const position = Buffer.allocUnsafe(16)
  position.writeUIntBE(0, 0, 2)
  position.writeUIntBE(offset, 2, 6)
  position.writeUInt32BE(index, 8)
  position.writeUInt32BE(checksum, 12)
  return position
}

const FOREIGN_POSITION =
  'the last block was created from a log that is not the embedded one, such as a Kafka topic: set the brokers option or HEDDLE_KAFKA_BROKERS'

/** @throws LogError LOG_CORRUPT if the bytes are not an embedded log position */
export function readPosition(position: Uint8Array): { readonly offset: number; readonly index: number } {
  const bytes = asBuffer(position)
  if (bytes.length !== 16) {
    throw new LogError('LOG_CORRUPT', FOREIGN_POSITION, {
      position: bytes.toString('hex'),
    })
  }
  return { offset: bytes.readUIntBE(2, 6), index: bytes.readUInt32BE(8) }
}
