import { close, fchmod, fdatasync, fstat, ftruncate, ftruncateSync, open, read, readSync, writevSync } from 'node:fs'
import { performance } from 'node:perf_hooks'
import { promisify } from 'node:util'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import type { DiskFile } from '@heddle/api/utilities'
import { DiskError } from '@heddle/api/utilities'

const openFile = promisify(open)
const changeMode = promisify(fchmod)
const statFile = promisify(fstat)
const truncateFile = promisify(ftruncate)
const closeFile = promisify(close)
const syncFile = promisify(fdatasync)

/** The maximum number of buffers per writev (IOV_MAX on Linux and macOS). */
const MAX_CHUNKS = 1024
/** The zeros that are preallocated after the end of a file: room for about 20 small blocks. */
const RESERVE = Buffer.alloc(256 << 10)
/** Preallocation does not help larger syncs, where writing the data takes longer than updating the size. */
const SMALL_SYNC_BYTES = 64 << 10
/** Copying this much from the page cache takes less time than a trip through the thread pool. */
const SMALL_READ_BYTES = 64 << 10
/** How long small reads stay on the calling thread after one has gone through the pool, and so has let the event loop run. */
const DIRECT_READS_MS = 2

/** After a direct read that had to wait for the disk, the pool does all reads for this many times as long. */
const SLOW_READ_BACKOFF = 10

/** When direct reads are allowed. All files share it, so that many readers together cannot block the event loop for longer. */
const direct = { from: 0, until: 0 }

/**
 * A DiskFile on the real file system.
 *
 * Appends are written to the page cache synchronously, because a memory copy is cheaper than a trip through the thread
 * pool. For the same reason, most small reads that follow each other, as in a replay, are synchronous. Syncs run in
 * the pool, and calls that arrive during a sync share the next one.
 */
export class RealFile implements DiskFile {
  private readonly path: string
  private readonly fd: number
  private byteLength: number
  /** The size that the operating system reports. It exceeds `size` while space is reserved. */
  private end: number
  private reserves: boolean
  /** The bytes appended since the last sync started. */
  private unsyncedBytes = 0
  /** The size that the last successful sync made durable, and the size that the running one covers. */
  private syncedBytes: number
  private syncingBytes = 0
  private isOpen = true
  private reads = 0
  /** Set while `close` waits for reads in flight, whose descriptor must not be reused for another file. */
  private lastReadDone: (() => void) | undefined
  /** Set when a failed write or sync leaves the contents unknown. */
  private failure: DiskError | undefined
  private running: Promise<void> | undefined
  private waiting: Promise<void> | undefined

  private constructor(path: string, fd: number, size: number, reserves: boolean) {
    this.path = path
    this.fd = fd
    this.byteLength = size
    this.syncedBytes = size
    this.end = size
    this.reserves = reserves
  }

  static async openForReading(path: string): Promise<RealFile> {
    const fd = await openFile(path, 'r')
    return new RealFile(path, fd, (await statFile(fd)).size, false)
  }

  static async open(path: string, create: boolean, reserves: boolean, secret = false): Promise<RealFile> {
    let fd: number
    try {
      fd = await openFile(path, 'r+')
      // Only the owner can change the mode, so a failure is ignored.
      if (secret) await changeMode(fd, 0o600).catch(() => {})
    } catch (error) {
      if (!create || (error as NodeJS.ErrnoException).code !== 'ENOENT') throw error
      fd = await openFile(path, 'wx+', 0o600)
    }
    return new RealFile(path, fd, (await statFile(fd)).size, reserves)
  }

  get size(): number {
    return this.byteLength
  }

  append(chunks: readonly Uint8Array[]): number {
    this.check()
    const offset = this.byteLength
    let end = offset
    try {
      for (let i = 0; i < chunks.length; i += MAX_CHUNKS) end = this.writeAll(chunks.slice(i, i + MAX_CHUNKS), end)
    } catch (error) {
      this.rollBack(offset)
      throw diskError(error, 'write', this.path)
    }
    this.byteLength = end
    this.end = Math.max(this.end, end)
    this.unsyncedBytes += end - offset
    return offset
  }

  read(offset: number, length: number, scratch?: Uint8Array): Promise<Uint8Array> {
    if (!this.isOpen) return Promise.reject(this.closed())
    if (offset < 0 || length < 0 || offset + length > this.byteLength) return Promise.reject(this.short(offset, length))
    const buffer = scratch?.subarray(0, length) ?? Buffer.allocUnsafeSlow(length)
    if (length <= SMALL_READ_BYTES && this.readDirectly(buffer, offset)) return Promise.resolve(buffer)
    this.reads++
    const reading = new Promise<Uint8Array>((resolve, reject) => {
      const more = (done: number): void => {
        if (done === length) {
          if (length > 0) direct.until = performance.now() + DIRECT_READS_MS
          resolve(buffer)
          return
        }
        read(this.fd, buffer, done, length - done, offset + done, (error, count) => {
          if (error !== null) reject(diskError(error, 'read', this.path))
          else if (count === 0) reject(this.short(offset, length))
          else more(done + count)
        })
      }
      more(0)
    })
    return reading.finally(() => {
      if (--this.reads === 0) this.lastReadDone?.()
    })
  }

