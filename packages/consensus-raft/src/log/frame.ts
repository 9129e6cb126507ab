import { crc32 } from 'node:zlib'
import { asBuffer, type FrameHeader, type FrameLayout } from '@heddle/api/utilities'
import { RaftLogError } from '../errors.ts'

/*
 * A segment file:  header  checkpoint frames  |  frame  frame  ...
 *                                             ^ `start` of the header
 *
 * header:  "HDLRAFT\0"  format u32  length of the header u32  sequence u48  salt u32  start u48  previous size u48
 *          owner (length u16, UTF-8)  crc32 of all before u32
 * frame:   "HDLR"  length u32  durable u48  kind u8  zero u8  channel u32  crc32 of the header u32  crc32 of all u32
 *          then `length` bytes of body
 *
 * All numbers are big-endian. A frame's checksums are seeded with the segment's salt. The separate header checksum keeps
 * entry payloads that look like frame headers from making the search after a bad frame expensive.
 * `durable` is the number of bytes of the segment that were on stable storage when the frame was written.
 * `previous size` is the final size of the preceding segment, which reveals whether that segment was truncated.
 */

const LOG_FORMAT = 2
const FRAME_HEADER_BYTES = 28
/** The largest valid segment header. */
export const MAX_HEADER_BYTES = 1024
/** The size of a segment header without the owner's name. */
const FIXED_HEADER_BYTES = 44

const SEGMENT_MAGIC = Buffer.from('HDLRAFT\0')
const FRAME_MAGIC = Buffer.from('HDLR')

/** The kinds of frames. A `mark` has no content. Only release 0.2 wrote it, but it stays in a log that 0.3 has opened. */
export const Kind = { checkpoint: 1, change: 2, carried: 3, removed: 4, mark: 5 } as const

export interface SegmentHeader {
  readonly headerBytes: number
  readonly sequence: number
  readonly salt: number
  /** The offset after the checkpoint. Everything before it was durable when the file got its final name. */
  readonly start: number
  readonly previousSize: number
  /** The node that owns the log. */
  readonly owner: string
}

export interface WalFrameHeader extends FrameHeader {
  readonly kind: number
  readonly channel: number
}

/** Returns the size of a segment header with this owner. */
export const headerLength = (owner: string): number => FIXED_HEADER_BYTES + Buffer.byteLength(owner)

export function encodeSegmentHeader({
  sequence,
  salt,
  start,
  previousSize,
  owner,
}: Omit<SegmentHeader, 'headerBytes'>): Uint8Array {
  const name = Buffer.from(owner)
  const header = Buffer.alloc(FIXED_HEADER_BYTES + name.length)
  SEGMENT_MAGIC.copy(header)
  header.writeUInt32BE(LOG_FORMAT, 8)
  header.writeUInt32BE(header.length, 12)
  header.writeUIntBE(sequence, 16, 6)
  header.writeUInt32BE(salt, 22)
  header.writeUIntBE(start, 26, 6)
  header.writeUIntBE(previousSize, 32, 6)
  header.writeUInt16BE(name.length, 38)
  name.copy(header, 40)
  const end = header.length - 4
  header.writeUInt32BE(crc32(header.subarray(0, end)), end)
  return header
}

/** Decodes a segment header. Throws RAFT_LOG_FORMAT for another version and RAFT_LOG_CORRUPT if it is invalid. */
export function decodeSegmentHeader(bytes: Uint8Array, path: string): SegmentHeader {
  const header = asBuffer(bytes)
  const corrupt = (reason: string): RaftLogError => {
    const data = { path, offset: 0 }
    return new RaftLogError('RAFT_LOG_CORRUPT', `${path} ${reason}`, data)
  }
  if (header.length < 12 || SEGMENT_MAGIC.compare(header, 0, 8) !== 0) throw corrupt('has no Raft log header')
  const format = header.readUInt32BE(8)
  // The version is checked before the checksum, because another version may have a different header.
  if (format !== LOG_FORMAT) {
    const message = `${path} has format ${format}; this version reads format ${LOG_FORMAT}`
    throw new RaftLogError('RAFT_LOG_FORMAT', message, { path, format, known: LOG_FORMAT })
  }
  const length = header.length < 16 ? 0 : header.readUInt32BE(12)
  if (length < FIXED_HEADER_BYTES || length > header.length || length > MAX_HEADER_BYTES) throw corrupt('has a corrupt header')
  const end = length - 4
  if (header.readUInt32BE(end) !== crc32(header.subarray(0, end))) throw corrupt('has a corrupt header')
  const owner = header.subarray(40, 40 + header.readUInt16BE(38)).toString()
  return {
    headerBytes: length,
    sequence: header.readUIntBE(16, 6),
    salt: header.readUInt32BE(22),
    start: header.readUIntBE(26, 6),
    previousSize: header.readUIntBE(32, 6),
    owner,
  }
}

/** Appends a frame header and the body's chunks, which are not copied, to `into`. Returns the frame's size. */
export function pushFrame(
  into: Uint8Array[],
  body: readonly Uint8Array[],
  frame: { readonly kind: number; readonly channel: number; readonly durable: number; readonly salt: number },
): number {
  const header = Buffer.alloc(FRAME_HEADER_BYTES)
  let length = 0
  for (const chunk of body) length += chunk.length
  FRAME_MAGIC.copy(header)
  header.writeUInt32BE(length, 4)
  header.writeUIntBE(frame.durable, 8, 6)
  header.writeUInt8(frame.kind, 14)
  header.writeUInt32BE(frame.channel, 16)
  let checksum = crc32(header.subarray(0, 20), frame.salt)
  header.writeUInt32BE(checksum, 20)
  for (const chunk of body) checksum = crc32(chunk, checksum)
  header.writeUInt32BE(checksum, 24)
  into.push(header, ...body)
  return FRAME_HEADER_BYTES + length
}

export function walFrames(salt: number): FrameLayout<WalFrameHeader> {
  return {
    magic: FRAME_MAGIC,
    headerBytes: FRAME_HEADER_BYTES,
    decodeHeader(header) {
      if (header.readUInt32BE(20) !== crc32(header.subarray(0, 20), salt)) return undefined
      return {
        length: header.readUInt32BE(4),
        durable: header.readUIntBE(8, 6),
        kind: header.readUInt8(14),
        channel: header.readUInt32BE(16),
      }
    },
    isIntact: (frame) => frame.readUInt32BE(24) === crc32(frame.subarray(FRAME_HEADER_BYTES), frame.readUInt32BE(20)),
  }
}
