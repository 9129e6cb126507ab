// A disk reports most lost data as an error and not as wrong bytes, so what cannot be read counts as damaged.

import type { DiskFile } from '../ports/disk.ts'
import { DiskError } from '../ports/disk-errors.ts'

type Readable = Pick<DiskFile, 'size' | 'read'>

/** What the process lacks for now says nothing about a file. */
const SHORTAGES: ReadonlySet<unknown> = new Set(['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS', 'EAGAIN', 'EINTR', 'EBUSY'])
const PAGE_BYTES = 4096

/**
 * Returns whether a file could not be opened or read because it is damaged or gone. A denied permission, a full disk and a shortage of
 * descriptors or memory do not count. Pass it only the errors of reads: a failed write or sync has the same code, and damages nothing stored.
 */
export function isUnreadable(error: unknown): error is DiskError {
  if (!(error instanceof DiskError)) return false
  return error.code === 'DISK_FAILED' ? !SHORTAGES.has(error.data.system) : /^DISK_(NOT_FOUND|SHORT_READ)$/.test(error.code)
}

export function unlessUnreadable<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch((error: unknown) => (isUnreadable(error) ? undefined : Promise.reject(error)))
}

/** Returns a view of a file in which unreadable pages are zeros, which no checksum accepts. The rest of the file can then be saved. */
export function zeroingUnreadable(file: Readable): Readable {
  async function byPages(offset: number, length: number): Promise<Uint8Array> {
    const bytes = Buffer.alloc(length)
    for (let at = offset, end = offset + length; at < end; at += PAGE_BYTES - (at % PAGE_BYTES))
      bytes.set((await unlessUnreadable(file.read(at, Math.min(PAGE_BYTES - (at % PAGE_BYTES), end - at)))) ?? [], at - offset)
    return bytes
  }
  return {
    size: file.size,
    read: async (offset, length) => (await unlessUnreadable(file.read(offset, length))) ?? byPages(offset, length),
  }
}