  async truncate(size: number): Promise<void> {
    this.check()
    if (size > this.byteLength) return
    // A truncation ends the run of small appends, so the next sync reserves nothing.
    this.unsyncedBytes = 0
    if (size === this.end) return
    try {
      // Synchronous, and rare: otherwise a concurrent sync could reserve space that `end` would not reflect.
      ftruncateSync(this.fd, size)
    } catch (error) {
      throw diskError(error, 'truncate', this.path)
    }
    this.byteLength = size
    this.end = size
    this.syncedBytes = Math.min(this.syncedBytes, size)
    this.syncingBytes = Math.min(this.syncingBytes, size)
  }

  datasync(): Promise<void> {
    if (this.failure !== undefined) return Promise.reject(this.failure)
    if (!this.isOpen) return Promise.reject(this.closed())
    if (this.running === undefined) return this.sync()
    // The running sync may have started before the last append, so only the next one is sure to cover it.
    this.waiting ??= this.running.then(
      () => this.sync(),
      (error: unknown) => Promise.reject(error),
    )
    return this.waiting
  }

  async close(): Promise<void> {
    if (!this.isOpen) return
    this.isOpen = false
    await this.waiting?.catch(() => {})
    await this.running?.catch(() => {})
    if (this.reads > 0) await new Promise<void>((resolve) => (this.lastReadDone = resolve))
    // Best effort: recovery tolerates trailing zeros.
    if (this.end > this.byteLength) await truncateFile(this.fd, this.byteLength).catch(() => {})
    await closeFile(this.fd)
  }

  private sync(): Promise<void> {
    this.waiting = undefined
    this.reserve()
    this.syncingBytes = this.byteLength
    const running = syncFile(this.fd).then(
      () => {
        this.syncedBytes = this.syncingBytes
        if (this.running === running) this.running = undefined
      },
      (error: unknown) => {
        // The kernel may have dropped the dirty pages: a second sync would succeed and prove nothing. It may still return them from its
        // cache, so they are cut off. Recovery would otherwise find them intact, and take them for durable.
        this.rollBack(this.syncedBytes)
        this.failure = new DiskError(
          'DISK_FAILED',
          `sync ${this.path}: ${(error as Error).message}`,
          { path: this.path },
          { cause: error },
        )
        throw this.failure
      },
    )
    this.running = running
    return running
  }

  /**
   * Preallocates zeros after the end, which the pending sync makes durable. Later appends overwrite them without
   * changing the file's size, so their syncs write only data and not the file system's journal. etcd's WAL does the
   * same.
   */
  private reserve(): void {
    const unsynced = this.unsyncedBytes
    this.unsyncedBytes = 0
    if (!this.reserves || unsynced === 0 || unsynced > SMALL_SYNC_BYTES || this.end >= this.byteLength + unsynced) return
    try {
      this.end = this.writeAll([RESERVE], this.end)
    } catch {
      // There is no space to reserve. The next append may still fit.
      this.reserves = false
      this.rollBack(this.byteLength)
    }
  }

  private writeAll(chunks: readonly Uint8Array[], position: number): number {
    let rest = chunks
    let at = position
    while (rest.length > 0) {
      let written = writevSync(this.fd, rest as Uint8Array[], at)
      at += written
      let i = 0
      while (i < rest.length && written >= rest[i]!.length) written -= rest[i++]!.length
      if (i === rest.length) break
      rest = [rest[i]!.subarray(written), ...rest.slice(i + 1)]
    }
    return at
  }

  /** Rolls back a partial or unsynced write. If that fails too, the file becomes unusable. */
  private rollBack(size: number): void {
    try {
      ftruncateSync(this.fd, size)
      this.end = size
    } catch (error) {
      this.failure = diskError(error, 'truncate after a failed write', this.path)
    }
  }

  /** Returns false if the pool must do the read, also after an error or a partial read, which it then reports. */
  private readDirectly(buffer: Uint8Array, offset: number): boolean {
    const startedAt = performance.now()
    if (startedAt < direct.from || startedAt > direct.until) return false
    try {
      const count = readSync(this.fd, buffer, 0, buffer.length, offset)
      const took = performance.now() - startedAt
      if (took > DIRECT_READS_MS / 2) direct.from = startedAt + SLOW_READ_BACKOFF * took
      return count === buffer.length
    } catch {
      return false
    }
  }

  private check(): void {
    if (this.failure !== undefined) throw this.failure
    if (!this.isOpen) throw this.closed()
  }

  private closed(): DiskError {
    return new DiskError('DISK_CLOSED', `${this.path} is closed`, { path: this.path })
  }

  private short(offset: number, length: number): DiskError {
    const data = { path: this.path, offset, length, size: this.byteLength }
    return new DiskError(
      'DISK_SHORT_READ',
      `cannot read ${length} bytes at offset ${offset} of ${this.path}, which has ${this.byteLength} bytes`,
      data,
    )
  }
}
