import type { Dirent } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { decodeFrameHeader } from '@heddle/api/internal/files/frame-scanner'
import { isForeignEntry, listFolder } from '@heddle/api/internal/files/list-folder'
import { decodeSegmentHeader } from '@heddle/api/internal/files/segment-file'
import { asBuffer, SEGMENT_HEADER_BYTES } from '@heddle/api/utilities'
import { readStart, START_FILE, type StoredStart } from '@heddle/storage/internal/block-store/chain-start'
import { BLOCK_FILE_FORMAT, blockFrames, FRAME_HEADER_BYTES } from '@heddle/storage/internal/block-store/frame'
import { unpacked } from '@heddle/storage/internal/block-store/packed-file'
import { readingFileDisk } from '@heddle/storage/internal/disk/file-disk'
import { VerifyError } from './errors.ts'
import { fabricBlocks, firstFabricNumber } from './fabric-block-file.ts'
import type { StoredBlock } from './stored-block.ts'

const BLOCK_FILE = /^(\d+)\.block$/
/** The file name that `peer channel fetch NUMBER` uses. */
const FETCHED_FILE = /^(.+)_(\d+)\.block$/
/** A block file of a Heddle or Fabric node. */
const SEGMENT_FILE = /^(blocks-|blockfile_)(\d{6,})$/
/** This file is next to the block files of a Fabric peer that joined from a snapshot. */
const SNAPSHOT_INFO_FILE = 'bootstrappingSnapshot.info'
/** How many directory levels are searched for block files. */
const MAX_DEPTH = 8
/** The search stops after this many folders, because the path is then unlikely to be a ledger. */
const MAX_FOLDERS = 10_000

/**
 * Opens the ledger in a folder read-only and returns its blocks in order. The folder holds either serialized blocks
 * (`NNNN.block` or `CHANNEL_N.block`) or, at any depth, the block files of a Heddle or Fabric node.
 *
 * @param first the number of the first block to return
 * @throws VerifyError if there is no ledger, more than one, or one that lacks its first blocks
 */
export async function openLedgerFolder(folder: string, first = 0): Promise<AsyncIterable<StoredBlock>> {
  const names = (await list(folder)).map(({ name }) => name)
  if (names.some((name) => BLOCK_FILE.test(name))) return blockFiles(folder, names, BLOCK_FILE, first)
  const channels = [...new Set(names.flatMap((name) => FETCHED_FILE.exec(name)?.[1] ?? []))]
  if (channels.length > 1) {
    const message = `${folder} contains blocks of several channels (${channels.join(', ')}); put each channel's blocks in a separate folder`
    throw new VerifyError('VERIFY_SEVERAL_LEDGERS', message, { found: channels })
  }
  if (channels.length === 1) return blockFiles(folder, names, FETCHED_FILE, first)
  const found = await findSegments(folder)
  if (found.length === 0) {
    throw new VerifyError('VERIFY_NO_LEDGER', `${folder} holds no files NNNN.block and no block files of a node`, { folder })
  }
  if (found.length > 1) {
    throw new VerifyError('VERIFY_SEVERAL_LEDGERS', `${folder} holds several ledgers; name one of:\n  ${found.join('\n  ')}`, {
      found,
    })
  }
  if (first === 0) await refuseSnapshot(found[0]!)
  return segments(found[0]!, first)
}

/**
 * Opens the snapshot that the ledger in a folder starts after, if any, and the blocks that follow it.
 *
 * @param snapshot the folder of the snapshot. Default: the one that a Heddle peer retains.
 * @throws VerifyError, SnapshotError
 */
export async function openLedgerWithBase(folder: string, snapshot?: string) {
  const path = snapshot ?? (await baseSnapshotIn(folder))
  const base =
    path === undefined ? undefined : await (await import('../../features/snapshots/snapshot-folder.ts')).openSnapshotFolder(path)
  const first = base === undefined ? 0 : base.info.block + 1
  return { base, first, blocks: await openLedgerFolder(folder, first) }
}

/** Returns the folder of the snapshot that a Heddle peer retains for the only ledger below a folder, if there is one. */
async function baseSnapshotIn(folder: string): Promise<string | undefined> {
  const [blocks, another] = await findSegments(folder)
  if (blocks === undefined || another !== undefined) return undefined
  const base = join(blocks, '..', 'base')
  const numbers = (await listFolder(base).catch(() => [])).filter((name) => /^\d+$/.test(name)).map(Number)
  return numbers.length === 0 ? undefined : join(base, `${Math.max(...numbers)}`)
}

