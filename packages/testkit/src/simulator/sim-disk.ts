import { type Disk, DiskError, type DiskFile } from '@heddle/api/utilities'
import { FolderTree } from '../disk/folder-tree.ts'
import { contentAfterCrash, type SectorFates } from './crash-content.ts'
import { LEDGERS } from './names.ts'
import type { Rng } from './rng.ts'
import type { Owner, Scheduler } from './scheduler.ts'
import { type FileHost, newInode, SimFile, type SimInode } from './sim-file.ts'

/** How the disk of a node behaves. Times are in milliseconds. */
export interface DiskTraits {
  /** The typical duration of a sync. An occasional sync takes ten times as long. */
  readonly syncTime: number
  /** The duration of an open, list or read. */
  readonly accessTime: number
  /** What happens to an unsynced sector when the power fails. */
  readonly fates: SectorFates
  /** Whether a prefix of the unsynced folder changes survives a crash, as with a journal, rather than any subset. */
  readonly journal: boolean
}

/** A disk's counters, for coverage. */
export interface DiskCounts {
  syncs: number
  /** Crashes with unsynced bytes or folder entries. */
  dirtyCrashes: number
  /** Files that a crash left with a torn tail. */
  tornFiles: number
  /** Creations, renames and removals that a crash undid. */
  lostEntries: number
  failedSyncs: number
  failedWrites: number
  damagedFiles: number
}

/** File contents by path. */
export type DiskCopy = ReadonlyMap<string, Uint8Array>

/**
 * The in-memory disk of one node, which outlives its crashes. A crash loses some or all unsynced data, in sectors of
 * 512 bytes. Creating, renaming or removing a file is durable only after `syncFolder`. A failed sync drops its data,
 * and later syncs succeed without restoring it.
 */
export class SimDisk implements FileHost {
  readonly counts: DiskCounts = {
    syncs: 0,
    dirtyCrashes: 0,
    tornFiles: 0,
    lostEntries: 0,
    failedSyncs: 0,
    failedWrites: 0,
    damagedFiles: 0,
  }
  /** The number of writes, syncs, renames and removals that have started outside the block store. */
  pluginWrites = 0
  /** The factor by which syncs are slowed. */
  slowness = 1
  /** Restricts the slowdown to this folder. */
  slowFolder: string | undefined
  /** While set, every append fails and writes nothing. */
  full = false
  /** Makes the next sync fail. */
  failSync = false
  /** Makes the next append fail after a partial write. */
  failAppend = false
  /** Called when a sync starts with unsynced bytes or folder entries. The callback may cut the power. */
  onDirtySync: ((what: 'file' | 'folder', slowness: number) => void) | undefined

  /** Called when a sync of a file or folder starts, with its duration. */
  onSync: ((path: string, duration: number) => void) | undefined
  /** Called for every injected fault that an operation encounters. */
  onFault: ((kind: 'sync-failure' | 'write-failure' | 'disk-full') => void) | undefined

  readonly scheduler: Scheduler
  readonly traits: DiskTraits
  readonly rng: Rng
  private readonly owner: string
  private tree = new FolderTree<SimInode>()
  private locks = new Map<string, Owner>()

  constructor(scheduler: Scheduler, traits: DiskTraits, rng: Rng, owner: string) {
    this.scheduler = scheduler
    this.traits = traits
    this.rng = rng
    this.owner = owner
  }

  /** Returns the disk of one incarnation. After the incarnation dies, its pending operations neither run nor settle. */
  mount(user: Owner): Disk {
    const access = <T>(action: () => T): Promise<T> => this.defer(user, this.accessTime(), action)
    const change = (path: string, action: () => void): Promise<void> => {
      this.writes(path)
      return access(action)
    }
    return {
      open: (path, options = {}) =>
        access((): DiskFile => {
          let inode = this.tree.files.get(path)
          if (inode === undefined) {
            if (options.create !== true) throw new DiskError('DISK_NOT_FOUND', `no file ${path}`, { path })
            if (this.full) throw this.noSpace(path)
            inode = newInode()
            this.tree.create(path, inode)
          }
          inode.reserved.reserves = options.reserve === true
          return new SimFile(this, user, path, inode)
        }),
      exists: (path) => access(() => this.tree.exists(path)),
      list: (folder) => access(() => this.list(folder)),
      rename: (from, to) => change(to, () => this.tree.rename(from, to)),
      remove: (path) => change(path, () => this.tree.remove(path)),
      makeFolder: (path) => access(() => this.tree.makeFolder(path)),
      syncFolder: (path) => {
        if (this.tree.isDirty(path)) this.onDirtySync?.('folder', this.slownessOf(path))
        this.counts.syncs++
        return this.defer(user, this.syncTime(path), () => {
          if (this.fireFault('failSync')) throw new DiskError('DISK_FAILED', `sync folder ${path}: input/output error`, { path })
          this.tree.sync(path)
        })
      },
      lock: (folder) =>
        access(() => {
          if (this.locks.get(folder)?.alive === true)
            throw new DiskError('DISK_LOCKED', `the folder "${folder}" is in use`, { folder })
          this.locks.set(folder, user)
          return { release: async () => void (this.locks.get(folder) === user && this.locks.delete(folder)) }
        }),
      realPath: () => undefined,
    }
  }

  list(folder: string): string[] {
    return this.tree.list(folder)
  }

  /** Whether a crash could lose anything. */
  get isDirty(): boolean {
    if (this.tree.unsynced > 0) return true
    for (const inode of this.tree.files.values()) if (inode.size !== inode.durable || inode.before !== undefined) return true
    return false
  }

