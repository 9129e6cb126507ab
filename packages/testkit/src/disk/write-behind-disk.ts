import process from 'node:process'
import { type Disk, DiskError, type DiskFile } from '@heddle/api/utilities'

/** The options of {@link writeBehindDisk}. */
export interface WriteBehindOptions {
  /**
   * Makes syncs succeed without writing. A crash test must detect this mutation. Default: whether the environment
   * variable HEDDLE_TEST_IGNORE_SYNC is 1.
   */
  readonly ignoreSync?: boolean
}

/**
 * Wraps a disk so that appended data stays in process memory until `datasync`; closing a file does not write it.
 * Killing the process then loses exactly the unsynced data, as a power failure would. On a plain disk a kill proves
 * nothing about syncing, because the page cache outlives the process.
 */
export function writeBehindDisk(disk: Disk, options: WriteBehindOptions = {}): Disk {
  const ignoreSync = options.ignoreSync ?? process.env.HEDDLE_TEST_IGNORE_SYNC === '1'
  // All handles of a file share one buffer, as they would share the page cache.
  const files = new Map<string, WriteBehindFile>()
  return {
    async open(path, openOptions) {
      const known = files.get(path)
      if (known !== undefined && openOptions?.secret) await (await disk.open(path, { secret: true })).close()
      if (known !== undefined) return known.opened()
      const file = new WriteBehindFile(path, await disk.open(path, openOptions), ignoreSync)
      const other = files.get(path)
      if (other !== undefined) return other.opened()
      files.set(path, file)
      return file.opened()
    },
    exists: (path) => disk.exists(path),
    list: (folder) => disk.list(folder),
    async rename(from, to) {
      await disk.rename(from, to)
      const file = files.get(from)
      files.delete(from)
      if (file !== undefined) files.set(to, file)
    },
    async remove(path) {
      await disk.remove(path)
      for (const name of files.keys()) if (name === path || name.startsWith(`${path}/`)) files.delete(name)
    },
    makeFolder: (path) => disk.makeFolder(path),
    syncFolder: (path) => disk.syncFolder(path),
    lock: (folder) => disk.lock(folder),
    realPath: (path) => disk.realPath(path),
  }
}

class WriteBehindFile {
  private readonly path: string
  private readonly file: DiskFile
  private readonly ignoreSync: boolean
  /** The appended chunks that have not been written. The first one starts at `file.size`. */
  private waiting: Uint8Array[] = []
  private size: number
  /** Set by a truncation within the buffered data. The next sync then releases the underlying file's reserved space. */
  private cut = false
  private syncs: Promise<void> = Promise.resolve()

  constructor(path: string, file: DiskFile, ignoreSync: boolean) {
    this.path = path
    this.file = file
    this.ignoreSync = ignoreSync
    this.size = file.size
  }

  /** Returns a new handle. The underlying file stays open, and the buffer stands in for the page cache. */
  opened(): DiskFile {
    const file = this
    let open = true
    const check = (): void => {
      if (!open) throw new DiskError('DISK_CLOSED', `${file.path} is closed`, { path: file.path })
    }
    return {
      get size() {
        return file.size
      },
      append(chunks) {
        check()
        return file.append(chunks)
      },
      async read(offset, length) {
        check()
        return file.read(offset, length)
      },
      async truncate(size) {
        check()
        await file.truncate(size)
      },
      async datasync() {
        check()
        await file.sync()
      },
      async close() {
        open = false
      },
    }
  }

  private append(chunks: readonly Uint8Array[]): number {
    const offset = this.size
    for (const chunk of chunks) {
      // Copy the chunk, because the caller may reuse its buffer.
      this.waiting.push(chunk.slice())
      this.size += chunk.length
    }
    return offset
  }

  private async read(offset: number, length: number): Promise<Uint8Array> {
    if (offset < 0 || length < 0 || offset + length > this.size) {
      throw new DiskError('DISK_SHORT_READ', `${this.path} has ${this.size} bytes, wanted ${length} at ${offset}`, {
        path: this.path,
      })
    }
    const written = this.file.size
    if (offset + length <= written) return this.file.read(offset, length)
    const tail = Buffer.concat(this.waiting)
    if (offset >= written) return new Uint8Array(tail.subarray(offset - written, offset - written + length))
    const head = await this.file.read(offset, written - offset)
    return new Uint8Array(Buffer.concat([head, tail.subarray(0, length - head.length)]))
  }

  private async truncate(size: number): Promise<void> {
    if (size > this.size) return
    const written = this.file.size
    const tail = Buffer.concat(this.waiting)
    this.waiting = size > written ? [new Uint8Array(tail.subarray(0, size - written))] : []
    this.size = size
    this.cut = size > written
    if (size <= written) await this.file.truncate(size)
  }

  private sync(): Promise<void> {
    if (this.ignoreSync) return Promise.resolve()
    // Syncs are chained so that they resolve in call order. A failed sync fails the later ones too.
    this.syncs = this.syncs.then(async () => {
      const waiting = this.waiting
      // The previous sync covered everything.
      if (waiting.length === 0) return
      this.waiting = []
      await this.file.append(waiting)
      if (this.cut) await this.file.truncate(this.file.size)
      this.cut = false
      await this.file.datasync()
    })
    return this.syncs
  }
}
