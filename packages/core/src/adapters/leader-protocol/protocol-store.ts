import { claimEpochFolder, epochFolder } from '../../flow/order/epoch-folder.ts'
import { OrderError } from '../../flow/order/errors.ts'
import type { ChannelHost } from '../../ports/ordering-service.ts'
import { ByteReader, ByteWriter } from '../../storage/byte-codec.ts'
import { folderOf } from '../../storage/path.ts'
import { readFile } from '../../storage/read-file.ts'
import { displayPath } from '../../storage/segment-file.ts'
import { writeAtomic } from '../../storage/write-atomic.ts'
import { readPlainData, writePlainData } from './plain-data.ts'
import { type Position, readPosition, writePosition } from './position.ts'
import { seal, unseal } from './sealed-batch.ts'

const ROOT = 'consensus'
const VERSION = 1
const NONE = new Uint8Array(0)

interface Stored {
  readonly position: Position
  readonly isLost: boolean
  /** Empty until the protocol has saved a state. */
  readonly state: Uint8Array
}

/**
 * The file with a protocol's state and the host's position. It is replaced as a whole, so it has no tail that a crash could tear. The
 * chain is the protocol's log, which keeps the state small.
 */
export class ProtocolStore {
  readonly folder: string
  /** The state at the start. */
  state: unknown
  private readonly host: ChannelHost
  private readonly path: string
  private stored: Stored = { position: { index: 0, term: 0, block: 0 }, isLost: false, state: NONE }
  /** Resolves when the blocks up to the stored position are durable. */
  private chainDurable: Promise<void> = Promise.resolve()
  private writing: Promise<void> = Promise.resolve()
  /** The write that has not started yet, which later changes share. */
  private queued: Promise<void> | undefined
  private isClosed = false

  constructor(host: ChannelHost) {
    this.host = host
    this.folder = epochFolder(ROOT, host)
    this.path = `${this.folder}/state`
  }

  get isLost(): boolean {
    return this.stored.isLost
  }

  /**
   * Reads the file or creates it, and returns the position in it.
   *
   * @throws OrderError ORDER_STATE_CORRUPT; DiskError
   */
  async open(): Promise<Position> {
    this.writing = this.load()
    await this.writing
    return this.stored.position
  }

  private async load(): Promise<void> {
    const { environment, recovery, tip, genesisNumber, wasEmpty } = this.host
    const { disk } = environment
    await claimEpochFolder(ROOT, this.host)
    // The operator has chosen to continue from the chain, which may have another history than the state.
    const isReset = recovery?.lost !== undefined
    if (isReset) await disk.remove(this.folder)
    if (await disk.exists(this.path)) {
      await this.read()
      // A killed process may have renamed the file without making that durable.
      await disk.syncFolder(this.folder)
    } else {
      const isLost = !isReset && (recovery !== undefined || (wasEmpty === true && tip.number > genesisNumber))
      this.stored = { ...this.stored, isLost }
      await this.write(this.stored)
    }
    for (let folder = folderOf(this.folder); folder !== ''; folder = folderOf(folder)) await disk.syncFolder(folder)
  }

  /**
   * Writes a position, and a new state if one is given, once `chainDurable` has resolved.
   *
   * @throws TypeError, synchronously, if the state is not plain data
   */
  save(position: Position, chainDurable: Promise<void>, change?: { readonly state: unknown }): Promise<void> {
    if (change === undefined) this.stored = { ...this.stored, position }
    else {
      const writer = new ByteWriter()
      writePlainData(writer, change.state)
      this.stored = { position, isLost: false, state: writer.done() }
    }
    this.chainDurable = chainDurable
    this.queued ??= this.writing.then(async () => {
      this.queued = undefined
      const { stored } = this
      await this.chainDurable
      if (!this.isClosed) await this.write(stored)
    })
    this.writing = this.queued
    return this.queued
  }

  /** Resolves when no write is in progress. Those that have not started are dropped. */
  async close(): Promise<void> {
    this.isClosed = true
    await this.writing.catch(() => {})
  }

  private async read(): Promise<void> {
    const { environment, genesisHash } = this.host
    const stored = unseal(genesisHash, await readFile(environment.disk, this.path), (reader) =>
      reader.u8() === VERSION ? { position: readPosition(reader), isLost: reader.u8() === 1, state: reader.bytes() } : undefined,
    )
    if (stored === undefined)
      throw new OrderError('ORDER_STATE_CORRUPT', `${displayPath(environment.disk, this.path)} is damaged`, { path: this.path })
    this.stored = stored
    if (stored.state.length > 0) this.state = readPlainData(new ByteReader(stored.state))
  }

  private write({ position, isLost, state }: Stored): Promise<void> {
    const { environment, genesisHash } = this.host
    const writer = writePosition(new ByteWriter(state.length + 64).u8(VERSION), position)
    return writeAtomic(environment.disk, this.path, seal(genesisHash, writer.u8(Number(isLost)).bytes(state)))
  }
}
