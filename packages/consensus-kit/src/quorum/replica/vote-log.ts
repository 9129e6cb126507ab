import { crc32 } from 'node:zlib'
import { isUnreadable } from '@heddle/api/internal/files/unreadable'
import {
  classifyTail,
  createSegmentFile,
  displayPath,
  durableMarkPath,
  type Environment,
  type FrameHeader,
  type FrameLayout,
  Mutex,
  openSegmentFile,
  removeMarkedFile,
  SEGMENT_HEADER_BYTES,
  type SegmentFile,
  type SegmentFormat,
  scanFrames,
} from '@heddle/api/utilities'
import { BftError } from '../errors.ts'
import { decodeRecords, encodeRecord, type FormerRecord, type VoteRecord } from '../format/records.ts'

/*
 * A segment is a segment header, whose `base` exceeds every height in earlier segments, followed by frames:
 *
 *   "HDLV"  length u32  durable u48  crc32 of the header u32  crc32 of all u32  record
 *
 * Numbers are big-endian. `durable` is the size of the segment that was on stable storage when the frame was written.
 */
const FRAME_MAGIC = Buffer.from('HDLV')
const FRAME_HEADER_BYTES = 22
const FORMAT: SegmentFormat = {
  magic: Buffer.from('HDLVOTE\0'),
  version: 1,
  versionError: (message, data) => new BftError('BFT_VOTE_LOG_FORMAT', message, data),
}
const SEGMENT_NAME = /^votes-(\d{10})$/

export interface VoteLogOptions {
  readonly readFormer?: ((record: Uint8Array) => FormerRecord) | undefined
  readonly environment: Pick<Environment, 'disk' | 'random'>
  readonly folder: string
  /** The size in bytes at which a new segment starts. */
  readonly segmentBytes: number
  /** Returns the number of the last durable block that has ended a span. Records up to that height are no longer needed. */
  readonly durableTip: () => number
}

interface Segment {
  readonly index: number
  readonly base: number
}

/** The votes of one consenter on one channel, kept until the blocks that they led to are durable. */
export class VoteLog {
  private readonly options: VoteLogOptions
  private readonly mutex = new Mutex()
  /** The segments, oldest first. `current` is the file of the last one. */
  private readonly segments: Segment[] = []
  private current: SegmentFile | undefined
  /** One more than the highest height of any record. */
  private nextBase = 0
  /** The highest block that a logged link has. The height of a record is only the first one of its span. */
  private lastLinked = -1
  private queued: VoteRecord[] = []
  private flushed: Promise<void> = Promise.resolve()
  private failure: { readonly error: unknown } | undefined

  private constructor(options: VoteLogOptions) {
    this.options = options
  }

  /**
   * Opens or creates the log, and returns it with the records for the heights after the last durable block.
   *
   * @throws BftError BFT_VOTE_LOG_CORRUPT, also for a file that cannot be read, or BFT_VOTE_LOG_FORMAT; DiskError
   */
  static async open(options: VoteLogOptions): Promise<{ log: VoteLog; records: VoteRecord[] }> {
    const log = new VoteLog(options)
    const names = await options.environment.disk.list(options.folder).catch(asCorruption)
    const indexes = names.flatMap((name) => SEGMENT_NAME.exec(name)?.[1] ?? []).map(Number)
    // Without its newest segment, a log looks intact. Only that segment's mark shows the loss.
    const next = indexes.length > 0 && log.path(indexes.at(-1)! + 1)
    if (next && names.some((name) => `${options.folder}/${name}` === durableMarkPath(next))) {
      const path = displayPath(options.environment.disk, next)
      throw new BftError('BFT_VOTE_LOG_CORRUPT', `${path} is missing`, { path })
    }
    const records: VoteRecord[] = []
    try {
      let end = 0
      for (const index of indexes) end = (await log.replay(index, index === indexes.at(-1), records)) ?? end
      // A process crash may have left the last segment's name unsynced. A power failure would then remove all its votes, or leave only its mark.
      if (indexes.length > 0) await options.environment.disk.syncFolder(options.folder)
      // Only an intact log is changed. The sync is for frames of a killed process that only the page cache holds.
      await log.current?.file.truncate(end)
      await log.current?.file.datasync()
      for (const index of indexes)
        if (!log.segments.some((each) => each.index === index)) await removeMarkedFile(options.environment.disk, log.path(index))
    } catch (error) {
      await log.close()
      throw error
    }
    return { log, records: records.filter(({ height }) => height >= log.firstHeight) }
  }

