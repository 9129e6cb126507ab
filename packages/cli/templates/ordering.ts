import { crc32 } from 'node:zlib'
import type { Disk, DiskFile } from '@heddle/api/utilities'
import { definePlugin, LogError, type LogRecord, type OrderedLog, orderingFromLog, type Position } from '@heddle/consensus-kit'

/** Each record is preceded by its length and CRC-32. */
const HEADER_BYTES = 8

/** Encodes the end offset of a record as 8 big-endian bytes, so that positions sort bytewise. */
function positionAt(offset: number): Position {
  const position = Buffer.alloc(8)
  position.writeBigUInt64BE(BigInt(offset))
  return position
}

const offsetOf = (position: Position): number => (position.length === 0 ? 0 : Number(Buffer.from(position).readBigUInt64BE()))

/** An ordered log in one append-only file on the node's disk. Replace it with a client of your own log. */
class FileLog implements OrderedLog {
  private readonly disk: Disk
  private readonly path: string
  private file!: DiskFile
  /** The number of bytes known to be on disk. Readers stop here. */
  private durable = 0
  private failure: LogError | undefined
  private readonly waiters = new Set<() => void>()

  constructor(disk: Disk, path: string) {
    this.disk = disk
    this.path = path
  }

  /** Opens the file and truncates any partial record that a crash left. */
  async start(): Promise<void> {
    this.file = await this.disk.open(this.path, { create: true })
    let end = 0
    for (let record = await this.readRecord(end); record !== undefined; record = await this.readRecord(end))
      end += HEADER_BYTES + record.length
    if (end < this.file.size) await this.file.truncate(end)
    await this.file.datasync()
    await this.disk.syncFolder(this.path.slice(0, this.path.lastIndexOf('/')))
    this.durable = end
  }

  async stop(): Promise<void> {
    await this.file?.close()
  }

  async append(records: readonly Uint8Array[]): Promise<Position> {
    if (this.failure !== undefined) throw this.failure
    try {
      await this.file.append(records.flatMap((data) => [header(data), data]))
      const end = this.file.size
      await this.file.datasync()
      this.durable = end
    } catch (cause) {
      // After a failed sync the disk's contents are unknown and a retry could falsely succeed, so fail until a restart.
      this.failure = new LogError('LOG_FAILED', `cannot append to ${this.path}`, {}, { cause })
      throw this.failure
    }
    for (const wake of this.waiters) wake()
    return positionAt(this.durable)
  }

  async *read(after: Position, signal: AbortSignal): AsyncGenerator<readonly LogRecord[]> {
    // The last block contains records that are lost. Writing other records in their place would fork the chain.
    if (offsetOf(after) > this.durable)
      throw new LogError('LOG_TRUNCATED', `${this.path} ends at byte ${this.durable}`, { position: offsetOf(after) })
    for (let offset = offsetOf(after); !signal.aborted; ) {
      const data = offset < this.durable ? await this.readRecord(offset) : undefined
      if (data !== undefined) {
        offset += HEADER_BYTES + data.length
        yield [{ position: positionAt(offset), data }]
      } else if (offset < this.durable) throw new LogError('LOG_CORRUPT', `${this.path} is corrupt at byte ${offset}`)
      else await this.waitForAppend(signal)
    }
  }

  /** Returns the record at `offset`, or undefined if it is incomplete or corrupt. */
  private async readRecord(offset: number): Promise<Uint8Array | undefined> {
    if (offset + HEADER_BYTES > this.file.size) return undefined
    const head = Buffer.from(await this.file.read(offset, HEADER_BYTES))
    const length = head.readUInt32BE(0)
    // Records are never empty, but a file system may leave zeros after a crash.
    if (length === 0 || offset + HEADER_BYTES + length > this.file.size) return undefined
    const data = await this.file.read(offset + HEADER_BYTES, length)
    return crc32(data) === head.readUInt32BE(4) ? data : undefined
  }

  private waitForAppend(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        this.waiters.delete(done)
        signal.removeEventListener('abort', done)
        resolve()
      }
      this.waiters.add(done)
      signal.addEventListener('abort', done)
    })
  }
}

function header(data: Uint8Array): Uint8Array {
  const bytes = Buffer.alloc(HEADER_BYTES)
  bytes.writeUInt32BE(data.length, 0)
  bytes.writeUInt32BE(crc32(data), 4)
  return bytes
}

/** A single-node ordering plugin backed by a log file on the node's disk. */
export default definePlugin<'ordering', { folder?: string }>({
  name: 'PLUGIN_NAME',
  provides: 'ordering',
  capabilities: { faultModel: 'none', simulable: true, nodes: { min: 1, max: 1 } },
  options: {
    type: 'object',
    additionalProperties: false,
    properties: {
      folder: { type: 'string', default: 'file-log', description: "Folder for the logs, inside the node's data folder." },
    },
  },
  create: ({ environment }, { folder = 'file-log' }) =>
    orderingFromLog({
      provider: {
        start: async () => {},
        stop: async () => {},
        open: async (channel) => new FileLog(environment.disk, `${folder}/${channel}.log`),
      },
    }),
})
