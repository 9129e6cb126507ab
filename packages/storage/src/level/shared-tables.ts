import { closeSync, openSync, readSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { systemClock } from '@heddle/api/utilities'
import type { ClassicLevel } from 'classic-level'
import { corruptTable, tablePath, usedTables, verifiedTail } from './table-check.ts'

/** The pause between two checks grows with their size, so that a store in constant use verifies 2 MB a second. */
const CHECKED_BYTES_PER_MS = 2000
const MIN_CHECK_INTERVAL_MS = 2
/** How long a table that LevelDB has written on its own can go unnoticed. */
const LIST_INTERVAL_MS = 1000

const chunk = Buffer.allocUnsafeSlow(64 << 10)

interface Tail {
  readonly fd: number
  readonly start: number
  readonly end: number
  readonly checksum: number
}

/**
 * Verifies the filter, the index and the footer of the tables that have both entries and witnesses: those of level 0, and one on each
 * further level. A few bits there, such as the index's number of blocks, can hide an entry together with its witness.
 */
export class SharedTables {
  private readonly db: ClassicLevel<string, Buffer>
  private readonly tails = new Map<number, Tail>()
  private nextCheck = 0
  private nextListing = 0

  constructor(db: ClassicLevel<string, Buffer>) {
    this.db = db
  }

  /** Throws if one is damaged. It does nothing if the last check was a moment ago, unless the tables are known to have changed. */
  check(haveChanged = false): void {
    const now = systemClock.monotonic()
    if (now < this.nextCheck && !haveChanged) return
    let bytes = 0
    // This includes tables that a compaction has read and deleted since, because it may have dropped what their damage hid.
    for (const [table, { fd, start, end, checksum }] of this.tails) {
      if (checksumOf(fd, start, end) !== checksum) throw corruptTable(table)
      bytes += end - start
    }
    if ((haveChanged || now >= this.nextListing) && this.db.status === 'open') {
      this.list()
      this.nextListing = now + LIST_INTERVAL_MS
    }
    this.nextCheck = now + Math.max(MIN_CHECK_INTERVAL_MS, bytes / CHECKED_BYTES_PER_MS)
  }

  close(): void {
    for (const { fd } of this.tails.values()) closeSync(fd)
    this.tails.clear()
  }

  private list(): void {
    const withEntries = usedTables(this.db).filter(({ hasOnlyWitnesses }) => !hasOnlyWitnesses)
    const shared = withEntries.filter(({ level }, i) => level === 0 || level !== withEntries[i + 1]?.level)
    for (const [table, { fd }] of this.tails) {
      if (shared.some(({ number }) => number === table)) continue
      this.tails.delete(table)
      closeSync(fd)
    }
    for (const { number, size } of shared) if (!this.tails.has(number)) this.add(number, size)
  }

  private add(table: number, end: number): void {
    let fd: number
    try {
      fd = openSync(tablePath(this.db.location, table), 'r')
    } catch (error) {
      // A compaction has just deleted it, or the process is short of descriptors. Neither should fail a read, and the next listing tries again.
      if (['ENOENT', 'EMFILE', 'ENFILE'].includes((error as NodeJS.ErrnoException).code!)) return
      throw error
    }
    try {
      const tail = verifiedTail(end, (offset, length) => {
        const bytes = Buffer.allocUnsafe(length)
        return read(fd, bytes, offset)
      })
      if (tail === undefined) throw corruptTable(table)
      this.tails.set(table, { fd, start: tail, end, checksum: checksumOf(fd, tail, end) })
    } catch (error) {
      closeSync(fd)
      throw error
    }
  }
}

/** This is several times faster than verifying LevelDB's own checksums again. */
function checksumOf(fd: number, start: number, end: number): number {
  let checksum = 0
  for (let at = start; at < end; at += chunk.length) checksum = crc32(read(fd, chunk.subarray(0, end - at), at), checksum)
  return checksum
}

/** Tries twice, because an error here has the whole store rebuilt. A bad sector fails each time. */
function read(fd: number, into: Buffer, offset: number): Buffer {
  const attempt = (): Buffer => into.subarray(0, readSync(fd, into, 0, into.length, offset))
  try {
    return attempt()
  } catch {
    return attempt()
  }
}
