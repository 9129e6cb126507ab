import { type Awaitable, DiskError, type DiskFile } from '@heddle/api/utilities'
import { ReservedSpace } from '../disk/reserved-space.ts'
import type { Rng } from './rng.ts'
import type { Owner, Scheduler } from './scheduler.ts'

/** The state of a file, independent of its name. */
export interface SimInode {
  bytes: Uint8Array
  size: number
  /** The length of the prefix that survives any crash. */
  durable: number
  /** The durable content before an unsynced truncation. */
  before: Uint8Array | undefined
  /** The length that was durable when a later, now durable, append was made. Corruption within it cannot be a torn tail. */
  sealed: number
  /** The appends that are not yet durable, with the end of each and the durable length at its time. */
  readonly appends: { readonly end: number; readonly durable: number }[]
  /** The syncs in flight, with the length that each covers. */
  readonly syncs: Set<{ size: number; readonly truncations: number }>
  truncations: number
  /** Set when a sync has failed. Its data is lost, and later syncs of this file guarantee nothing. */
  lost: boolean
  readonly reserved: ReservedSpace
}

export function newInode(): SimInode {
  return {
    bytes: new Uint8Array(256),
    size: 0,
    durable: 0,
    before: undefined,
    sealed: 0,
    appends: [],
    syncs: new Set(),
    truncations: 0,
    lost: false,
    reserved: new ReservedSpace(),
  }
}

/** What an open file needs from its disk. */
export interface FileHost {
  readonly scheduler: Scheduler
  readonly rng: Rng
  readonly counts: { syncs: number }
  readonly full: boolean
  readonly onDirtySync: ((what: 'file', slowness: number) => void) | undefined
  defer<T>(user: Owner, delay: number, action: () => T): Promise<T>
  writes(path: string): void
  accessTime(): number
  syncTime(path: string): number
  slownessOf(path: string): number
  fireFault(fault: 'failSync' | 'failAppend'): boolean
  noSpace(path: string): DiskError
}

/** An open file of a SimDisk. */
export class SimFile implements DiskFile {
  private readonly disk: FileHost
  private readonly user: Owner
  private readonly path: string
  private readonly inode: SimInode
  private open = true
  private broken: DiskError | undefined
  private lastSync = 0
  private syncing: Promise<void> = Promise.resolve()

  constructor(disk: FileHost, user: Owner, path: string, inode: SimInode) {
    this.disk = disk
    this.user = user
    this.path = path
    this.inode = inode
  }

  get size(): number {
    return this.inode.size
  }

  append(chunks: readonly Uint8Array[]): Awaitable<number> {
    this.check()
    const offset = this.inode.size
    // Writes of a dead process have no effect.
    if (!this.user.alive) return offset
    this.disk.writes(this.path)
    if (this.disk.full) throw this.disk.noSpace(this.path)
    if (this.disk.fireFault('failAppend')) {
      const all = Buffer.concat(chunks)
      this.write([all.subarray(0, this.disk.rng.int(0, all.length))])
      this.broken = new DiskError('DISK_FAILED', `write ${this.path}: input/output error`, { path: this.path })
      throw this.broken
    }
    this.write(chunks)
    return offset
  }

  read(offset: number, length: number): Promise<Uint8Array> {
    return this.disk.defer(this.user, this.disk.accessTime(), () => {
      if (!this.open) throw this.closed()
      const { bytes, size } = this.inode
      if (offset < 0 || length < 0 || offset + length > size) {
        const data = { path: this.path, offset, length, size }
        throw new DiskError('DISK_SHORT_READ', `${this.path} has ${size} bytes, wanted ${length} at ${offset}`, data)
      }
      return bytes.slice(offset, offset + length)
    })
  }

  truncate(size: number): Promise<void> {
    return this.disk.defer(this.user, this.disk.accessTime(), () => {
      this.check()
      const inode = this.inode
      if (size > inode.size) return
      inode.reserved.cut()
      if (size === inode.size) return
      if (size < inode.durable) {
        inode.before ??= inode.bytes.slice(0, inode.durable)
        inode.durable = size
      }
      inode.size = size
      inode.sealed = Math.min(inode.sealed, size)
      inode.truncations++
      for (const sync of inode.syncs) sync.size = Math.min(sync.size, size)
      while (inode.appends.length > 0 && inode.appends.at(-1)!.end > size) inode.appends.pop()
    })
  }

  datasync(): Promise<void> {
    const disk = this.disk
    if (this.broken !== undefined) return Promise.reject(this.broken)
    if (!this.open) return Promise.reject(this.closed())
    const inode = this.inode
    const reservedIsDurable = inode.reserved.sync()
    const { now } = disk.scheduler
    const sync = { size: inode.size, truncations: inode.truncations }
    inode.syncs.add(sync)
    disk.counts.syncs++
    this.lastSync = Math.max(this.lastSync, now + disk.syncTime(this.path))
    if (inode.size > inode.durable) disk.onDirtySync?.('file', disk.slownessOf(this.path))
    this.syncing = disk.defer(this.user, this.lastSync - now, () => {
      inode.syncs.delete(sync)
      if (disk.fireFault('failSync')) {
        // As on Linux, the pages now count as clean and a second sync would succeed.
        inode.lost = true
        throw new DiskError('DISK_FAILED', `sync ${this.path}: input/output error`, { path: this.path })
      }
      if (inode.lost) return
      reservedIsDurable()
      cover(inode, sync)
    })
    return this.syncing
  }

  async close(): Promise<void> {
    if (!this.open) return
    this.open = false
    await this.syncing.catch(() => {})
  }

  private write(chunks: readonly Uint8Array[]): void {
    const inode = this.inode
    let length = 0
    for (const chunk of chunks) length += chunk.length
    const end = inode.size + length
    if (end > inode.bytes.length) {
      const larger = new Uint8Array(Math.max(4096, 2 * end))
      larger.set(inode.bytes.subarray(0, inode.size))
      inode.bytes = larger
    }
    for (const chunk of chunks) {
      inode.bytes.set(chunk, inode.size)
      inode.size += chunk.length
    }
    inode.reserved.appended()
    inode.appends.push({ end: inode.size, durable: inode.durable })
  }

  private check(): void {
    if (this.broken !== undefined) throw this.broken
    if (!this.open) throw this.closed()
  }

  private closed(): DiskError {
    return new DiskError('DISK_CLOSED', `${this.path} is closed`, { path: this.path })
  }
}

/** Marks the data that a sync covers as durable. */
function cover(inode: SimInode, sync: { readonly size: number; readonly truncations: number }): void {
  if (sync.size > inode.durable) inode.durable = sync.size
  if (sync.truncations === inode.truncations) inode.before = undefined
  let covered = 0
  while (covered < inode.appends.length && inode.appends[covered]!.end <= inode.durable)
    inode.sealed = Math.max(inode.sealed, inode.appends[covered++]!.durable)
  inode.appends.splice(0, covered)
}
