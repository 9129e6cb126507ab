import { BlockStoreError } from '@heddle/api/block-store'
import { decodeFrameHeader } from '@heddle/api/internal/files/frame-scanner'
import { decodeSegmentHeader, type SegmentHeader } from '@heddle/api/internal/files/segment-file'
import { isUnreadable } from '@heddle/api/internal/files/unreadable'
import { Block } from '@heddle/api/ledger'
import { defaultDecodeLimits } from '@heddle/api/model'
import type { Disk, Random } from '@heddle/api/utilities'
import {
  asBuffer,
  createSegmentFile,
  displayPath,
  durableMarkPath,
  openSegmentFile,
  SEGMENT_HEADER_BYTES,
  type SegmentFile,
} from '@heddle/api/utilities'
import { BLOCK_FILE_FORMAT, blockFrames, FRAME_HEADER_BYTES } from './frame.ts'
import { PACKED_VERSION, readTable, unpacked } from './packed-file.ts'

/** An open block file. Its `base` is the number of its first block. */
export interface Segment extends SegmentFile {
  readonly index: number
  /** The path shown in messages. */
  readonly path: string
  /** Whether the file is compressed, and can only be read. */
  readonly isPacked?: true
}

/** The location of a block's frame. */
export interface BlockLocation {
  readonly segment: number
  readonly offset: number
  /** The length of the serialized block, without the frame header. */
  readonly length: number
  /** The block's `envelopeTable`. Earlier releases have indexed some blocks without it. */
  readonly envelopes?: string | undefined
}

export function segmentPath(folder: string, index: number): string {
  return `${folder}/blocks-${String(index).padStart(6, '0')}`
}

/** Returns the index after that of the last segment. Throws LEDGER_BLOCKS_LOST if the indexes from `first` on have a gap. */
export async function segmentsEnd(disk: Disk, folder: string, first: number): Promise<number> {
  const indexes = (await segmentIndexes(disk, folder)).filter((index) => index >= first)
  const end = first + indexes.length
  const gap = indexes.findIndex((index, i) => index !== first + i)
  if (gap < 0 && (await markedEnd(disk, folder, end)) === end) return end
  const path = displayPath(disk, segmentPath(folder, gap < 0 ? end : first + gap))
  throw new BlockStoreError('LEDGER_BLOCKS_LOST', `the block file ${path} is missing`, { path })
}

/** Returns the index after the lost files from `from` on whose durable marks are left. The index may not know their blocks yet. */
export async function markedEnd(disk: Disk, folder: string, from: number): Promise<number> {
  for (let end = from; ; end++) {
    const path = segmentPath(folder, end)
    // A running node may have begun the file since the caller listed them.
    if (!(await disk.exists(durableMarkPath(path))) || (await disk.exists(path))) return end
  }
}

export async function segmentIndexes(disk: Disk, folder: string): Promise<number[]> {
  return (await disk.list(folder))
    .map((name) => /^blocks-(\d{6,})$/.exec(name)?.[1])
    .filter((digits) => digits !== undefined)
    .map(Number)
    .sort((a, b) => a - b)
}

export async function createSegment(disk: Disk, folder: string, index: number, first: number, random: Random): Promise<Segment> {
  const path = segmentPath(folder, index)
  return { ...(await createSegmentFile(disk, path, BLOCK_FILE_FORMAT, first, random)), index, path: displayPath(disk, path) }
}

/** Opens a segment. Returns undefined if a crash left its header incomplete, which is legitimate only for the last one. */
export async function openSegment(disk: Disk, folder: string, index: number): Promise<Segment | undefined> {
  const path = displayPath(disk, segmentPath(folder, index))
  const opened = await openSegmentFile(disk, segmentPath(folder, index), BLOCK_FILE_FORMAT, path).catch((error: unknown) =>
    isUnknownFormat(error) ? openPacked(disk, segmentPath(folder, index), error).catch(asDamage) : asDamage(error),
  )
  if (opened === 'corrupt') throw new BlockStoreError('LEDGER_BLOCK_CORRUPT', `${path} has no valid header`, { path, offset: 0 })
  return opened === 'torn' ? undefined : { ...opened, index, path }
}

/** Rethrows the error of a read of block files, as damage if they are unreadable. */
export function asDamage(error: unknown): never {
  throw isUnreadable(error) ? new BlockStoreError('LEDGER_BLOCK_CORRUPT', error.message, { path: error.data.path }) : error
}

/** Whether `openSegmentFile` has failed because the file is packed. */
export function isPackedFormat(error: unknown): boolean {
  return isUnknownFormat(error) && error.data.format === PACKED_VERSION
}

