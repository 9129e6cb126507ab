import type { Disk, DiskFile, OpenOptions } from '@heddle/api/utilities'
import { DiskError } from '@heddle/api/utilities'

/** A disk that can be disconnected from its node, to simulate killing the process. */
export interface SeverableDisk {
  readonly disk: Disk
  /** Rejects all further modifications. Earlier writes are retained. Locks can still be released. */
  sever(): void
}

export function severableDisk(disk: Disk): SeverableDisk {
  let isSevered = false
  const assertConnected = (path: string): void => {
    if (isSevered) throw new DiskError('DISK_FAILED', 'the node that held the disk was killed', { path })
  }
  const fileOf = (file: DiskFile, path: string): DiskFile => ({
    get size() {
      return file.size
    },
    append(chunks) {
      assertConnected(path)
      return file.append(chunks)
    },
    read: (offset, length, scratch) => file.read(offset, length, scratch),
    async truncate(size) {
      assertConnected(path)
      await file.truncate(size)
    },
    async datasync() {
      assertConnected(path)
      await file.datasync()
      // A node that was killed during the sync must not act on its result.
      assertConnected(path)
    },
    close: () => file.close(),
  })
  const guarded =
    <A extends [string, ...unknown[]], T>(task: (...args: A) => Promise<T>) =>
    async (...args: A): Promise<T> => {
      assertConnected(args[0])
      return task(...args)
    }
  return {
    sever: () => {
      isSevered = true
    },
    disk: {
      open: guarded(async (path: string, options?: OpenOptions) => fileOf(await disk.open(path, options), path)),
      exists: (path) => disk.exists(path),
      list: (folder) => disk.list(folder),
      rename: guarded((from: string, to: string) => disk.rename(from, to)),
      remove: guarded((path: string) => disk.remove(path)),
      makeFolder: guarded((path: string) => disk.makeFolder(path)),
      syncFolder: guarded((path: string) => disk.syncFolder(path)),
      lock: (folder) => disk.lock(folder),
      realPath: (path) => disk.realPath(path),
    },
  }
}
