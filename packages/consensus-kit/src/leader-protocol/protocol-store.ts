import { folderOf } from '@heddle/api/internal/files/path'
import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import type { ChannelHost } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import { ByteReader, ByteWriter, displayPath, readFile } from '@heddle/api/utilities'
import { CONSENSUS_FOLDER, claimEpochFolder, epochFolder } from '../epoch-folder.ts'
import { readPlainData, writePlainData } from '../plain-data.ts'
import { uniqueNumber } from '../unique-number.ts'
import type { BatchPosition } from './position.ts'
import { seal, unseal } from './sealed-batch.ts'

const VERSION = 1

/** One life of a node's state file. */
export interface Incarnation {
  readonly id: number
  /** The sorted members that a recovery has excluded. */
  readonly excluded: readonly string[]
}

/** What a node has learned from the others before its protocol first started. */
export interface BootstrapResult extends Pick<Incarnation, 'excluded'> {
  /** The ids of the other members' files. */
  readonly ids: Readonly<Record<string, number>>
  readonly isLost: boolean
  /** The last block that any member had then. */
  readonly block: number
}

interface Stored {
  readonly incarnation: Incarnation
  readonly admitted?: BootstrapResult
  readonly position?: BatchPosition
  /** Set when the others have recovered without this node. It starts as a new node next time. */
  readonly isExcluded?: true
  /** The protocol's state, encoded. */
  readonly state?: Uint8Array
}

/** Returns undefined if the bytes are not an intact state file of this chain. */
export function decodeStored(genesisHash: Uint8Array, bytes: Uint8Array): Stored | undefined {
  return unseal(genesisHash, bytes, (reader) => (reader.u8() === VERSION ? (readPlainData(reader) as Stored) : undefined))
}

/**
 * The file with a protocol's state and the host's position. It is replaced as a whole, so it has no tail that a crash could tear. The
 * chain is the protocol's log, which keeps the state small.
 */
export class ProtocolStore {
  readonly folder: string
  /** It includes changes that are still being written. */
  stored: Stored = { incarnation: { id: 0, excluded: [] } }
  private readonly host: ChannelHost
  private readonly path: string
  /** Resolves when the blocks up to the stored position are durable. */
  private chainDurable: Promise<void> = Promise.resolve()
  private writing: Promise<void> = Promise.resolve()
  /** The write that has not started yet, which later changes share. */
  private queued: Promise<void> | undefined
  private isClosed = false

  constructor(host: ChannelHost) {
    this.host = host
    this.folder = epochFolder(CONSENSUS_FOLDER, host)
    this.path = `${this.folder}/state`
  }

  get state(): unknown {
    return this.stored.state && readPlainData(new ByteReader(this.stored.state))
  }

  /**
   * Reads the file, or creates it if there is none or the channel is being recovered.
   *
   * @throws OrderError ORDER_STATE_CORRUPT; DiskError
   */
  open(members: readonly string[]): Promise<void> {
    this.writing = this.load(members)
    return this.writing
  }

  /**
   * Writes a change once `chainDurable` has resolved.
   *
   * @throws TypeError, synchronously, if the state is not plain data
   */
  save(
    change: Pick<Stored, 'admitted' | 'position' | 'isExcluded'> & { readonly state?: unknown },
    chainDurable: Promise<void>,
  ): Promise<void> {
    const { state, ...rest } = change
    this.stored = { ...this.stored, ...rest, ...('state' in change && { state: writePlainData(new ByteWriter(), state).done() }) }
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

  private async load(members: readonly string[]): Promise<void> {
    const { environment, recovery, node } = this.host
    const { disk } = environment
    await claimEpochFolder(CONSENSUS_FOLDER, this.host)
    const found = !recovery.isPending && (await disk.exists(this.path)) ? await this.read() : undefined
    if (found !== undefined && found.isExcluded !== true) this.stored = found
    else {
      // The recovered chain may have another history than the state.
      if (recovery.isPending || found !== undefined) await disk.remove(this.folder)
      const excluded = members.filter((name) => name !== node && recovery.lost?.includes(name))
      this.stored = { incarnation: { id: uniqueNumber(environment), excluded } }
      await this.write(this.stored)
    }
    // The folders may be new, and a killed process may have renamed the file without making that durable.
    for (let folder = this.folder; folder !== ''; folder = folderOf(folder)) await disk.syncFolder(folder)
  }

  private async read(): Promise<Stored> {
    const { environment, genesisHash } = this.host
    const bytes = await readFile(environment.disk, this.path)
    const stored = decodeStored(genesisHash, bytes)
    if (stored !== undefined) return stored
    throw new OrderError('ORDER_STATE_CORRUPT', `${displayPath(environment.disk, this.path)} is damaged`, { path: this.path })
  }

  private write(stored: Stored): Promise<void> {
    const { environment, genesisHash } = this.host
    return writeAtomic(environment.disk, this.path, seal(genesisHash, writePlainData(new ByteWriter().u8(VERSION), stored)))
  }
}
