import {
  type Disk,
  displayPath,
  durableMarkPath,
  type Frame,
  type MarkedFile,
  readFrame,
  withDurableMark,
} from '@heddle/api/utilities'
import { isUnreadable } from '@heddle/consensus-kit'
import { RaftLogError } from '../errors.ts'
import { decodeSegmentHeader, MAX_HEADER_BYTES, type SegmentHeader, type WalFrameHeader, walFrames } from './frame.ts'

/** A segment's name has this suffix until its header and checkpoint are durable. */
const TEMP_SUFFIX = '.new'

export interface Segment extends SegmentHeader {
  /** The path shown in messages. */
  readonly path: string
  readonly file: MarkedFile
}

export function segmentPath(folder: string, sequence: number): string {
  return `${folder}/log-${String(sequence).padStart(10, '0')}`
}

/** Returns the ascending sequence numbers of a folder's segments and removes temporary files. Throws RAFT_LOG_LOST if one is missing. */
export async function listSegments(disk: Disk, folder: string): Promise<number[]> {
  const names = await disk.list(folder).catch(asCorruption)
  const temporary = names.filter((name) => /^log-\d{10,}\.new$/.test(name))
  for (const name of temporary) await disk.remove(`${folder}/${name}`)
  if (temporary.length > 0) await disk.syncFolder(folder)
  const sequences = names
    .map((name) => /^log-(\d{10,})$/.exec(name)?.[1])
    .filter((digits) => digits !== undefined)
    .map(Number)
    .sort((a, b) => a - b)
  const gap = sequences.findIndex((sequence, i) => sequence !== sequences[0]! + i)
  // Without its newest segment, a log looks intact. Only that segment's mark shows the loss.
  const nextMark = sequences.length > 0 && durableMarkPath(segmentPath(folder, sequences.at(-1)! + 1))
  if (gap >= 0 || names.some((name) => `${folder}/${name}` === nextMark)) {
    const path = displayPath(disk, segmentPath(folder, sequences[0]! + (gap >= 0 ? gap : sequences.length)))
    throw new RaftLogError('RAFT_LOG_LOST', `the segment file ${path} is missing`, { path })
  }
  return sequences
}

/** Creates a segment. It is renamed once its header and checkpoint are durable, so damage to either is never a torn write. */
export async function createSegment(
  disk: Disk,
  folder: string,
  header: SegmentHeader,
  content: readonly Uint8Array[],
): Promise<Segment> {
  const path = segmentPath(folder, header.sequence)
  const temporary = `${path}${TEMP_SUFFIX}`
  await disk.remove(temporary)
  const file = await disk.open(temporary, { create: true })
  await file.append(content)
  await file.datasync()
  await file.close()
  await disk.rename(temporary, path)
  await disk.syncFolder(folder)
  const marked = await withDurableMark(disk, path, await disk.open(path, { reserve: true }), header.salt)
  return { ...header, path: displayPath(disk, path), file: marked }
}

/** Opens a segment and reads its header. */
export async function openSegment(disk: Disk, folder: string, sequence: number): Promise<Segment> {
  const path = displayPath(disk, segmentPath(folder, sequence))
  const file = await disk.open(segmentPath(folder, sequence), { reserve: true })
  try {
    const header = decodeSegmentHeader(await file.read(0, Math.min(file.size, MAX_HEADER_BYTES)), path)
    if (header.sequence !== sequence)
      throw new RaftLogError('RAFT_LOG_CORRUPT', `${path} has sequence number ${header.sequence} in its header`, {
        path,
        offset: 0,
      })
    if (file.size < header.start)
      throw new RaftLogError('RAFT_LOG_CORRUPT', `${path} ends within its checkpoint`, { path, offset: file.size })
    return { ...header, path, file: await withDurableMark(disk, segmentPath(folder, sequence), file, header.salt) }
  } catch (error) {
    await file.close()
    throw error
  }
}

/** Reads and verifies a frame at a known location. */
export async function readFrameAt(segment: Segment, offset: number, length: number): Promise<Frame<WalFrameHeader>> {
  const frame = await readFrame(segment.file, walFrames(segment.salt), offset)
  if (frame?.length === length) return frame
  throw corrupt(segment, offset, 'does not match its checksum')
}

/** Rethrows the error of a read. That of a write must not pass through here, because the log on the disk is still intact then. */
export function asCorruption(cause: unknown): never {
  throw isUnreadable(cause) ? new RaftLogError('RAFT_LOG_CORRUPT', cause.message, { path: cause.data.path }, { cause }) : cause
}

export function corrupt(segment: Segment, offset: number, reason: string): RaftLogError {
  const data = { path: segment.path, offset }
  return new RaftLogError('RAFT_LOG_CORRUPT', `the record at byte ${offset} of ${segment.path} ${reason}`, data)
}
