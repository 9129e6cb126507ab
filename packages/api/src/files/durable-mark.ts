// The frames of a log cannot show that its last write was completed, because nothing follows it. Each log file therefore has a small file
// beside it, its mark, which records how much of it has been synced. A mark is written after the sync and before the write is acknowledged.
// It is not synced itself, so a power failure may set it back, but it never exceeds what was on stable storage.
//
// A mark consists of records, of which the last valid one counts:  id u32  size u48  crc32 u32, all big-endian.

import { crc32 } from 'node:zlib'
import type { Disk, DiskFile } from '../ports/disk.ts'
import { DiskError } from '../ports/disk-errors.ts'
import type { Awaitable } from '../ports/lifecycle.ts'
import { readFile } from './read-file.ts'
import { unlessUnreadable } from './unreadable.ts'

const RECORD_BYTES = 14
/** A mark starts over at this size, which is one block of most file systems. */
const MAX_MARK_BYTES = 4096

/** A file of an append-only log that records how much of it has been synced; see `repairTail`. */
export interface MarkedFile extends DiskFile {
  /** The number of bytes that are known to have been on stable storage. */
  readonly durableSize: number
}

/** The content of a mark. */
export interface DurableMark {
  readonly id: number
  readonly size: number
}

/** Returns the path of a file's mark. Remove the mark durably before another file with the same id takes the path. */
export function durableMarkPath(path: string): string {
  const name = path.lastIndexOf('/') + 1
  return `${path.slice(0, name)}.${path.slice(name)}.durable`
}

/** Returns the mark of a file, or undefined if it has none, as after a power failure, or if 0.2 filled it and 0.3 never appended to it. */
export async function readMark(
  read: (path: string) => Promise<Buffer | undefined>,
  path: string,
): Promise<DurableMark | undefined> {
  const bytes = (await read(durableMarkPath(path))) ?? Buffer.alloc(0)
  for (let at = bytes.length - (bytes.length % RECORD_BYTES) - RECORD_BYTES; at >= 0; at -= RECORD_BYTES)
    if (bytes.readUInt32BE(at + 10) === crc32(bytes.subarray(at, at + 10)))
      return { id: bytes.readUInt32BE(at), size: bytes.readUIntBE(at + 4, 6) }
  return undefined
}

/** Like `readMark`, for a file on a disk. */
export function storedMark(disk: Disk, path: string): Promise<DurableMark | undefined> {
  return readMark(async (name) => ((await disk.exists(name)) ? unlessUnreadable(readFile(disk, name)) : undefined), path)
}

/**
 * Makes an open file of a log record its durable size, in `.NAME.durable` beside it. The result owns `file`.
 *
 * @param id a 32-bit number that tells the file from earlier ones with the same path, such as the salt of its checksums
 * @throws DiskError
 */
export async function withDurableMark(disk: Disk, path: string, file: DiskFile, id: number): Promise<MarkedFile> {
  const mark = await storedMark(disk, path).catch(async (error: unknown) => {
    await file.close()
    throw error
  })
  return new FileWithMark(disk, path, file, id, mark?.id === id ? mark.size : 0)
}

/** Removes a file of a log and its mark. The caller syncs the folder before it uses the path again. */
export async function removeMarkedFile(disk: Disk, path: string): Promise<void> {
  await disk.remove(durableMarkPath(path))
  await disk.remove(path)
}

class FileWithMark implements MarkedFile {
  durableSize: number
  private readonly disk: Disk
  private readonly path: string
  private readonly file: DiskFile
  private readonly id: number
  private mark: DiskFile | undefined
  /** Until the owner has truncated or appended, the file may end with a torn write, which must not be marked. */
  private isChecked = false
  private marking: Promise<unknown> = Promise.resolve()

  constructor(disk: Disk, path: string, file: DiskFile, id: number, durableSize: number) {
    this.disk = disk
    this.path = path
    this.file = file
    this.id = id
    this.durableSize = durableSize
  }

  get size(): number {
    return this.file.size
  }

  append(chunks: readonly Uint8Array[]): Awaitable<number> {
    this.isChecked = true
    return this.file.append(chunks)
  }

  read(offset: number, length: number): Promise<Uint8Array> {
    return this.file.read(offset, length)
  }

  async truncate(size: number): Promise<void> {
    await this.file.truncate(size)
    this.isChecked = true
  }

  datasync(): Promise<void> {
    const size = this.isChecked ? this.file.size : 0
    const marked = Promise.all([this.file.datasync(), this.marking]).then(() => this.record(size))
    this.marking = Promise.allSettled([marked, this.marking]).then(() => {})
    return marked
  }

  async close(): Promise<void> {
    try {
      await this.file.close()
    } finally {
      await this.marking
      await this.mark?.close()
    }
  }

  private async record(size: number): Promise<void> {
    if (size <= this.durableSize) return
    const record = Buffer.alloc(RECORD_BYTES)
    record.writeUInt32BE(this.id)
    record.writeUIntBE(size, 4, 6)
    record.writeUInt32BE(crc32(record.subarray(0, 10)), 10)
    try {
      this.mark ??= await this.disk.open(durableMarkPath(this.path), { create: true })
      const { mark } = this
      if (mark.size % RECORD_BYTES !== 0 || mark.size + RECORD_BYTES > MAX_MARK_BYTES) await mark.truncate(0)
      await mark.append([record])
      this.durableSize = size
    } catch (error) {
      // The data is durable, so its write has succeeded. The next sync tries again.
      if (!(error instanceof DiskError)) throw error
    }
  }
}
