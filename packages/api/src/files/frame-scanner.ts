import type { DiskFile } from '../ports/disk.ts'
import type { Awaitable } from '../ports/lifecycle.ts'

/** The largest frame body. It is not configurable, so that a node can read a log that was written with other options. */
export const MAX_FRAME_BODY_BYTES: number = 1 << 30
/** The bytes per read when a file is scanned. */
const READ_WINDOW_BYTES = 1 << 20
/** The bytes that are searched for a frame at a time. Most searches then need no further read. */
const SEARCH_BYTES = 64 << 10

/** The fields that every frame header has. */
export interface FrameHeader {
  /** The length of the body, in bytes. */
  readonly length: number
  /** The log position below which everything was on stable storage when the frame was written. Each log chooses the unit. */
  readonly durable: number
}

/**
 * The layout of the frames in one segment file of an append-only log. A frame is a fixed-size header followed by a body.
 * Checksums must be seeded with a random per-file salt, so that bytes inside a body cannot be mistaken for a frame.
 */
export interface FrameLayout<Header extends FrameHeader> {
  /** The first bytes of every frame. */
  readonly magic: Buffer
  readonly headerBytes: number
  /** Decodes a header that starts with `magic` at the given file offset. Returns undefined if it is invalid. */
  decodeHeader(header: Buffer, offset: number): Header | undefined
  /** Returns whether a complete frame, whose header is valid, matches its checksum. */
  isIntact(frame: Buffer): boolean
}

/** A frame that matches its checksum. It occupies the file from `offset` up to, but not including, `end`. */
export type Frame<Header extends FrameHeader> = Header & {
  readonly offset: number
  readonly end: number
  readonly body: Uint8Array
}

/**
 * What follows the last intact frame of a log:
 * - `unwritten`: only zeros, left from reserved space. They can be truncated.
 * - `torn`: a write that a crash interrupted and that was never acknowledged. It can be truncated.
 * - `corrupt`: a damaged frame that had been durable. Truncating it would lose acknowledged data.
 */
export type TailState = 'unwritten' | 'torn' | 'corrupt'

/** Decodes the header at the start of `bytes`, which were read at `offset`. Returns undefined if it is invalid. */
export function decodeFrameHeader<Header extends FrameHeader>(
  layout: FrameLayout<Header>,
  bytes: Uint8Array,
  offset: number,
): Header | undefined {
  const { magic, headerBytes } = layout
  if (bytes.length < headerBytes || magic.compare(bytes, 0, magic.length) !== 0) return undefined
  const header = layout.decodeHeader(asBuffer(bytes), offset)
  return header !== undefined && header.length <= MAX_FRAME_BODY_BYTES ? header : undefined
}

/**
 * Reads the frame at `offset`. Returns undefined if it is invalid, incomplete or does not match its checksum.
 *
 * @param read how to get the file's bytes; the default reads the disk once for the header and once for the frame
 */
export async function readFrame<Header extends FrameHeader>(
  file: Pick<DiskFile, 'size' | 'read'>,
  layout: FrameLayout<Header>,
  offset: number,
  read: (offset: number, length: number) => Awaitable<Uint8Array> = (at, length) => file.read(at, length),
): Promise<Frame<Header> | undefined> {
  const { headerBytes } = layout
  if (offset + headerBytes > file.size) return undefined
  const headerRead = read(offset, headerBytes)
  const header = decodeFrameHeader(layout, headerRead instanceof Promise ? await headerRead : headerRead, offset)
  if (header === undefined) return undefined
  const end = offset + headerBytes + header.length
  if (end > file.size) return undefined
  const frameRead = read(offset, end - offset)
  const frame = frameRead instanceof Promise ? await frameRead : frameRead
  return layout.isIntact(asBuffer(frame)) ? { ...header, offset, end, body: frame.subarray(headerBytes) } : undefined
}

/** Yields consecutive frames from `offset` until the file ends or a frame is not intact. The file must not change meanwhile. */
export async function* scanFrames<Header extends FrameHeader>(
  file: Pick<DiskFile, 'size' | 'read'>,
  layout: FrameLayout<Header>,
  offset: number,
): AsyncGenerator<Frame<Header>, void, undefined> {
  const read = windowedReader(file)
  for (let at = offset; ; ) {
    const frame = await readFrame(file, layout, at, read)
    if (frame === undefined) return
    at = frame.end
    yield frame
  }
}

