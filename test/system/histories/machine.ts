import { setTimeout as pause } from 'node:timers/promises'
import { type Disk, DiskError, type DiskFile } from '@heddle/api/utilities'
import { writeBehindDisk } from '@heddle/testkit'

/**
 * A machine that loses power and reboots. Each boot has its own view of the disk, which dies with the power failure and
 * loses its unsynced data.
 */
export class Machine {
  private readonly disk: () => Disk
  private readonly slowness: number
  private left = Number.POSITIVE_INFINITY
  private isPoweredOff = false

  /** @param slowness Extra milliseconds per sync. */
  constructor(disk: () => Disk, slowness: number) {
    this.disk = disk
    this.slowness = slowness
  }

  /** Cuts the power after this many more operations that modify the disk. */
  failAfter(operations: number): void {
    this.left = operations
  }

  get isOff(): boolean {
    return this.isPoweredOff
  }

  boot(): Disk {
    this.left = Number.POSITIVE_INFINITY
    this.isPoweredOff = false
    const disk = writeBehindDisk(this.disk())
    const slowness = this.slowness
    let isDead = false
    const step = (path: string): void => {
      if (!isDead && this.left-- <= 0) {
        isDead = true
        this.isPoweredOff = true
      }
      if (isDead) throw new DiskError('DISK_FAILED', 'the machine is off', { path })
    }
    const fileOf = (path: string, file: DiskFile): DiskFile => ({
      get size() {
        return file.size
      },
      append(chunks) {
        step(path)
        return file.append(chunks)
      },
      read: (offset, length) => file.read(offset, length),
      async truncate(size) {
        step(path)
        await file.truncate(size)
      },
      async datasync() {
        step(path)
        if (slowness > 0) await pause(slowness)
        await file.datasync()
      },
      close: () => file.close(),
    })
    const changing =
      <A extends [string, ...unknown[]], T>(task: (...args: A) => Promise<T>) =>
      async (...args: A): Promise<T> => {
        step(args[0])
        return task(...args)
      }
    return {
      open: changing(async (path: string, options?: Parameters<Disk['open']>[1]) => fileOf(path, await disk.open(path, options))),
      exists: (path) => disk.exists(path),
      list: (folder) => disk.list(folder),
      rename: changing((from: string, to: string) => disk.rename(from, to)),
      remove: changing((path: string) => disk.remove(path)),
      makeFolder: changing((path: string) => disk.makeFolder(path)),
      syncFolder: changing((path: string) => disk.syncFolder(path)),
      lock: (folder) => disk.lock(folder),
      realPath: (path) => disk.realPath(path),
    }
  }
}
