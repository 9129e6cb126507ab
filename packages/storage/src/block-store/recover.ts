import { BlockStoreError } from '@heddle/api/block-store'
import type { Block } from '@heddle/api/ledger'
import type { Disk, Logger } from '@heddle/api/utilities'
import { displayPath, repairTail, SEGMENT_HEADER_BYTES, scanFrames } from '@heddle/api/utilities'
import type { BlockIndex } from './block-index.ts'
import type { StoredStart } from './chain-start.ts'
import { blockFrames, FRAME_HEADER_BYTES } from './frame.ts'
import { unpackFile } from './packer.ts'
import {
  asDamage,
  type BlockLocation,
  corrupt,
  decodeBlock,
  openSegment,
  readBlock,
  type Segment,
  segmentPath,
  segmentsEnd,
} from './segment.ts'

/** The state of a chain on disk after recovery. */
export interface Recovered {
  readonly height: number
  readonly lastHash: Uint8Array | undefined
  /** The segment to which the next block is appended; undefined in an empty store. */
  readonly last: Segment | undefined
}

/**
 * Reconciles the block files with the index: verifies the last indexed block, passes each later block to `onBlock`, and
 * truncates a torn tail. The cost depends on the number of unindexed blocks, not on the length of the chain.
 */
export async function recover(
  disk: Disk,
  folder: string,
  start: StoredStart,
  index: BlockIndex,
  logger: Logger,
  onBlock: (block: Block, location: BlockLocation) => Promise<void> | undefined,
): Promise<Recovered> {
  const segmentCount = await segmentsEnd(disk, folder, start.segment)
  let { first: height, segment: at, offset } = start
  let lastHash = height === 0 ? undefined : start.previousHash
  if (index.height > start.first) {
    const tip = await lastIndexed(disk, folder, index, segmentCount)
    height = index.height
    lastHash = tip.hash
    at = tip.segment
    offset = tip.end
  }
  // A killed process may not have synced the last file's directory entry. Losing the entry would lose later appends too. This comes before
  // the file gets a durable mark, which would pass for that of a lost file.
  if (at < segmentCount) await disk.syncFolder(folder)
  let last: Segment | undefined
  try {
    for (; at < segmentCount; at++, offset = SEGMENT_HEADER_BYTES) {
      const isLast = at === segmentCount - 1
      let segment = await openSegment(disk, folder, at)
      // The later files were removed, by a truncation or by an operator.
      if (isLast && segment?.isPacked) {
        await segment.file.close()
        await unpackFile(disk, folder, at)
        segment = await openSegment(disk, folder, at)
      }
      if (segment === undefined) {
        const path = displayPath(disk, segmentPath(folder, at))
        if (!isLast) throw new BlockStoreError('LEDGER_BLOCK_CORRUPT', `${path} has no header`, { block: height })
        logger.warn({ file: path }, 'removed a block file that a crash left without a header')
        await disk.remove(segmentPath(folder, at))
        await disk.syncFolder(folder)
        break
      }
      await last?.file.close()
      last = segment
      // A repair of the first block has dropped the pruned ones in front of it.
      if (segment.base === height) offset = SEGMENT_HEADER_BYTES
      if (offset === SEGMENT_HEADER_BYTES && segment.base !== height)
        throw corrupt(segment, 0, height, `is missing: the file starts at block ${segment.base}`)

      // A killed process may have left blocks in the page cache only. Sync them before the index can persist their entries.
      if (isLast) await segment.file.datasync()
      const layout = blockFrames(segment.salt)
      const { file } = segment
      const readable = { size: file.size, read: (at: number, length: number) => file.read(at, length).catch(asDamage) }
      for await (const { number, length, body, end } of scanFrames(readable, layout, offset)) {
        if (number !== height) break
        const block = decodeBlock(segment, offset, number, body)
        if (lastHash !== undefined && Buffer.compare(block.header.previousHash, lastHash) !== 0) {
          throw corrupt(segment, offset, height, 'does not match the hash of the previous block')
        }
        await onBlock(block, { segment: at, offset, length })
        lastHash = block.hash()
        height++
        offset = end
      }
      const { size } = segment.file
      if (segment.isPacked && offset === size) continue
      // Only the last file can have a torn tail: each file is fully synced before the next is created.
      const tail = isLast || offset === size ? await repairTail(file, layout, offset, height).catch(asDamage) : 'corrupt'
      if (tail === 'corrupt') throw corrupt(segment, offset, height, offset === size ? 'is missing' : undefined)
      if (tail === 'torn')
        logger.warn(
          { file: segment.path, block: height, offset, bytes: size - offset },
          'truncated the torn tail of a block file',
        )
    }
    return { height, lastHash, last }
  } catch (error) {
    await last?.file.close()
    throw error
  }
}

async function lastIndexed(
  disk: Disk,
  folder: string,
  index: BlockIndex,
  segmentCount: number,
): Promise<{ hash: Uint8Array; segment: number; end: number }> {
  const number = index.height - 1
  const location = index.block(number)
  const segment = location && location.segment < segmentCount ? await openSegment(disk, folder, location.segment) : undefined
  if (location === undefined || segment === undefined) {
    const path = displayPath(disk, folder)
    throw new BlockStoreError('LEDGER_BLOCKS_LOST', `block ${number} was stored in ${path}, but its file is missing`, {
      block: number,
      folder: path,
    })
  }
  try {
    const block = await readBlock(segment, location, number)
    return { hash: block.hash(), segment: location.segment, end: location.offset + FRAME_HEADER_BYTES + location.length }
  } finally {
    await segment.file.close()
  }
}
