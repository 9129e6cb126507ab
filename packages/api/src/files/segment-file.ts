import { crc32 } from 'node:zlib'
import type { Disk } from '../ports/disk.ts'
import type { Random } from '../ports/random.ts'
import { durableMarkPath, type MarkedFile, storedMark, withDurableMark } from './durable-mark.ts'
import { asBuffer } from './frame-scanner.ts'
import { folderOf } from './path.ts'

/** The size of the header: magic (8), version u32, base u48, salt u32, zeros (6), crc32 of those 28 bytes u32, all big-endian. */
export const SEGMENT_HEADER_BYTES = 32

/** Identifies the segment files of one kind of log. */
export interface SegmentFormat {
  /** The first eight bytes of every file. */
  readonly magic: Buffer
  readonly version: number
  /** Creates the error that is thrown for a file of another version. */
  versionError(message: string, data: { path: string; format: number; known: number }): Error
}

/** The variable fields of a segment file's header. */
export interface SegmentHeader {
  /** The log position at which the file starts. Each log chooses the unit. */
  readonly base: number
  /** The random seed of the file's frame checksums. */
  readonly salt: number
}

/** An open segment file. Remove it with `removeMarkedFile`. */
export interface SegmentFile extends SegmentHeader {
  readonly file: MarkedFile
}

/** Creates a segment file. Its header and its directory entry are durable when the promise resolves. */
export async function createSegmentFile(
  disk: Disk,
  path: string,
  format: SegmentFormat,
  base: number,
  random: Random,
): Promise<SegmentFile> {
  const salt = newSalt(random)
  const header = encodeSegmentHeader(format, { base, salt })
  // With the mark of a file that an operator has moved away, a torn header would pass for damage.
  if (await disk.exists(durableMarkPath(path))) {
    await disk.remove(durableMarkPath(path))
    await disk.syncFolder(folderOf(path))
  }
  const created = await disk.open(path, { create: true })
  try {
    // An earlier attempt on a full disk may have left a header.
    if (created.size > 0) await created.truncate(0)
    await created.append([header])
    await created.datasync()
  } finally {
    await created.close()
  }
  await disk.syncFolder(folderOf(path))
  // Space is reserved only now: zeros after a torn header would make the file look corrupt.
  return { file: await withDurableMark(disk, path, await disk.open(path, { reserve: true }), salt), base, salt }
}

/**
 * Opens a segment file. If its header is invalid, closes it and returns `torn` when a crash interrupted the file's creation,
 * or `corrupt` when the header had been durable.
 *
 * @param name the file's name in error messages
 * @throws the format's `versionError`, or DiskError
 */
export async function openSegmentFile(
  disk: Disk,
  path: string,
  format: SegmentFormat,
  name: string = path,
): Promise<SegmentFile | 'torn' | 'corrupt'> {
  const file = await disk.open(path, { reserve: true })
  const { size } = file
  let header: SegmentHeader | undefined
  try {
    header = decodeSegmentHeader(format, await file.read(0, Math.min(size, SEGMENT_HEADER_BYTES)), name)
  } finally {
    if (header === undefined) await file.close()
  }
  if (header !== undefined) return { ...header, file: await withDurableMark(disk, path, file, header.salt) }
  // Frames are written only after the header is durable.
  return size > SEGMENT_HEADER_BYTES || (await storedMark(disk, path)) !== undefined ? 'corrupt' : 'torn'
}

export function newSalt(random: Random): number {
  return Buffer.from(random.bytes(4)).readUInt32BE()
}

export function encodeSegmentHeader(format: SegmentFormat, { base, salt }: SegmentHeader): Buffer {
  const header = Buffer.alloc(SEGMENT_HEADER_BYTES)
  format.magic.copy(header)
  header.writeUInt32BE(format.version, 8)
  header.writeUIntBE(base, 12, 6)
  header.writeUInt32BE(salt, 18)
  header.writeUInt32BE(crc32(header.subarray(0, 28)), 28)
  return header
}

/** Returns undefined if the bytes are not a valid header. Throws the format's `versionError` for another version. */
export function decodeSegmentHeader(format: SegmentFormat, bytes: Uint8Array, path: string): SegmentHeader | undefined {
  const header = asBuffer(bytes)
  if (header.length < SEGMENT_HEADER_BYTES || format.magic.compare(header, 0, 8) !== 0) return undefined
  const version = header.readUInt32BE(8)
  // A crash may leave only the first bytes of the header.
  if (version === 0) return undefined
  // Another version may have a different header. One that is intact but for its version is damaged.
  const ofThisVersion = Buffer.from(header.subarray(0, 28))
  ofThisVersion.writeUInt32BE(format.version, 8)
  const isIntact = header.readUInt32BE(28) === crc32(ofThisVersion)
  if (version !== format.version && !isIntact) {
    const message = `${path} has format ${version}; this version reads format ${format.version}`
    throw format.versionError(message, { path, format: version, known: format.version })
  }
  if (version !== format.version || !isIntact) return undefined
  return { base: header.readUIntBE(12, 6), salt: header.readUInt32BE(18) }
}

/** Returns a path for messages. It is absolute if possible, because the nodes of a process use the same relative paths. */
export function displayPath(disk: Disk, path: string): string {
  return disk.realPath(path) ?? path
}
