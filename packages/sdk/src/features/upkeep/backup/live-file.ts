import { type FileHandle, open, readFile } from 'node:fs/promises'
import { type DurableMark, readMark } from '@heddle/api/internal/files/durable-mark'
import { decodeSegmentHeader } from '@heddle/api/internal/files/segment-file'
import { unlessUnreadable } from '@heddle/api/internal/files/unreadable'
import { diskError } from '@heddle/api/internal/ports/disk-errors'
import { classifyTail, readFrame, SEGMENT_HEADER_BYTES, type SegmentFormat, scanFrames } from '@heddle/api/utilities'
import { blockFrames } from '@heddle/storage/internal/block-store/frame'
import { type ReadableFile, unpacked } from '@heddle/storage/internal/block-store/packed-file'
import { BackupError } from '../../../ledger-tools/backup-error.ts'

const CHUNK_BYTES = 1 << 20

/** The complete frames at the start of a file of blocks or private data. */
export interface IntactPart {
  /** 0 if even the header is incomplete. */
  readonly bytes: number
  /** The block number in the file's header. */
  readonly base: number
  readonly frames: number
  readonly firstFrame: Uint8Array | undefined
}

/** Reads a file that a running node may append to, truncate or replace. A replaced file stays readable through its handle. */
export class LiveFile implements AsyncDisposable {
  /** The size of the content when the file was opened. A compressed file has more content than it stores. */
  readonly size: number

  private constructor(
    private readonly path: string,
    private readonly handle: FileHandle,
    private readonly stored: ReadableFile,
    private readonly content: ReadableFile,
    private readonly mark: DurableMark | undefined,
  ) {
    this.size = content.size
  }

  static async open(path: string): Promise<LiveFile> {
    // The mark is read first, so that it cannot be ahead of the file.
    const mark = await readMark((name) => unlessUnreadable(readFile(name).catch(failedRead(name))), path)
    const handle = await open(path, 'r')
    const stored = {
      size: (await handle.stat()).size,
      read: (offset: number, length: number, scratch?: Uint8Array) =>
        readAt(handle, offset, length, scratch).catch(failedRead(path)),
    }
    const content = await unpacked(stored).catch((error: unknown) => handle.close().then(() => Promise.reject(error)))
    return new LiveFile(path, handle, stored, content, mark)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.handle.close()
  }

  read(offset: number, length: number): Promise<Uint8Array> {
    return this.content.read(offset, length)
  }

  /** Returns a file with the first bytes of the content. With all of them, it stays compressed. */
  prefix(bytes: number): { readonly size: number; readonly content: AsyncIterable<Uint8Array> } {
    const { size, read } = bytes === this.size ? this.stored : { size: bytes, read: this.content.read }
    async function* chunks(): AsyncIterable<Uint8Array> {
      for (let at = 0; at < size; at += CHUNK_BYTES) yield await read(at, Math.min(CHUNK_BYTES, size - at))
    }
    return { size, content: chunks() }
  }

  /**
   * Verifies the checksums of the frames, and finds where a write in flight or reserved space begins.
   *
   * @param unit what the `durable` field of a frame counts
   * @param start that of the chain. Nothing repairs the pruned blocks in front of it, so they are not verified.
   * @throws BackupError BACKUP_SOURCE_DAMAGED
   */
  async intactPart(
    format: SegmentFormat,
    unit: 'blocks' | 'bytes',
    start?: { first: number; offset: number },
  ): Promise<IntactPart> {
    const header = decodeSegmentHeader(format, await this.read(0, SEGMENT_HEADER_BYTES), this.path)
    if (header === undefined && (this.size > SEGMENT_HEADER_BYTES || this.mark !== undefined)) throw this.damaged(0)
    if (header === undefined) return { bytes: 0, base: 0, frames: 0, firstFrame: undefined }
    const layout = blockFrames(header.salt)
    const pruned = Math.max(0, (start?.first ?? 0) - header.base)
    let [bytes, frames] = [pruned > 0 ? start!.offset : SEGMENT_HEADER_BYTES, pruned]
    let firstFrame: Uint8Array | undefined
    // Buffers count toward the heap's limit, so a file's worth of them would cause full garbage collections.
    let scratch = Buffer.alloc(0)
    const read = (offset: number, length: number) => {
      if (length > scratch.length) scratch = Buffer.allocUnsafeSlow(length)
      return this.content.read(offset, length, scratch)
    }
    for await (const { end, body } of scanFrames({ size: this.size, read }, layout, bytes)) {
      if (frames === 0) firstFrame = Buffer.from(body)
      frames++
      bytes = end
    }
    if (this.mark?.id === header.salt && bytes < this.mark.size) throw this.damaged(bytes)
    const tail = await classifyTail(this, layout, bytes, unit === 'bytes' ? bytes : header.base + frames)
    // The node may have written this frame and later ones since the scan passed.
    if (tail === 'corrupt' && (await readFrame(this, layout, bytes)) === undefined) throw this.damaged(bytes)
    // A block that the node has not synced could be replaced by another after a power failure. Windows and read-only file systems
    // refuse the call.
    await this.handle.datasync().catch(() => {})
    return { bytes, base: header.base, frames, firstFrame }
  }

  damaged(offset: number): BackupError {
    return new BackupError('BACKUP_SOURCE_DAMAGED', `${this.path} is damaged at byte ${offset}`, { path: this.path, offset })
  }
}

/** Bytes that are gone read as zeros, because a node truncates only reserved space and torn writes. */
async function readAt(handle: FileHandle, offset: number, length: number, scratch?: Uint8Array): Promise<Uint8Array> {
  const buffer = scratch?.subarray(0, length) ?? Buffer.allocUnsafeSlow(length)
  let done = 0
  for (let count = -1; done < length && count !== 0; done += count)
    count = (await handle.read(buffer, done, length - done, offset + done)).bytesRead
  return buffer.fill(0, done)
}

/** Returns a handler that adds the file's path, which Node's error for a failed read lacks. */
export function failedRead(path: string): (error: unknown) => Promise<never> {
  return (error) => Promise.reject(diskError(error, 'read', path))
}