  /** The lowest height for which the log has all votes. It exceeds the next block only after lost blocks or a restore. */
  get firstHeight(): number {
    return this.segments[0]?.base ?? 0
  }

  /** Whether the folder had no log, and none was started since. */
  get isMissing(): boolean {
    return this.segments.length === 0
  }

  /** Returns whether the log had a record of a height or a later one when it was opened, or starts after it. */
  reaches(height: number): boolean {
    return this.nextBase > height || this.lastLinked >= height
  }

  /** Resolves when these records and all earlier ones are durable. After one failure, every call rejects. */
  append(records: readonly VoteRecord[]): Promise<void> {
    if (records.length === 0) return this.flushed
    // Records that arrive during a sync share the next one.
    if (this.queued.length === 0) this.flushed = this.mutex.run(() => this.flush())
    this.queued.push(...records)
    return this.flushed
  }

  /** Replaces the log with an empty one that knows nothing below `height`. A crash meanwhile may leave no log at all. */
  startAt(height: number): Promise<void> {
    const { disk } = this.options.environment
    return this.mutex.run(async () => {
      await this.closeSegment()
      const old = this.segments.splice(0)
      for (const { index } of old) await removeMarkedFile(disk, this.path(index))
      if (old.length > 0) await disk.syncFolder(this.options.folder)
      this.nextBase = height
      await this.rotate()
    })
  }

  close(): Promise<void> {
    return this.mutex.run(async () => {
      this.failure ??= { error: new BftError('BFT_NODE_FAILED', 'the vote log is closed') }
      await this.closeSegment()
    })
  }

  private async flush(): Promise<void> {
    const records = this.queued.splice(0)
    if (this.failure !== undefined) throw this.failure.error
    try {
      if (this.current === undefined || this.current.file.size >= this.options.segmentBytes) await this.rotate()
      const { file, salt } = this.current!
      for (const { height } of records) this.nextBase = Math.max(this.nextBase, height + 1)
      await file.append(records.flatMap((record) => frame(encodeRecord(record), file.size, salt)))
      await file.datasync()
    } catch (error) {
      this.failure = { error }
      throw error
    }
  }

  private async rotate(): Promise<void> {
    const { environment, durableTip } = this.options
    await this.closeSegment()
    const index = (this.segments.at(-1)?.index ?? 0) + 1
    this.current = await createSegmentFile(environment.disk, this.path(index), FORMAT, this.nextBase, environment.random)
    this.segments.push({ index, base: this.nextBase })
    while (this.segments.length > 1 && this.segments[1]!.base <= durableTip() + 1) {
      await removeMarkedFile(environment.disk, this.path(this.segments.shift()!.index))
    }
  }

  private async closeSegment(): Promise<void> {
    const current = this.current
    this.current = undefined
    await current?.file.close()
  }

  /** Makes a segment the current one, and returns where its records end. Undefined if its creation was interrupted. It writes nothing. */
  private async replay(index: number, isLast: boolean, records: VoteRecord[]): Promise<number | undefined> {
    const { disk } = this.options.environment
    const path = this.path(index)
    const corrupt = (offset: number): BftError => {
      const data = { path: displayPath(disk, path), offset }
      return new BftError('BFT_VOTE_LOG_CORRUPT', `${data.path} is corrupt at offset ${offset}`, data)
    }
    const segment = await openSegmentFile(disk, path, FORMAT, displayPath(disk, path)).catch(asCorruption)
    if (segment === 'torn' && isLast) return undefined
    if (typeof segment === 'string') throw corrupt(0)
    await this.closeSegment()
    this.current = segment
    // After a gap, which an interrupted cleanup can leave, only the later segments are complete.
    if (this.segments.at(-1)?.index !== index - 1) this.segments.length = 0
    this.segments.push({ index, base: segment.base })
    this.nextBase = Math.max(this.nextBase, segment.base)
    const { end, tail } = await this.read(segment, records).catch(asCorruption)
    // Earlier segments were synced completely, but may end with reserved space.
    if (isLast ? tail === 'corrupt' : tail !== 'unwritten') throw corrupt(end)
    return end
  }

