import type { Disk, DiskFile } from '@heddle/api/utilities'

/** The work requested from a disk. */
export interface DiskWork {
  /** The number of `datasync` calls. Concurrent calls may share one device flush. */
  syncs: number
  /** The number of bytes appended. */
  bytes: number
}

/** Wraps a disk to count its work. Databases that do their own file I/O, such as LevelDB, are not counted. */
export function countingDisk(disk: Disk, work: DiskWork): Disk {
  return {
    open: async (path, options) => countingFile(await disk.open(path, options), work),
    exists: (path) => disk.exists(path),
    list: (folder) => disk.list(folder),
    rename: (from, to) => disk.rename(from, to),
    remove: (path) => disk.remove(path),
    makeFolder: (path) => disk.makeFolder(path),
    syncFolder: (path) => disk.syncFolder(path),
    lock: (folder) => disk.lock(folder),
    realPath: (path) => disk.realPath(path),
  }
}

function countingFile(file: DiskFile, work: DiskWork): DiskFile {
  return {
    get size() {
      return file.size
    },
    append(chunks) {
      for (const chunk of chunks) work.bytes += chunk.length
      return file.append(chunks)
    },
    read: (offset, length) => file.read(offset, length),
    truncate: (size) => file.truncate(size),
    datasync() {
      work.syncs++
      return file.datasync()
    },
    close: () => file.close(),
  }
}