/**
 * Classifies the bytes from `offset`, where a scan stopped, to the end of a log's last file.
 *
 * A crash can lose any unsynced write and keep a later one, so an intact frame after a bad one proves nothing by itself.
 * The bad frame is corrupt only if the file's `durableSize`, or a later frame, records that it was already durable.
 *
 * @param position the log position of the bad frame, in the unit of `FrameHeader.durable`
 */
export async function classifyTail(
  file: Pick<DiskFile, 'size' | 'read'> & { readonly durableSize?: number },
  layout: FrameLayout<FrameHeader>,
  offset: number,
  position: number,
): Promise<TailState> {
  if (offset < (file.durableSize ?? 0)) return 'corrupt'
  if (await isUnwritten(file, offset)) return 'unwritten'
  for await (const frame of searchFrames(file, layout, offset)) if (frame.durable > position) return 'corrupt'
  return 'torn'
}

/** Like `scanFrames`, but it skips bytes that are no intact frame. */
export async function* searchFrames<Header extends FrameHeader>(
  file: Pick<DiskFile, 'size' | 'read'>,
  layout: FrameLayout<Header>,
  offset: number,
): AsyncGenerator<Frame<Header>, void, undefined> {
  const read = windowedReader(file)
  for (let at = offset; at + layout.headerBytes <= file.size; ) {
    const frame = await readFrame(file, layout, at, read)
    if (frame !== undefined) {
      at = frame.end
      yield frame
      continue
    }
    const window = await read(at + 1, Math.min(SEARCH_BYTES, file.size - at - 1))
    const found = asBuffer(window).indexOf(layout.magic)
    // Windows overlap, because the magic bytes may straddle two of them.
    at += 1 + (found < 0 ? Math.max(0, window.length - layout.magic.length) : found)
  }
}

/**
 * Classifies what follows the last intact frame of a file, as {@link classifyTail} does. Unless that is `corrupt`, it truncates the file
 * there and syncs it: a killed process may have left frames that only the page cache holds. Call it even if the frames end with the file,
 * which may have lost its end.
 */
export async function repairTail(
  file: DiskFile & { readonly durableSize: number },
  layout: FrameLayout<FrameHeader>,
  offset: number,
  position: number,
): Promise<TailState> {
  const tail = await classifyTail(file, layout, offset, position)
  if (tail === 'corrupt') return tail
  await file.truncate(offset)
  await file.datasync()
  return tail
}

/** Returns a Buffer over the same memory. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}

/** Returns whether a file contains only zeros from an offset on. */
async function isUnwritten(file: Pick<DiskFile, 'size' | 'read'>, offset: number): Promise<boolean> {
  for (let at = offset; at < file.size; at += READ_WINDOW_BYTES) {
    const bytes = await file.read(at, Math.min(READ_WINDOW_BYTES, file.size - at))
    // Bytes that equal their neighbors all equal the first. Comparing them natively is far faster than a loop over megabytes.
    if (bytes[0] !== 0 || Buffer.compare(bytes.subarray(1), bytes.subarray(0, -1)) !== 0) return false
  }
  return true
}

/**
 * Returns a buffered reader for sequential scans, so that small records do not each cost a read. The file must not
 * change meanwhile.
 */
function windowedReader(file: Pick<DiskFile, 'size' | 'read'>): (offset: number, length: number) => Awaitable<Uint8Array> {
  let start = 0
  let window: Uint8Array = new Uint8Array(0)
  const advance = async (offset: number, length: number): Promise<Uint8Array> => {
    window = await file.read(offset, Math.max(length, Math.min(READ_WINDOW_BYTES, file.size - offset)))
    start = offset
    return window.subarray(0, length)
  }
  // Buffered bytes are returned synchronously, because a promise per record would cost more than processing the record.
  return (offset, length) =>
    offset < start || offset + length > start + window.length
      ? advance(offset, length)
      : window.subarray(offset - start, offset - start + length)
}