/** Returns where a peer keeps the LevelDB state of the only ledger below a folder, if that place is below the folder too. */
export async function stateFolderIn(folder: string): Promise<string | undefined> {
  const [blocks, another] = await findSegments(folder)
  return blocks === undefined || another !== undefined || blocks === folder ? undefined : join(blocks, '..', 'state')
}

async function refuseSnapshot(folder: string): Promise<void> {
  if (!(await list(folder)).some(({ name }) => name === SNAPSHOT_INFO_FILE || name === START_FILE)) return
  const message = `the peer of ${folder} lacks the blocks before a snapshot; use the ledger of a peer that has them all`
  throw new VerifyError('VERIFY_BEGINS_AT_SNAPSHOT', message, { folder })
}

/** @param pattern matches the file names; its last group is the block number */
async function* blockFiles(folder: string, names: readonly string[], pattern: RegExp, from: number): AsyncIterable<StoredBlock> {
  const files = new Map<number, string>()
  for (const name of names) {
    const digits = pattern.exec(name)?.at(-1)
    if (digits === undefined) continue
    const number = Number(digits)
    const other = files.get(number)
    if (other !== undefined) {
      yield { number, place: name, bytes: undefined, problem: `two files for it, ${other} and ${name}` }
      return
    }
    files.set(number, name)
  }
  // Derives the name of a missing file: `0007.block`, or `7.block` if the numbers are not padded.
  const [first] = files.values()
  const prefix = first!.slice(0, first!.lastIndexOf(pattern.exec(first!)!.at(-1)!))
  const shortest = [...files.values()].reduce((least, name) => Math.min(least, name.length), first!.length)
  const width = shortest - prefix.length - '.block'.length
  // Any gap in the numbering shows up within this range.
  const end = from + [...files.keys()].filter((number) => number >= from).length
  for (let number = from; number < end; number++) {
    const name = files.get(number)
    const place = name ?? `${prefix}${String(number).padStart(width, '0')}.block`
    if (name === undefined) {
      yield { number, place, bytes: undefined, problem: 'no such file' }
      return
    }
    yield { number, place, bytes: await read(join(folder, name)), share: (number + 1 - from) / (end - from) }
  }
}

/** If `from` is above 0, the files may start at any block, and the earlier blocks are skipped. */
async function* segments(folder: string, from: number): AsyncIterable<StoredBlock> {
  const names = (await list(folder)).map(({ name }) => name).filter((name) => SEGMENT_FILE.test(name))
  names.sort((a, b) => indexOf(a) - indexOf(b))
  // The files before the one with block `from` need not be read.
  for (let i = names.length - 1; from > 0 && i > 0; i--) {
    if ((firstNumberIn((await readSegment(join(folder, names[i]!))).file, names[i]!) ?? from + 1) > from) continue
    names.splice(0, i)
    break
  }
  const start = from === 0 ? undefined : await readStart(readingFileDisk(folder), '.')
  let number = from === 0 ? 0 : undefined
  let [done, total] = [0, 0]
  for (const name of names) total += (await stat(join(folder, name)).catch(() => undefined))?.size ?? 0
  for (let i = 0; i < names.length; i++) {
    const name = names[i]!
    if (indexOf(name) !== i + (from === 0 ? 0 : indexOf(names[0]!))) {
      yield { number: number ?? from, place: folder, bytes: undefined, problem: `the block file before ${name} is missing` }
      return
    }
    const { file, ratio } = await readSegment(join(folder, name))
    const isFabrics = SEGMENT_FILE.exec(name)?.[1] === 'blockfile_'
    number ??= firstNumberIn(file, name) ?? from
    // The node neither scrubs nor repairs the pruned blocks that remain in its first file.
    const kept = indexOf(name) === start?.segment && start.first <= from ? start : undefined
    for (const stored of isFabrics
      ? fabricBlocks(file, name, number)
      : framesOf(file, name, number, i === names.length - 1, kept)) {
      done += (stored.bytes?.length ?? 0) * ratio
      if (stored.number >= from || stored.bytes === undefined) yield { ...stored, share: Math.min(1, done / total) }
      number = stored.number + 1
      if (stored.bytes === undefined) return
    }
  }
}

