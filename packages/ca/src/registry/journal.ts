import { crc32 } from 'node:zlib'
import { type Disk, type DiskFile, type MarkedFile, withDurableMark } from '@heddle/api/utilities'
import { CaServiceError } from '../errors.ts'

const MAGIC = Buffer.from('HEDDLECA')
const FORMAT = 1
const HEADER_BYTES = MAGIC.length + 4
const FRAME_HEADER_BYTES = 8
/** Limits the changes of one request, or of concurrent requests that share a frame. */
export const MAX_FRAME_BYTES = 16 * 1024 * 1024

/** A frame's payload and its offset in the file. */
export interface Frame {
  readonly offset: number
  readonly payload: Uint8Array
}

/**
 * An append-only file of frames, each with a length and a checksum. A frame is written only after the previous one is
 * durable, so a crash can tear only the last frame, which was never acknowledged.
 */
export class Journal {
  private readonly path: string
  private readonly file: DiskFile & Partial<MarkedFile>

  private constructor(path: string, file: DiskFile) {
    this.path = path
    this.file = file
  }

  /** Creates a journal file. It takes effect when the caller renames it to its final name. */
  static async create(disk: Disk, path: string): Promise<Journal> {
    await disk.remove(path)
    const file = await disk.open(path, { create: true })
    const header = Buffer.alloc(HEADER_BYTES)
    MAGIC.copy(header)
    header.writeUInt32BE(FORMAT, MAGIC.length)
    await file.append([header])
    return new Journal(path, file)
  }

  /**
   * Opens a journal and passes each complete frame to `onFrame`, in order.
   *
   * @param readOnly leaves an incomplete last frame in place, because another process may be writing it
   * @throws CaServiceError CA_SERVICE_REGISTER_CORRUPT if an acknowledged frame is damaged
   */
  static async open(disk: Disk, path: string, onFrame: (frame: Frame) => void, readOnly = false): Promise<Journal> {
    const opened = await disk.open(path)
    // The mark of a running service may be ahead of the size that this process sees.
    const file = readOnly ? opened : await withDurableMark(disk, path, opened, 0)
    const journal = new Journal(path, file)
    try {
      await journal.replay(onFrame, readOnly)
      return journal
    } catch (error) {
      await file.close()
      throw error
    }
  }

  get size(): number {
    return this.file.size
  }

  /** Appends a frame and resolves with the payload's offset once it is durable. The journal must not be used after a failure. */
  async append(payload: Uint8Array): Promise<number> {
    const header = Buffer.alloc(FRAME_HEADER_BYTES)
    header.writeUInt32BE(payload.length, 0)
    header.writeUInt32BE(crc32(payload), 4)
    const offset = await this.file.append([header, payload])
    await this.file.datasync()
    return offset + FRAME_HEADER_BYTES
  }

  read(offset: number, length: number): Promise<Uint8Array> {
    return this.file.read(offset, length)
  }

  async sync(): Promise<void> {
    await this.file.datasync()
  }

  async close(): Promise<void> {
    await this.file.close()
  }

  private async replay(onFrame: (frame: Frame) => void, readOnly: boolean): Promise<void> {
    const { file } = this
    if (file.size < HEADER_BYTES) throw this.corrupt('it has no header')
    const header = Buffer.from(await file.read(0, HEADER_BYTES))
    if (!header.subarray(0, MAGIC.length).equals(MAGIC)) throw this.corrupt('it is not a registry file')
    const format = header.readUInt32BE(MAGIC.length)
    if (format !== FORMAT) throw this.corrupt(`it has format version ${format}, this release knows ${FORMAT}`)
    let at = HEADER_BYTES
    for (let payload = await this.frameAt(at); payload !== undefined; payload = await this.frameAt(at)) {
      onFrame({ offset: at + FRAME_HEADER_BYTES, payload })
      at += FRAME_HEADER_BYTES + payload.length
    }
    await this.checkTornTail(at)
    if (readOnly) return
    await file.truncate(at)
    await file.datasync()
  }

  private async frameAt(at: number): Promise<Uint8Array | undefined> {
    const { file } = this
    if (file.size - at < FRAME_HEADER_BYTES) return undefined
    const header = Buffer.from(await file.read(at, FRAME_HEADER_BYTES))
    const length = header.readUInt32BE(0)
    if (length === 0 || length > MAX_FRAME_BYTES || length > file.size - at - FRAME_HEADER_BYTES) return undefined
    const payload = await file.read(at + FRAME_HEADER_BYTES, length)
    return crc32(payload) === header.readUInt32BE(4) ? payload : undefined
  }

  /** Checks that nothing from `at` on had been acknowledged, as the file's mark or a complete frame would show. */
  private async checkTornTail(at: number): Promise<void> {
    const { file } = this
    if (at < (file.durableSize ?? 0)) throw this.corrupt(`it is damaged at byte ${at}`)
    const rest = Buffer.from(await file.read(at, file.size - at))
    if (rest.length > MAX_FRAME_BYTES + FRAME_HEADER_BYTES) throw this.corrupt(`it is damaged at byte ${at}`)
    for (let start = 1; start + FRAME_HEADER_BYTES < rest.length; start++) {
      const length = rest.readUInt32BE(start)
      const begin = start + FRAME_HEADER_BYTES
      if (length === 0 || begin + length > rest.length) continue
      if (crc32(rest.subarray(begin, begin + length)) === rest.readUInt32BE(start + 4))
        throw this.corrupt(`it is damaged at byte ${at}, and valid frames follow`)
    }
  }

  private corrupt(why: string): CaServiceError {
    const { path } = this
    return new CaServiceError(
      'CA_SERVICE_REGISTER_CORRUPT',
      `the registry ${path} cannot be used: ${why}; restore it from a backup`,
      {
        path,
      },
    )
  }
}