  /** Simulates a power failure, which also releases all open files and locks. */
  crash(): void {
    if (this.isDirty) this.counts.dirtyCrashes++
    const { journal } = this.traits
    const kept = journal ? this.rng.int(0, this.tree.unsynced) : 0
    this.counts.lostEntries += this.tree.crash((index) => (journal ? index < kept : this.rng.chance(0.5)))
    for (const inode of new Set(this.tree.files.values())) this.reset(inode)
    this.locks.clear()
    this.slowness = 1
    this.slowFolder = undefined
    this.failSync = false
    this.failAppend = false
    this.onDirtySync = undefined
  }

  /** Simulates the death of the process only. Written data stays, whether or not it is durable. */
  kill(): void {
    this.locks.clear()
    this.failSync = false
    this.failAppend = false
    this.onDirtySync = undefined
    for (const inode of new Set(this.tree.files.values())) {
      inode.syncs.clear()
      // The pages that a failed sync dropped are eventually reread from the disk.
      if (inode.lost) this.reset(inode)
    }
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.tree = new FolderTree()
    this.locks.clear()
  }

  /** Returns a backup of all files. */
  copy(): DiskCopy {
    return new Map([...this.tree.files.keys()].map((path) => [path, this.bytes(path)!]))
  }

  /** Replaces the disk's content with a backup. */
  restoreBackup(copy: DiskCopy): void {
    this.wipe()
    for (const [path, bytes] of copy) {
      const inode = { ...newInode(), bytes: bytes.slice(), size: bytes.length, durable: bytes.length }
      this.tree.createDurably(path, inode)
    }
  }

  /** Lists the durable files. Beyond `sealed` bytes, corruption cannot be distinguished from a torn tail. */
  files(): { readonly path: string; readonly size: number; readonly sealed: number }[] {
    return [...this.tree.durableFiles]
      .map(([path, { size, sealed }]) => ({ path, size, sealed: Math.min(sealed, size) }))
      .sort((a, b) => (a.path < b.path ? -1 : 1))
  }

  /** The files whose names would survive a power failure. */
  get durableFiles(): ReadonlyMap<string, Readonly<SimInode>> {
    return this.tree.durableFiles
  }

  /** Corrupts stored bytes. */
  damage(path: string, offset: number, change: (bytes: Uint8Array) => void, length = 1): void {
    const inode = this.tree.durableFiles.get(path)
    if (inode === undefined || offset + length > inode.size) throw new RangeError(`${path} has no byte ${offset}`)
    change(inode.bytes.subarray(offset, offset + length))
    this.counts.damagedFiles++
  }

  /** Returns a file's content as a process would read it now. */
  bytes(path: string): Uint8Array | undefined {
    const inode = this.tree.files.get(path)
    return inode?.bytes.slice(0, inode.size)
  }

  /** @internal Runs `action` after a delay and settles with its result, unless the user has died. */
  defer<T>(user: Owner, delay: number, action: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.scheduler.after(delay, user, () => {
        try {
          resolve(action())
        } catch (error) {
          reject(error)
        }
      })
    })
  }

  /** @internal */
  accessTime(): number {
    const slowness = this.slowFolder === undefined ? this.slowness : 1
    return this.traits.accessTime * slowness * this.rng.between(0.5, 1.5)
  }

  /** @internal */
  writes(path: string): void {
    if (!path.startsWith(LEDGERS)) this.pluginWrites++
  }

  /** @internal Starts a sync and returns its duration. */
  syncTime(path: string): number {
    this.writes(path)
    const slow = this.rng.chance(0.02) ? 10 : 1
    const duration = this.traits.syncTime * slow * this.slownessOf(path) * this.rng.between(0.5, 1.5)
    this.onSync?.(path, duration)
    return duration
  }

  /** @internal */
  slownessOf(path: string): number {
    return this.slowFolder === undefined || path.startsWith(this.slowFolder) ? this.slowness : 1
  }

  /** The top-level folders that contain files. */
  get topFolders(): string[] {
    return [...new Set([...this.tree.files.keys()].map((path) => `${path.split('/', 1)[0]!}/`))].sort()
  }

  /** @internal Returns whether a fault is armed, and fires it if so. */
  fireFault(fault: 'failSync' | 'failAppend'): boolean {
    if (!this[fault]) return false
    this[fault] = false
    if (fault === 'failSync') this.counts.failedSyncs++
    else this.counts.failedWrites++
    const what = fault === 'failSync' ? 'a sync fails' : 'a write fails'
    this.scheduler.trace.record(this.owner, `disk: ${what}`)
    this.onFault?.(fault === 'failSync' ? 'sync-failure' : 'write-failure')
    return true
  }

  /** @internal */
  noSpace(path: string): DiskError {
    this.onFault?.('disk-full')
    return new DiskError('DISK_FULL', `no space left for ${path}`, { path })
  }

  /** Resets a file to what a crash leaves of it. */
  private reset(inode: SimInode): void {
    this.lose(inode)
    inode.bytes = inode.reserved.crash(inode.bytes.subarray(0, inode.size))
    inode.size = inode.bytes.length
    inode.durable = inode.size
  }

  private lose(inode: SimInode): void {
    if (inode.size === inode.durable && inode.before === undefined && !inode.lost) {
      inode.appends.length = 0
      inode.syncs.clear()
      return
    }
    const { bytes, torn } = contentAfterCrash(inode, this.traits.fates, this.rng)
    if (torn) this.counts.tornFiles++
    inode.bytes = bytes
    inode.size = bytes.length
    inode.durable = bytes.length
    inode.before = undefined
    inode.lost = false
    inode.sealed = Math.min(inode.sealed, bytes.length)
    inode.appends.length = 0
    inode.syncs.clear()
  }
}
