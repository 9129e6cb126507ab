import { type Disk, type Environment, SEGMENT_HEADER_BYTES, Waiters } from '@heddle/api/utilities'
import { LogError, type LogRecord, type Position } from '@heddle/consensus-kit'
import { encodeFrame, FRAME_HEADER_BYTES, positionOf, readPosition } from './frame.ts'
import { createFile, endOf, type LogFile, openFiles, readRecords } from './log-file.ts'

export interface EmbeddedLogLimits {
  /** The size at which a new file is started. Startup reads only the last file. */
  readonly fileBytes: number
  /** The bytes of recent records that are cached in memory for readers. */
  readonly tailBytes: number
  /** The maximum bytes of records in one write. */
  readonly frameBytes: number
}

const defaultLimits: EmbeddedLogLimits = { fileBytes: 64 << 20, tailBytes: 16 << 20, frameBytes: 8 << 20 }

interface Append {
  readonly records: readonly Uint8Array[]
  readonly bytes: number
  readonly resolve: (position: Position) => void
  readonly reject: (error: Error) => void
}

/** A durable frame that is cached in memory. */
interface CachedFrame {
  readonly records: readonly LogRecord[]
  readonly next: number
  readonly bytes: number
}

/**
 * One channel's log in files, shared by all orderers of a process. Appends that arrive during a sync share the next
 * sync. Readers see only durable records.
 */
export class EmbeddedLog {
  private readonly disk: Disk
  private readonly folder: string
  private readonly environment: Pick<Environment, 'random' | 'logger'>
  private readonly limits: EmbeddedLogLimits
  private files: LogFile[] = []
  private queue: Append[] = []
  private writing: Promise<void> | undefined
  private failure: LogError | undefined
  private closed = false
  /** The log offset below which everything is on stable storage. */
  private durable = 0
  /** The most recent frames by offset, oldest first. */
  private readonly tail = new Map<number, CachedFrame>()
  private tailBytes = 0
  private readonly readers = new Waiters()

  constructor(
    disk: Disk,
    folder: string,
    environment: Pick<Environment, 'random' | 'logger'>,
    limits: Partial<EmbeddedLogLimits> = {},
  ) {
    this.disk = disk
    this.folder = folder
    this.environment = environment
    this.limits = { ...defaultLimits, ...limits }
  }

  /** @throws LogError LOG_CORRUPT, KafkaError KAFKA_LOG_FORMAT_UNKNOWN, DiskError */
  async open(): Promise<void> {
    const { random, logger } = this.environment
    this.files = await openFiles(this.disk, this.folder, logger)
    if (this.files.length === 0) this.files.push(await createFile(this.disk, this.folder, 0, random))
    this.durable = endOf(this.files.at(-1)!)
  }

  /** Rejects queued appends, waits for the write in flight and closes the files. */
  async close(): Promise<void> {
    this.closed = true
    const error = new LogError('LOG_UNAVAILABLE', 'the ordered log was closed')
    for (const { reject } of this.queue.splice(0)) reject(error)
    this.readers.wakeAll()
    await this.writing
    for (const { file } of this.files) await file.close()
  }

  append(records: readonly Uint8Array[]): Promise<Position> {
    return new Promise((resolve, reject) => {
      if (this.failure !== undefined) reject(this.failure)
      else if (this.closed) reject(new LogError('LOG_UNAVAILABLE', 'the ordered log was closed'))
      else {
        const bytes = records.reduce((sum, { length }) => sum + length, 0)
        this.queue.push({ records, bytes, resolve, reject })
        this.writing ??= this.write()
      }
    })
  }

  async *read(after: Position, signal: AbortSignal): AsyncGenerator<readonly LogRecord[], void, undefined> {
    let offset = 0
    if (after.length > 0) {
      const { records, next } = await this.recordsAfter(after)
      if (records.length > 0 && !signal.aborted) yield records
      offset = next
    }
    while (!signal.aborted && !this.closed) {
      if (this.failure !== undefined && offset >= this.durable) throw this.failure
      if (offset >= this.durable) await this.readers.wait(signal)
      else {
        const file = this.fileAt(offset)
        // Skip the file header.
        if (offset === file.base) offset += SEGMENT_HEADER_BYTES
        if (offset >= this.durable) continue
        const { records, next } = this.tail.get(offset) ?? (await readRecords(file, offset))
        offset = next
        yield records
      }
    }
  }