/** Returns undefined for a damaged header, which `framesOf` reports. */
function firstNumberIn(file: Uint8Array, name: string): number | undefined {
  if (name.startsWith('blockfile_')) return firstFabricNumber(file)
  try {
    return decodeSegmentHeader(BLOCK_FILE_FORMAT, file, name)?.base
  } catch {
    return undefined
  }
}

/** Yields the blocks in one file. If the file ends in data that is not a block, the last entry has no bytes. */
function* framesOf(file: Uint8Array, name: string, first: number, isLast: boolean, kept?: StoredStart): Iterable<StoredBlock> {
  const bad = (number: number, problem: string): StoredBlock => ({ number, place: name, bytes: undefined, problem })
  let header: ReturnType<typeof decodeSegmentHeader>
  try {
    header = decodeSegmentHeader(BLOCK_FILE_FORMAT, file, name)
  } catch (error) {
    yield bad(first, (error as Error).message)
    return
  }
  if (header === undefined || header.base !== first) {
    yield bad(first, header === undefined ? `${name} has no valid header` : `${name} begins with block ${header.base}`)
    return
  }
  const layout = blockFrames(header.salt)
  let number = kept?.first ?? first
  // A repair of the first block has dropped the pruned ones in front of it.
  for (let at = kept && number > first ? kept.offset : SEGMENT_HEADER_BYTES; at < file.length; number++) {
    const frame = decodeFrameHeader(layout, file.subarray(at), at)
    // This is space preallocated by a node that is running or was killed.
    if (frame === undefined && isLast && file.subarray(at).every((byte) => byte === 0)) return
    const end = at + FRAME_HEADER_BYTES + (frame?.length ?? 0)
    if (frame === undefined || end > file.length || frame.number !== number) {
      yield bad(number, `bytes from ${at} on that are no intact block`)
      return
    }
    const stored = { number, place: `${name} at byte ${at}`, bytes: file.subarray(at + FRAME_HEADER_BYTES, end) }
    // The bytes are returned despite a bad checksum, so that verification can report what changed.
    yield layout.isIntact(asBuffer(file.subarray(at, end)))
      ? stored
      : { ...stored, problem: 'bytes that do not match their checksum' }
    at = end
  }
}

/** Returns the folders at or below the given one that contain block files. */
async function findSegments(folder: string): Promise<string[]> {
  const found: string[] = []
  let level = [folder]
  for (let depth = 0, seen = 0; depth <= MAX_DEPTH && level.length > 0 && seen < MAX_FOLDERS; depth++) {
    const below: string[] = []
    for (const each of level) {
      seen++
      const entries = await list(each)
      if (entries.some((entry) => entry.isFile() && (SEGMENT_FILE.test(entry.name) || entry.name === START_FILE)))
        found.push(each)
      for (const entry of entries) if (entry.isDirectory()) below.push(join(each, entry.name))
    }
    level = below
  }
  return found.sort()
}

async function list(folder: string): Promise<Dirent[]> {
  try {
    return (await readdir(folder, { withFileTypes: true })).filter((entry) => !isForeignEntry(entry))
  } catch (cause) {
    const message = `the folder ${folder} cannot be read: ${(cause as Error).message}`
    throw new VerifyError('VERIFY_FOLDER_UNREADABLE', message, { folder }, { cause })
  }
}

async function read(path: string): Promise<Uint8Array> {
  try {
    return await readFile(path)
  } catch (cause) {
    const message = `${basename(path)} cannot be read: ${(cause as Error).message}`
    throw new VerifyError('VERIFY_FOLDER_UNREADABLE', message, { path }, { cause })
  }
}

/** Returns the original bytes of a block file, and the ratio of the stored size to theirs. */
async function readSegment(path: string): Promise<{ file: Uint8Array; ratio: number }> {
  const stored = await read(path)
  const original = await unpacked({ size: stored.length, read: async (at, length) => stored.subarray(at, at + length) })
  return { file: await original.read(0, original.size), ratio: stored.length / original.size }
}

function indexOf(segmentName: string): number {
  return Number(SEGMENT_FILE.exec(segmentName)?.[2])
}
