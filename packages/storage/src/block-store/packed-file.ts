// A sealed block file is replaced by a packed one of the same name. It reads as the same bytes, so offsets and checksums stay valid.
//
//   "HDLBLOCK"  version u32 (2)  piece  piece  ...  the length of each piece u32  original size u48  crc32 (of the lengths and the size) u32
//
// A piece is the zstd frame of PIECE_BYTES original bytes. All numbers are big-endian.

import { constants, crc32, zstdCompressSync, zstdDecompressSync } from 'node:zlib'
import type { DiskFile } from '@heddle/api/utilities'
import { asBuffer } from '@heddle/api/utilities'
import { BLOCK_FILE_FORMAT } from './frame.ts'

export const PACKED_VERSION = 2
/** Transactions repeat each other's certificates, so a piece needs a few dozen of them. Reading one takes about 0.1 ms. */
const PIECE_BYTES = 128 << 10
/** What shrinks is mostly repeated certificates, which the fastest level finds as well as the default does. */
const LEVEL = 1
const PREFIX = Buffer.concat([BLOCK_FILE_FORMAT.magic, Buffer.of(0, 0, 0, PACKED_VERSION)])
const TRAILER_BYTES = 10
const PIECES_PER_WRITE = 16

export type ReadableFile = Pick<DiskFile, 'size' | 'read'>

export async function isPacked(file: ReadableFile): Promise<boolean> {
  return file.size >= PREFIX.length && PREFIX.equals(await file.read(0, PREFIX.length))
}

/** Yields the packed form of a file. */
export async function* pack(file: ReadableFile): AsyncGenerator<readonly Uint8Array[]> {
  const count = Math.ceil(file.size / PIECE_BYTES)
  const table = Buffer.alloc(4 * count + TRAILER_BYTES)
  // Buffers count toward the heap's limit, so a file's worth of them would cause several full garbage collections.
  const scratch = Buffer.allocUnsafeSlow(PIECE_BYTES)
  const pieces = [PREFIX] as Buffer[]
  for (let i = 0; i < count; i++) {
    const original = await file.read(i * PIECE_BYTES, Math.min(PIECE_BYTES, file.size - i * PIECE_BYTES), scratch)
    // This takes 0.15 ms. The asynchronous call costs several times as much, since its megabytes of tables are freed only as garbage.
    const piece = zstdCompressSync(original, {
      params: { [constants.ZSTD_c_compressionLevel]: LEVEL },
      pledgedSrcSize: original.length,
    })
    // The original is about to be deleted.
    const copy = decompress(piece)
    if (!copy.equals(original)) throw new Error('a compressed piece differs from its original')
    // This frees the memory at once. The buffer is too large to be a part of Node's shared pool.
    if (copy.buffer.byteLength === PIECE_BYTES + 1) (copy.buffer as ArrayBuffer).transfer(0)
    table.writeUInt32BE(piece.length, 4 * i)
    if (pieces.push(piece) === PIECES_PER_WRITE) yield pieces.splice(0)
  }
  table.writeUIntBE(file.size, 4 * count, 6)
  table.writeUInt32BE(crc32(table.subarray(0, -4)), table.length - 4)
  yield [...pieces, table]
}

/** Returns the original content of a file, which need not be packed. What is damaged reads as zeros, which no checksum of a frame accepts. */
export async function unpacked(file: ReadableFile): Promise<ReadableFile> {
  if (!(await isPacked(file))) return file
  const { size, starts } = (await readTable(file)) ?? { size: file.size, starts: [] }
  let last: { readonly index: number; readonly bytes: Buffer } | undefined
  const pieceAt = async (index: number): Promise<Buffer> => {
    if (last?.index === index) return last.bytes
    const [start, end] = [starts[index], starts[index + 1]]
    const bytes = end === undefined ? Buffer.alloc(0) : decompress(await file.read(start!, end - start!))
    last = { index, bytes }
    return bytes
  }
  return {
    size,
    async read(offset, length) {
      const result = Buffer.alloc(length)
      for (let at = offset; at < offset + length; at += PIECE_BYTES - (at % PIECE_BYTES))
        (await pieceAt(Math.floor(at / PIECE_BYTES))).subarray(at % PIECE_BYTES).copy(result, at - offset)
      return result
    },
  }
}

/** Returns the original size, and the offsets of the pieces and of their end. Returns undefined if the table is damaged. */
export async function readTable(file: ReadableFile): Promise<{ size: number; starts: number[] } | undefined> {
  const size = asBuffer(await file.read(file.size - TRAILER_BYTES, TRAILER_BYTES)).readUIntBE(0, 6)
  const length = 4 * Math.ceil(size / PIECE_BYTES) + TRAILER_BYTES
  if (length > file.size - PREFIX.length) return undefined
  const table = asBuffer(await file.read(file.size - length, length))
  if (table.readUInt32BE(length - 4) !== crc32(table.subarray(0, -4))) return undefined
  const starts = [PREFIX.length]
  for (let at = 0; at < length - TRAILER_BYTES; at += 4) starts.push(starts.at(-1)! + table.readUInt32BE(at))
  return starts.at(-1) === file.size - length ? { size, starts } : undefined
}

function decompress(piece: Uint8Array): Buffer {
  try {
    // Node allocates a second buffer if the output fills the first one exactly.
    return zstdDecompressSync(piece, { maxOutputLength: PIECE_BYTES, chunkSize: PIECE_BYTES + 1 })
  } catch {
    return Buffer.alloc(0)
  }
}
