// Lets a reader fetch one transaction without its block. The checksum of a frame covers the whole block, so each envelope has its own here.
import { crc32 } from 'node:zlib'
import type { Block } from '@heddle/api/ledger'
import { FRAME_HEADER_BYTES } from './frame.ts'
import type { BlockLocation, Segment } from './segment.ts'

/** Offset in the block, length and CRC-32, each as a big-endian u32. */
const ROW_BYTES = 12
/** The same in base64, so that one row can be decoded alone. */
const ROW_CHARS = 16

/** Returns the table of a block's envelopes in base64. */
export function envelopeTable(block: Block): string {
  const { data } = block
  const table = Buffer.allocUnsafe(data.length * ROW_BYTES)
  let end = block.encodedParts()[0].length
  for (let i = data.length - 1; i >= 0; i--) {
    const { length } = data[i]!
    table.writeUInt32BE(end - length, i * ROW_BYTES)
    table.writeUInt32BE(length, i * ROW_BYTES + 4)
    table.writeUInt32BE(crc32(data[i]!), i * ROW_BYTES + 8)
    // A tag and a varint precede each envelope.
    end -= length + 1 + Math.ceil((32 - Math.clz32(length | 1)) / 7)
  }
  return table.toString('base64')
}

function rowOf({ envelopes }: BlockLocation, txNumber: number): Buffer | undefined {
  const row = Buffer.from(envelopes?.substring(txNumber * ROW_CHARS, (txNumber + 1) * ROW_CHARS) ?? '', 'base64')
  return row.length < ROW_BYTES ? undefined : row
}

/** Returns undefined if the table has no such row. */
export function envelopeLength(location: BlockLocation, txNumber: number): number | undefined {
  return rowOf(location, txNumber)?.readUInt32BE(4)
}

/** Returns undefined if the table has no such row, or if the bytes do not match it. */
export async function readEnvelope(
  { file }: Segment,
  location: BlockLocation,
  txNumber: number,
): Promise<Uint8Array | undefined> {
  const row = rowOf(location, txNumber)
  if (row === undefined) return undefined
  const bytes = await file.read(location.offset + FRAME_HEADER_BYTES + row.readUInt32BE(0), row.readUInt32BE(4))
  return crc32(bytes) === row.readUInt32BE(8) ? bytes : undefined
}
