// Replaces damaged blocks in sealed files. A copy may have other signatures and so another length, which moves the later blocks of its file.
// Their new places are recorded before the file is replaced, and the next start applies them to the index if the replacement has happened.

import { readCheckedJson, writeCheckedJson } from '@heddle/api/internal/files/checked-json'
import { encodeSegmentHeader, newSalt } from '@heddle/api/internal/files/segment-file'
import { zeroingUnreadable } from '@heddle/api/internal/files/unreadable'
import type { Block } from '@heddle/api/ledger'
import { type Disk, durableMarkPath, type Random, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import type { BlockIndex } from './block-index.ts'
import type { BlockReader } from './block-reader.ts'
import type { StoredStart } from './chain-start.ts'
import { envelopeTable } from './envelope-table.ts'
import { BLOCK_FILE_FORMAT, encodeFrameHeader, FRAME_HEADER_BYTES } from './frame.ts'
import type { ReadableFile } from './packed-file.ts'
import { replaceFile } from './packer.ts'
import { type BlockLocation, openSegment, segmentPath } from './segment.ts'

const MOVES_FILE = 'moves'
/** The search for the later blocks of a file ends after this many that the index does not place there. */
const MAX_INDEX_GAP = 1000

/** The places of blocks in a file, once it has a size. */
interface Moves {
  readonly segment: number
  readonly size: number
  readonly locations: readonly (readonly [number: number, location: BlockLocation])[]
}

export interface SpliceDeps {
  readonly disk: Disk
  readonly folder: string
  readonly random: Random
  readonly index: BlockIndex
  readonly reader: BlockReader
  readonly start: StoredStart
  readonly compress: boolean
  readonly segmentBytes: number
  /** The last file that may hold one of the blocks. It is sealed. */
  readonly lastSegment: number
}

/** See `BlockStore.replace`. The index entries of the damaged blocks may be the damage, so only those of their neighbors are trusted. */
export async function splice(deps: SpliceDeps, blocks: readonly Block[], end = blocks.at(-1)!.number + 1): Promise<void> {
  const { disk, folder, index, reader, start } = deps
  const [from, after] = [blocks[0]!.number, blocks.at(-1)!.number + 1]
  const [previous, next] = [from > start.first ? index.block(from - 1) : undefined, index.block(end)]
  const [first, last] = [previous?.segment ?? start.segment, Math.min(next?.segment ?? deps.lastSegment, deps.lastSegment)]
  const kept = previous === undefined ? 0 : previous.offset + FRAME_HEADER_BYTES + previous.length
  // The first file that changes gets a block, and is written last. A crash thus leaves a gap, which the next repair fills.
  let [at, size] = kept > 0 && first < last && kept === (await reader.segment(first)).file.size ? [first + 1, 0] : [first, kept]
  const bySegment = Map.groupBy(blocks, (block) => {
    if (size >= deps.segmentBytes && at < last && block.number > from) [at, size] = [at + 1, 0]
    size += FRAME_HEADER_BYTES + block.encodedParts().reduce((sum, { length }) => sum + length, 0)
    return at
  })
  for (let segment = after === end ? last : at, base = after; segment >= first; segment--) {
    const own = bySegment.get(segment) ?? []
    base -= own.length
    const head = segment === first ? kept : 0
    const tail = next?.segment === segment ? next.offset : undefined
    const old = head > 0 || tail !== undefined ? await reader.segment(segment) : undefined
    if (own.length === 0 && (head === old?.file.size || tail === SEGMENT_HEADER_BYTES)) continue
    const salt = old?.salt ?? newSalt(deps.random)
    const parts = [bytesOf(encodeSegmentHeader(BLOCK_FILE_FORMAT, { base: head > 0 ? old!.base : base, salt }))]
    const sizeOf = (): number => parts.reduce((sum, { size }) => sum + size, 0)
    if (head > 0) parts.push(rangeOf(reader, segment, SEGMENT_HEADER_BYTES, head))
    const locations: [number, BlockLocation][] = []
    const frames: Uint8Array[] = []
    let offset = sizeOf()
    for (const block of own) {
      const content = block.encodedParts()
      const length = content[0].length + content[1].length
      locations.push([block.number, { segment, offset, length, envelopes: envelopeTable(block) }])
      frames.push(encodeFrameHeader(content, block.number, block.number, salt), ...content)
      offset += FRAME_HEADER_BYTES + length
    }
    parts.push(bytesOf(Buffer.concat(frames)))
    if (tail !== undefined) {
      parts.push(rangeOf(reader, segment, tail, old!.file.size))
      for (let number = end, gap = 0; offset !== tail && gap < MAX_INDEX_GAP; number++) {
        const location = index.block(number)
        gap = location?.segment === segment ? 0 : gap + 1
        if (gap === 0) locations.push([number, { ...location!, offset: location!.offset + offset - tail }])
      }
    }
    await writeCheckedJson(disk, `${folder}/${MOVES_FILE}`, { segment, size: sizeOf(), locations } satisfies Moves)
    await replaceFile(disk, folder, segment, joined(parts), deps.compress, (rename) =>
      reader.moving(async () => {
        await disk.remove(durableMarkPath(segmentPath(folder, segment)))
        await rename()
        reader.evict(segment)
        await index.relocate(locations)
      }),
    )
    await disk.remove(`${folder}/${MOVES_FILE}`)
    await disk.syncFolder(folder)
    for (const { number } of own) reader.repaired(number)
  }
}

/** Completes a replacement that a crash has interrupted. Only a real file system keeps an index. */
export async function finishSplice(disk: Disk, folder: string, index: BlockIndex): Promise<void> {
  const path = `${folder}/${MOVES_FILE}`
  if (disk.realPath(folder) === undefined || !(await disk.exists(path))) return
  const moves = await readCheckedJson<Moves>(disk, path)
  const opened = moves && (await openSegment(disk, folder, moves.segment).catch(() => undefined))
  await opened?.file.close()
  if (moves && opened?.file.size === moves.size) await index.relocate(moves.locations.filter(([number]) => number < index.height))
  await disk.remove(path)
  await disk.syncFolder(folder)
}

function bytesOf(bytes: Uint8Array): ReadableFile {
  return { size: bytes.length, read: async (offset, length) => bytes.subarray(offset, offset + length) }
}

function rangeOf(reader: BlockReader, segment: number, start: number, end: number): ReadableFile {
  return {
    size: end - start,
    read: async (offset, length) => zeroingUnreadable((await reader.segment(segment)).file).read(start + offset, length),
  }
}

function joined(parts: readonly ReadableFile[]): ReadableFile {
  return {
    size: parts.reduce((sum, { size }) => sum + size, 0),
    async read(offset, length) {
      const chunks: Uint8Array[] = []
      let start = 0
      for (const { size, read } of parts) {
        const [from, to] = [Math.max(offset - start, 0), Math.min(offset + length - start, size)]
        if (from < to) chunks.push(await read(from, to - from))
        start += size
      }
      return Buffer.concat(chunks)
    },
  }
}
