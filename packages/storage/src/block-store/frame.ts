import { crc32 } from 'node:zlib'
import { BlockStoreError } from '@heddle/api/block-store'
import type { FrameHeader, FrameLayout, SegmentFormat } from '@heddle/api/utilities'

/*
 * A segment file:  header (32 bytes)  frame  frame  ...
 *
 * header:  "HDLBLOCK"  version u32  first block u48  salt u32  zero (6)  crc32 (of the 28 bytes before) u32
 * frame:   "HDLF"  length u32  block u48  durable u48  crc32 u32  then `length` bytes: a serialized common.Block
 *
 * All numbers are big-endian. A frame's checksum covers its header and body and is seeded with the segment's salt.
 * `durable` is the number of blocks that were on stable storage when the frame was written.
 */

export const FRAME_HEADER_BYTES = 24
const FRAME_MAGIC = Buffer.from('HDLF')

export const BLOCK_FILE_FORMAT: SegmentFormat = {
  magic: Buffer.from('HDLBLOCK'),
  version: 1,
  versionError: (message, data) => new BlockStoreError('LEDGER_FORMAT_UNKNOWN', message, data),
}

export interface BlockFrameHeader extends FrameHeader {
  readonly number: number
}

/** Returns the frame header for a serialized block that is given in chunks. */
export function encodeFrameHeader(content: readonly Uint8Array[], number: number, durable: number, salt: number): Uint8Array {
  const header = Buffer.allocUnsafe(FRAME_HEADER_BYTES)
  FRAME_MAGIC.copy(header)
  let length = 0
  for (const chunk of content) length += chunk.length
  header.writeUInt32BE(length, 4)
  header.writeUIntBE(number, 8, 6)
  header.writeUIntBE(durable, 14, 6)
  let checksum = crc32(header.subarray(0, 20), salt)
  for (const chunk of content) checksum = crc32(chunk, checksum)
  header.writeUInt32BE(checksum, 20)
  return header
}

export function blockFrames(salt: number): FrameLayout<BlockFrameHeader> {
  return {
    magic: FRAME_MAGIC,
    headerBytes: FRAME_HEADER_BYTES,
    decodeHeader: (header) => ({
      length: header.readUInt32BE(4),
      number: header.readUIntBE(8, 6),
      durable: header.readUIntBE(14, 6),
    }),
    isIntact: (frame) => frame.readUInt32BE(20) === crc32(frame.subarray(FRAME_HEADER_BYTES), crc32(frame.subarray(0, 20), salt)),
  }
}