  /** Adds a segment's records, and returns where its intact frames end and what follows them. */
  private async read({ file, salt }: SegmentFile, records: VoteRecord[]) {
    const layout = frameLayout(salt)
    let end = SEGMENT_HEADER_BYTES
    for await (const each of scanFrames(file, layout, end)) {
      for (const record of decodeRecords(each.body, this.options.readFormer)) {
        this.nextBase = Math.max(this.nextBase, record.height + 1)
        if (record.type === 'link') this.lastLinked = Math.max(this.lastLinked, record.link.number)
        if (record.height > this.options.durableTip()) records.push(record)
      }
      end = each.end
    }
    return { end, tail: await classifyTail(file, layout, end, end) }
  }

  private path(index: number): string {
    return `${this.options.folder}/votes-${String(index).padStart(10, '0')}`
  }
}

/** Rethrows the error of a read. That of a write must not pass through here, because the votes on the disk are still intact then. */
function asCorruption(cause: unknown): never {
  throw isUnreadable(cause) ? new BftError('BFT_VOTE_LOG_CORRUPT', cause.message, { path: cause.data.path }, { cause }) : cause
}

function frame(body: Uint8Array, durable: number, salt: number): Uint8Array[] {
  const header = Buffer.alloc(FRAME_HEADER_BYTES)
  FRAME_MAGIC.copy(header)
  header.writeUInt32BE(body.length, 4)
  header.writeUIntBE(durable, 8, 6)
  const checksum = crc32(header.subarray(0, 14), salt)
  header.writeUInt32BE(checksum, 14)
  header.writeUInt32BE(crc32(body, checksum), 18)
  return [header, body]
}

/**
 * Returns the records of the complete frames in a piece of a segment, or undefined for other bytes. It checks no checksums, so it serves
 * only to display them.
 */
export function recordsIn(piece: Uint8Array): Uint8Array[] | undefined {
  // The magic of a segment starts with that of a frame.
  if (!FRAME_MAGIC.equals(piece.subarray(0, FRAME_MAGIC.length))) return undefined
  const isStart = Buffer.compare(FORMAT.magic, piece.subarray(0, FORMAT.magic.length)) === 0
  const bytes = Buffer.from(piece.subarray(isStart ? SEGMENT_HEADER_BYTES : 0))
  const records: Uint8Array[] = []
  for (let at = bytes.indexOf(FRAME_MAGIC); at >= 0 && at + FRAME_HEADER_BYTES <= bytes.length; ) {
    const end = at + FRAME_HEADER_BYTES + bytes.readUInt32BE(at + 4)
    if (end <= bytes.length) records.push(bytes.subarray(at + FRAME_HEADER_BYTES, end))
    at = bytes.indexOf(FRAME_MAGIC, end)
  }
  return records
}

function frameLayout(salt: number): FrameLayout<FrameHeader> {
  return {
    magic: FRAME_MAGIC,
    headerBytes: FRAME_HEADER_BYTES,
    decodeHeader: (header) =>
      header.readUInt32BE(14) === crc32(header.subarray(0, 14), salt)
        ? { length: header.readUInt32BE(4), durable: header.readUIntBE(8, 6) }
        : undefined,
    isIntact: (bytes) => bytes.readUInt32BE(18) === crc32(bytes.subarray(FRAME_HEADER_BYTES), bytes.readUInt32BE(14)),
  }
}