  /** Returns the records that follow a position in its frame, and the offset of the next frame. */
  private async recordsAfter(after: Position): Promise<{ records: readonly LogRecord[]; next: number }> {
    const { offset, index } = readPosition(after)
    const where = { position: Buffer.from(after).toString('hex'), end: this.durable }
    if (offset >= this.durable) {
      throw new LogError(
        'LOG_TRUNCATED',
        `the ordered log ends at byte ${this.durable}, but the last block was created from a record at byte ${offset}`,
        where,
      )
    }
    const { records, next } = this.tail.get(offset) ?? (await readRecords(this.fileAt(offset), offset))
    const record = records[index]
    if (record === undefined || Buffer.compare(record.position, after) !== 0) {
      throw new LogError('LOG_CORRUPT', 'the last block was created from a different ordered log', where)
    }
    return { records: records.slice(index + 1), next }
  }

  private fileAt(offset: number): LogFile {
    const { files } = this
    let low = 0
    let high = files.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (files[middle]!.base <= offset) low = middle
      else high = middle - 1
    }
    return files[low]!
  }

  private async write(): Promise<void> {
    // Yield first, so that appends from several orderers in the same tick share one write.
    await Promise.resolve()
    while (this.queue.length > 0) {
      const group = this.takeBatch()
      try {
        await this.writeFrame(group)
      } catch (cause) {
        this.fail(group, cause)
      }
    }
    // Cleared in the same tick that found the queue empty, so that the next append starts a new loop.
    this.writing = undefined
  }

  private takeBatch(): Append[] {
    let bytes = 0
    let count = 0
    while (count < this.queue.length) {
      bytes += this.queue[count]!.bytes
      if (count > 0 && bytes > this.limits.frameBytes) break
      count++
    }
    return this.queue.splice(0, count)
  }

  private async writeFrame(group: readonly Append[]): Promise<void> {
    let file = this.files.at(-1)!
    if (file.file.size >= this.limits.fileBytes) {
      // Release reserved space: the next file's base is the end of this one.
      await file.file.truncate(file.file.size)
      await file.file.datasync()
      file = await createFile(this.disk, this.folder, endOf(file), this.environment.random)
      this.files.push(file)
    }
    const records = group.length === 1 ? group[0]!.records : group.flatMap((each) => each.records)
    const offset = endOf(file)
    const { chunks, length, checksums } = encodeFrame(records, { offset, durable: this.durable, salt: file.salt })
    await file.file.append(chunks)
    await file.file.datasync()
    const next = offset + FRAME_HEADER_BYTES + length
    const written = records.map((data, i) => ({ position: positionOf(offset, i, checksums[i]!), data }))
    this.cacheFrame(offset, { records: written, next, bytes: length })
    this.durable = next
    let last = -1
    for (const { records: own, resolve } of group) {
      last += own.length
      resolve(written[last]!.position)
    }
    this.readers.wakeAll()
  }

  private fail(group: readonly Append[], cause: unknown): void {
    const message = `cannot write the ordered log in ${this.folder}: ${(cause as Error).message}`
    // DISK_FULL means that nothing was written. After any other failure the disk's state is unknown, so a retry is
    // unsafe.
    const full = (cause as { code?: unknown }).code === 'DISK_FULL'
    const error = new LogError(full ? 'LOG_UNAVAILABLE' : 'LOG_FAILED', message, {}, { cause })
    for (const { reject } of group) reject(error)
    if (full) return
    this.failure = error
    for (const { reject } of this.queue.splice(0)) reject(error)
    this.readers.wakeAll()
  }

  private cacheFrame(offset: number, frame: CachedFrame): void {
    this.tail.set(offset, frame)
    this.tailBytes += frame.bytes
    for (const [oldest, { bytes }] of this.tail) {
      if (this.tailBytes <= this.limits.tailBytes) break
      this.tail.delete(oldest)
      this.tailBytes -= bytes
    }
  }
}