function isUnknownFormat(error: unknown): error is BlockStoreError {
  return error instanceof BlockStoreError && error.code === 'LEDGER_FORMAT_UNKNOWN'
}

async function openPacked(
  disk: Disk,
  path: string,
  unknown: BlockStoreError,
): Promise<Omit<Segment, 'index' | 'path'> | 'corrupt'> {
  const name = displayPath(disk, path)
  const stored = await disk.open(path)
  let header: SegmentHeader | undefined
  try {
    // No checksum covers the version of a packed file, but its table shows what it is.
    if (!isPackedFormat(unknown)) return (await readTable(stored)) === undefined ? await Promise.reject(unknown) : 'corrupt'
    const { size, read } = await unpacked(stored)
    const bytes = await read(0, SEGMENT_HEADER_BYTES)
    header =
      asBuffer(bytes).readUInt32BE(8) === BLOCK_FILE_FORMAT.version
        ? decodeSegmentHeader(BLOCK_FILE_FORMAT, bytes, name)
        : undefined
    if (header === undefined) return 'corrupt'
    const refuse = () => Promise.reject(new Error(`${name} is compressed`))
    const file = {
      size,
      durableSize: size,
      read,
      append: refuse,
      truncate: refuse,
      datasync: refuse,
      close: () => stored.close(),
    }
    return { ...header, file, isPacked: true }
  } finally {
    if (header === undefined) await stored.close()
  }
}

/** Reads, verifies and decodes one block. The index supplies its length, so a single disk read is enough. */
export async function readBlock(segment: Segment, { offset, length }: BlockLocation, number: number): Promise<Block> {
  // A damaged index may have anything in place of the numbers.
  if (!(offset >= 0 && length >= 0 && offset + FRAME_HEADER_BYTES + length <= segment.file.size)) {
    const data = { path: segment.path, offset, block: number }
    throw new BlockStoreError('LEDGER_BLOCKS_LOST', `${segment.path} ends before the end of block ${number}`, data)
  }
  const frame = await segment.file.read(offset, FRAME_HEADER_BYTES + length).catch(asDamage)
  const layout = blockFrames(segment.salt)
  const header = decodeFrameHeader(layout, frame, offset)
  if (header?.length !== length || header.number !== number || !layout.isIntact(asBuffer(frame))) {
    throw corrupt(segment, offset, number)
  }
  return decodeBlock(segment, offset, number, frame.subarray(FRAME_HEADER_BYTES))
}

/**
 * Reads the blocks that follow each other from an offset on, as far as they are durable, intact and within `maxBytes`.
 *
 * @param number the number of the first one
 */
export async function readFollowing(segment: Segment, offset: number, number: number, maxBytes: number) {
  const bytes = asBuffer(await segment.file.read(offset, Math.max(0, Math.min(maxBytes, segment.file.durableSize - offset))))
  const layout = blockFrames(segment.salt)
  const found: { readonly block: Block; readonly offset: number; readonly length: number }[] = []
  for (let at = 0; at + FRAME_HEADER_BYTES <= bytes.length; ) {
    const header = decodeFrameHeader(layout, bytes.subarray(at), offset + at)
    const end = at + FRAME_HEADER_BYTES + (header?.length ?? 0)
    if (header?.number !== number + found.length || end > bytes.length || !layout.isIntact(bytes.subarray(at, end))) break
    // A stalled stream keeps its last block. As a view, that would keep all of these bytes, which no budget counts.
    const body = Buffer.allocUnsafeSlow(header.length)
    bytes.copy(body, 0, at + FRAME_HEADER_BYTES, end)
    found.push({ block: decodeBlock(segment, offset + at, header.number, body), offset: offset + at, length: header.length })
    at = end
  }
  return found
}

/** Decodes the body of an intact frame. */
export function decodeBlock(segment: Segment, offset: number, number: number, body: Uint8Array): Block {
  let block: Block
  try {
    // The size limit is lifted: a node must be able to read any block that it stored.
    block = Block.decode(body, { ...defaultDecodeLimits, maxBytes: body.length })
  } catch (error) {
    throw corrupt(segment, offset, number, `cannot be decoded: ${(error as Error).message}`)
  }
  if (block.number !== number) throw corrupt(segment, offset, number, `has block number ${block.number} in its header`)
  return block
}

export function corrupt(
  segment: Segment,
  offset: number,
  number: number,
  reason = 'does not match its checksum',
): BlockStoreError {
  const message = `block ${number} at byte ${offset} of ${segment.path} ${reason}`
  return new BlockStoreError('LEDGER_BLOCK_CORRUPT', message, { path: segment.path, offset, block: number })
}
