import { crc32 } from 'node:zlib'
import { folderOf } from '@heddle/api/internal/files/path'
import { zeroingUnreadable } from '@heddle/api/internal/files/unreadable'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import type { Disk, DiskFile, Logger } from '@heddle/api/utilities'
import { asBuffer, Mutex } from '@heddle/api/utilities'
import { PrivateDataError } from './errors.ts'

// A segment is the format line followed by records:  length u32  crc32 (of the length and the body) u32  body.
const FORMAT = Buffer.from('heddle-transient 1\n')
const HEADER_BYTES = 8
const SEGMENT_NAME = /^\d+$/

interface Segment {
  readonly path: string
  /** The records that have not been removed. */
  readonly records: Set<TransientRecord>
  /** Whether the file may contain other bytes than those of `records`. */
  isDirty: boolean
}

/** A record of the transient store, in memory. */
export class TransientRecord {
  /** The bytes in the file. They have their own buffer, so that the record does not retain a larger message. */
  readonly bytes: Uint8Array
  segment: Segment | undefined

  constructor(body: Uint8Array) {
    const bytes = Buffer.allocUnsafeSlow(HEADER_BYTES + body.length)
    bytes.writeUInt32BE(body.length)
    bytes.writeUInt32BE(crc32(body, crc32(bytes.subarray(0, 4))), 4)
    bytes.set(body, HEADER_BYTES)
    this.bytes = bytes
  }

  get body(): Uint8Array {
    return this.bytes.subarray(HEADER_BYTES)
  }
}

/**
 * The files of a transient store. Records are appended to the newest segment with one sync for all concurrent callers. `erase`
 * deletes or rewrites the segments that contain removed records, so a long-lived record is not copied along with later ones.
 * A removal that was not followed by `erase` is undone by a crash.
 */
export class TransientFiles {
  private readonly segments = new Set<Segment>()
  private readonly mutex = new Mutex()
  private active: { readonly segment: Segment; readonly file: DiskFile } | undefined
  /** The records that wait for the next write. */
  private batch: { readonly records: Set<TransientRecord>; readonly written: Promise<void> } | undefined
  private nextNumber = 0

  constructor(
    private readonly disk: Disk,
    private readonly folder: string,
    private readonly logger: Logger,
  ) {}

  /** Whether any file exists. */
  get isEmpty(): boolean {
    return this.segments.size === 0
  }

  /**
   * Returns the stored records, oldest first.
   *
   * @throws PrivateDataError TRANSIENT_STORE_FORMAT_UNKNOWN
   */
  async load(): Promise<TransientRecord[]> {
    const names = await this.disk.list(this.folder)
    // An interrupted rewrite leaves a temporary file with values in it.
    for (const name of names) if (name.endsWith('.new')) await this.disk.remove(`${this.folder}/${name}`)
    const numbers = names.filter((name) => SEGMENT_NAME.test(name)).map(Number)
    for (const number of numbers.sort((a, b) => a - b)) {
      this.nextNumber = number
      await this.read(this.addSegment())
    }
    return [...this.segments].flatMap(({ records }) => [...records])
  }

  /** Resolves when the record is durable. */
  append(record: TransientRecord): Promise<void> {
    if (this.batch === undefined) {
      const records = new Set<TransientRecord>()
      this.batch = { records, written: this.mutex.run(() => this.write(records)) }
    }
    this.batch.records.add(record)
    return this.batch.written
  }

  remove(record: TransientRecord): void {
    const { segment } = record
    if (segment === undefined) this.batch?.records.delete(record)
    else if (segment.records.delete(record)) segment.isDirty = true
  }

  /** Resolves when no file contains the bytes of a record that was removed before the call. */
  async erase(): Promise<void> {
    const dirty = await this.mutex.run(async () => {
      if (this.active?.segment.isDirty === true) await this.seal()
      return [...this.segments].filter((segment) => segment.isDirty && segment !== this.active?.segment)
    })
    for (const segment of dirty) await this.rewrite(segment)
    if (dirty.length > 0) await this.disk.syncFolder(this.folder)
  }

  close(): Promise<void> {
    return this.mutex.run(() => this.seal())
  }

  private async write(records: ReadonlySet<TransientRecord>): Promise<void> {
    this.batch = undefined
    if (records.size === 0) return
    const segment = this.active?.segment ?? this.addSegment()
    const chunks: Uint8Array[] = []
    for (const record of records) {
      record.segment = segment
      segment.records.add(record)
      chunks.push(record.bytes)
    }
    try {
      const isNew = this.active === undefined
      if (isNew) await this.disk.makeFolder(this.folder)
      this.active ??= { segment, file: await this.disk.open(segment.path, { create: true, reserve: true }) }
      const { file } = this.active
      await file.append(isNew ? [FORMAT, ...chunks] : chunks)
      await file.datasync()
      if (isNew) await Promise.all([this.disk.syncFolder(this.folder), this.disk.syncFolder(folderOf(this.folder))])
    } catch (error) {
      // The file's contents are unknown now, so later records go to a new one.
      segment.isDirty = true
      await this.seal().catch(() => {})
      throw error
    }
  }

  private async rewrite(segment: Segment): Promise<void> {
    segment.isDirty = false
    try {
      if (segment.records.size > 0)
        return await writeAtomic(
          this.disk,
          segment.path,
          Buffer.concat([FORMAT, ...[...segment.records].map(({ bytes }) => bytes)]),
        )
      await this.disk.remove(segment.path)
      this.segments.delete(segment)
    } catch (error) {
      segment.isDirty = true
      throw error
    }
  }

  private async seal(): Promise<void> {
    const { active } = this
    this.active = undefined
    await active?.file.close()
  }

  private addSegment(): Segment {
    const segment: Segment = { path: `${this.folder}/${this.nextNumber++}`, records: new Set(), isDirty: false }
    this.segments.add(segment)
    return segment
  }

  /** Reads records up to the first bad one. Other members hold the same data, so damage is not a reason to refuse to start. */
  private async read(segment: Segment): Promise<void> {
    const { path } = segment
    const file = await this.disk.open(path)
    const content = asBuffer(
      await zeroingUnreadable(file)
        .read(0, file.size)
        .finally(() => file.close()),
    )
    const head = content.subarray(0, FORMAT.length)
    if (/^heddle-transient [2-9]/.test(head.toString('latin1')))
      throw new PrivateDataError('TRANSIENT_STORE_FORMAT_UNKNOWN', `${path} was written by a later version of Heddle`, { path })
    let at = head.equals(FORMAT) ? FORMAT.length : 0
    while (at > 0 && at + HEADER_BYTES <= content.length) {
      const end = at + HEADER_BYTES + content.readUInt32BE(at)
      const record = new TransientRecord(content.subarray(at + HEADER_BYTES, end))
      if (!content.subarray(at, end).equals(record.bytes)) break
      record.segment = segment
      segment.records.add(record)
      at = end
    }
    segment.isDirty = at < content.length || segment.records.size === 0
    if (content.subarray(at).some((byte) => byte !== 0))
      this.logger.warn({ path, offset: at }, 'dropped the torn or damaged end of a file of the transient store')
  }
}
