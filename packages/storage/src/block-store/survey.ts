import { decodeFrameHeader, searchFrames } from '@heddle/api/internal/files/frame-scanner'
import { unlessUnreadable, zeroingUnreadable } from '@heddle/api/internal/files/unreadable'
import { type Disk, repairTail, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import { type BlockIndex, entryOf } from './block-index.ts'
import type { StoredStart } from './chain-start.ts'
import { blockFrames, FRAME_HEADER_BYTES } from './frame.ts'
import { decodeBlock, markedEnd, openSegment, segmentIndexes } from './segment.ts'

/** What is left of a chain. */
export interface DamagedChain {
  readonly height: number
  /** Undefined if the last block is damaged. */
  readonly lastHash: Uint8Array | undefined
  /** The first block of each run of damaged ones. */
  readonly gaps: readonly number[]
  /** Whether the chain may have had more blocks. */
  readonly isEndUnknown: boolean
  /** The unreadable files that had no known block, each with the height at which it stands. */
  readonly empty: readonly (readonly [index: number, base: number])[]
  /** The index after that of the last file. */
  readonly end: number
}

/**
 * Adds every intact block to an empty index. Unlike `recover`, it goes on after damage.
 *
 * @param known a height that the chain has had, and its last file then. Files that have lost their end do not say how many blocks that had.
 */
export async function survey(
  disk: Disk,
  folder: string,
  start: StoredStart,
  { height: knownHeight, segment: knownSegment }: { readonly height: number; readonly segment: number },
  index: BlockIndex,
): Promise<DamagedChain> {
  const listed = Math.max(start.segment, knownSegment, ...(await segmentIndexes(disk, folder)))
  const last = (await markedEnd(disk, folder, listed + 1)) - 1
  const gaps: number[] = []
  let [height, lastHash]: [number, Uint8Array | undefined] = [start.first, undefined]
  const empty: (readonly [number, number])[] = []
  let isEndUnknown = false
  /** The files since the last intact one whose header is unreadable. */
  let unread: number[] = []
  const skipTo = (number: number): void => {
    if (number <= height) return
    gaps.push(height)
    height = number
    lastHash = undefined
  }
  for (let at = start.segment; at <= last; at++) {
    const segment = await openSegment(disk, folder, at).catch((error: { code?: string }) =>
      error.code === 'LEDGER_BLOCK_CORRUPT' ? null : Promise.reject(error),
    )
    if (!segment) {
      unread.push(at)
      // A file whose header a crash has torn has no block.
      if (segment === null && at === last) isEndUnknown = true
      continue
    }
    try {
      if (segment.base <= height) empty.push(...unread.map((each) => [each, height] as const))
      unread = []
      skipTo(segment.base)
      const { file } = segment
      const layout = blockFrames(segment.salt)
      const canBeTorn = at === last && !segment.isPacked
      const readable = zeroingUnreadable(file)
      let end = SEGMENT_HEADER_BYTES
      const isTailDamaged = async () =>
        ((await unlessUnreadable(repairTail(file, layout, end, height))) ?? 'corrupt') === 'corrupt'
      for await (const { number, offset, length, body, end: next } of searchFrames(readable, layout, end)) {
        if (offset > end && canBeTorn && !(await isTailDamaged())) break
        end = next
        if (number < height) continue
        skipTo(number)
        const block = decodeBlock(segment, offset, number, body)
        await index.add(entryOf(block, { segment: at, offset, length }))
        lastHash = block.hash()
        height++
      }
      if (!canBeTorn || !(await isTailDamaged())) continue
      const header = decodeFrameHeader(layout, await readable.read(end, Math.min(FRAME_HEADER_BYTES, file.size - end)), end)
      isEndUnknown = header?.number !== height || end + FRAME_HEADER_BYTES + header.length !== file.durableSize
      skipTo(height + 1)
    } finally {
      await segment.file.close()
    }
  }
  isEndUnknown ||= knownHeight > height
  if (knownHeight > height) unread = []
  empty.push(...unread.map((each) => [each, height] as const))
  skipTo(knownHeight)
  return { height, lastHash, gaps, isEndUnknown, empty, end: last + 1 }
}
