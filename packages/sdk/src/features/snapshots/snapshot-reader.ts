import { createHash } from 'node:crypto'
import type { IdentityProvider } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import { Config, ConfigEnvelope, DecodeError, decoded, sha256Hex } from '@heddle/api/model'
import { messageOf, readAtMost } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { listsIn, type NodeLists, withEarlierLists } from '@heddle/core/internal/channel/config/listed-nodes'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { isChannelName } from '@heddle/core/internal/channel/config/names'
import type { CollectionRecord } from '@heddle/core/internal/commit/collection-history'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import { CONFIG_KEY, CONFIG_NAMESPACE } from '@heddle/core/internal/validate/config-state'
import { SnapshotError } from './errors.ts'
import {
  ADDITIONAL_METADATA,
  CHUNK_BYTES,
  COLLECTION_HISTORY,
  decodeCollectionRecord,
  decodeEntry,
  decodeNamespace,
  MAX_RECORD_BYTES,
  malformed,
  NODE_LISTS,
  PRIVATE_HASHES,
  PUBLIC_STATE,
  RECORD_KINDS,
  type RecordKind,
  SIGNABLE_METADATA,
  type StateEntry,
  TRANSACTION_IDS,
  textOf,
} from './format.ts'
import { RecordReader } from './record-reader.ts'

/** The folder of a snapshot. */
export interface SnapshotSource {
  /** Its path, for messages. */
  readonly place: string
  /** Yields the content of a file in pieces that are not empty. */
  read(name: string): AsyncIterable<Uint8Array>
}

/** The most records in one batch. */
const BATCH_RECORDS = 4096
const HASH = /^[0-9a-f]{64}$/

/**
 * Reads a snapshot in batches. A file's hash is checked when its end is reached, so a consumer must not rely on any batch before the
 * iteration has finished. Every method throws SnapshotError SNAPSHOT_UNREADABLE or SNAPSHOT_DAMAGED.
 */
export class SnapshotReader {
  private constructor(
    readonly source: SnapshotSource,
    readonly info: SnapshotInfo,
    /** The hashes of the binary files by name, and of the other files. */
    private readonly hashes: ReadonlyMap<string, string>,
    private readonly storedLists: Config | undefined,
  ) {}

  /**
   * Reads and checks the metadata.
   *
   * @param knownCommitHash the right one, if it is known. No hash of Fabric's format covers it.
   */
  static async open(source: SnapshotSource, knownCommitHash?: string): Promise<SnapshotReader> {
    const [signable, hash] = await readJson(source, SIGNABLE_METADATA)
    const [additional, additionalHash] = await readJson(source, ADDITIONAL_METADATA)
    // Either file may be the damaged one.
    if (additional.snapshot_hash !== hash)
      throw damaged(source, SIGNABLE_METADATA, `does not match the snapshot hash in ${ADDITIONAL_METADATA}`)
    const { channel_name: channel, last_block_number: block, last_block_hash: blockHash } = signable
    const { previous_block_hash: previousBlockHash, snapshot_files_raw_hashes: files } = signable
    const commitHash = knownCommitHash ?? additional.last_block_commit_hash
    const isHash = (value: unknown): value is string => typeof value === 'string' && HASH.test(value)
    const invalid = (what: string, name = SIGNABLE_METADATA) => damaged(source, name, `has an invalid ${what}`)
    if (typeof channel !== 'string' || !isChannelName(channel)) throw invalid('channel name')
    if (typeof block !== 'number' || !Number.isSafeInteger(block + 1) || block < 0) throw invalid('block number')
    if (!isHash(blockHash) || !(previousBlockHash === '' || isHash(previousBlockHash))) throw invalid('block hash')
    if (!(commitHash === '' || isHash(commitHash))) throw invalid('commit hash', ADDITIONAL_METADATA)
    const hashes = new Map<string, string>(Object.entries(files ?? {}))
    const pairs = RECORD_KINDS.filter((kind) => isHash(hashes.get(`${kind}.data`)) && isHash(hashes.get(`${kind}.metadata`)))
    if (hashes.size !== 2 * pairs.length || !pairs.includes(PUBLIC_STATE)) throw invalid('list of files')
    hashes
      .set(SIGNABLE_METADATA, hash)
      .set(ADDITIONAL_METADATA, commitHash === additional.last_block_commit_hash ? additionalHash : '')
    // Most snapshots have no such file, and a peer that cannot use it gets the lists from other nodes.
    const lists = await readAll(source, NODE_LISTS, MAX_RECORD_BYTES).catch(() => undefined)
    const storedLists = lists && decoded(() => Config.decode(lists))
    if (storedLists !== undefined) hashes.set(NODE_LISTS, sha256Hex(lists!))
    return new SnapshotReader(source, { channel, block, blockHash, previousBlockHash, commitHash, hash }, hashes, storedLists)
  }

  get fileNames(): readonly string[] {
    return [...this.hashes.keys()]
  }

  /** Yields the bytes of a file. */
  async *file(name: string): AsyncIterable<Uint8Array> {
    const hash = createHash('sha256')
    for await (const chunk of readFile(this.source, name)) {
      hash.update(chunk)
      yield chunk
    }
    if (hash.digest('hex') !== this.hashes.get(name)) throw damaged(this.source, name, 'does not match its hash')
  }

  /** Checks the hash of every file, in steps. */
  async *verify(): AsyncIterable<unknown> {
    for (const name of this.fileNames) yield* this.file(name)
  }

  transactionIds(): AsyncIterable<string[]> {
    return this.read(TRANSACTION_IDS, async function* (counts, data) {
      for await (const records of batches(data, await counts.count())) yield records.map(textOf)
    })
  }

  publicState(): AsyncIterable<StateEntry[]> {
    return this.entries(PUBLIC_STATE)
  }

  /** Yields the hashes of private keys and values, in the namespaces that the state uses for them. */
  privateHashes(): AsyncIterable<StateEntry[]> {
    return this.entries(PRIVATE_HASHES)
  }

  collectionHistory(): AsyncIterable<CollectionRecord> {
    return this.read(COLLECTION_HISTORY, async function* (counts, data) {
      for (let left = await counts.count(); left > 0; left--)
        yield decodeCollectionRecord(await data.record(), await data.record())
    })
  }

  /**
   * Reads every record, and returns the channel's config and the number of the block that set it.
   *
   * @param progress called with the number of records read so far
   */
  async check(
    provider: IdentityProvider,
    progress?: (records: number) => void,
  ): Promise<{ readonly config: ChannelConfig; readonly configBlock: number }> {
    let records = 0
    let stored: StateEntry | undefined
    for await (const batch of this.publicState()) {
      stored ??= batch.find(isConfig)
      records += batch.length
      progress?.(records)
    }
    for (const kind of [this.privateHashes(), this.transactionIds(), this.collectionHistory()]) {
      for await (const batch of kind) {
        records += Array.isArray(batch) ? batch.length : 1
        progress?.(records)
      }
    }
    const config = channelConfigFrom(this.info.channel, this.configIn(stored), provider)
    return { config, configBlock: stored!.version.blockNumber }
  }

  /** Returns the lists of nodes at the snapshot's block. It reads the state only up to the config, so `check` must have passed before. */
  async nodeLists(): Promise<NodeLists> {
    let stored: StateEntry | undefined
    for await (const batch of this.publicState()) {
      stored = batch.find(isConfig)
      if (stored !== undefined) break
    }
    const lists = listsIn(this.configIn(stored))
    return this.storedLists?.sequence === lists.sequence ? withEarlierLists(lists, listsIn(this.storedLists)) : lists
  }

  private configIn(stored: StateEntry | undefined): Config {
    const config = stored && decoded(() => ConfigEnvelope.decode(stored.value).config)
    if (config === undefined) throw damaged(this.source, `${PUBLIC_STATE}.data`, 'has no channel config')
    return config
  }

  private entries(kind: typeof PUBLIC_STATE | typeof PRIVATE_HASHES): AsyncIterable<StateEntry[]> {
    const isHashed = kind === PRIVATE_HASHES
    const { block } = this.info
    return this.read(kind, async function* (counts, data) {
      for (let left = await counts.count(); left > 0; left--) {
        const namespace = decodeNamespace(textOf(await counts.record()), isHashed)
        for await (const records of batches(data, await counts.count())) {
          const entries = records.map((record) => decodeEntry(record, namespace, isHashed))
          if (entries.some(({ version }) => version.blockNumber > block)) throw malformed(`version above block ${block}`)
          yield entries
        }
      }
    })
  }

  private async *read<T>(
    kind: RecordKind,
    parse: (counts: RecordReader, data: RecordReader) => AsyncIterable<T>,
  ): AsyncIterable<T> {
    if (!this.hashes.has(`${kind}.data`)) return
    const names = [`${kind}.metadata`, `${kind}.data`]
    const readers = names.map((name) => new RecordReader(this.file(name)))
    try {
      yield* parse(readers[0]!, readers[1]!)
      for (const reader of readers) await reader.end()
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      // A wrong hash is the likelier cause, and it identifies the file.
      for (const name of names) for await (const _ of this.file(name));
      throw damaged(this.source, `${kind}.data`, `is malformed: ${error.message}`)
    } finally {
      for (const reader of readers) await reader.close()
    }
  }
}

function isConfig({ namespace, key }: StateEntry): boolean {
  return namespace === CONFIG_NAMESPACE && key === CONFIG_KEY
}

async function* batches(data: RecordReader, count: number): AsyncIterable<Uint8Array[]> {
  for (let left = count; left > 0; ) {
    const records = await data.records(Math.min(left, BATCH_RECORDS))
    left -= records.length
    yield records
  }
}

async function* readFile(source: SnapshotSource, name: string): AsyncIterable<Uint8Array> {
  try {
    yield* source.read(name)
  } catch (cause) {
    const isMissing =
      (cause as HeddleError).code === 'ENOENT' || (cause instanceof HeddleError && cause.code === 'DISK_NOT_FOUND')
    const reason = isMissing ? `it has no file ${name}` : `${name} cannot be read: ${messageOf(cause)}`
    const message = `${source.place} is not a complete snapshot: ${reason}`
    throw new SnapshotError('SNAPSHOT_UNREADABLE', message, { folder: source.place, file: name }, { cause })
  }
}

function readAll(source: SnapshotSource, name: string, maxBytes: number): Promise<Buffer> {
  return readAtMost(readFile(source, name), maxBytes, () => damaged(source, name, 'is too large'))
}

/** Returns the object in a metadata file, and the file's hash. */
async function readJson(source: SnapshotSource, name: string): Promise<[Readonly<Record<string, unknown>>, string]> {
  const content = await readAll(source, name, CHUNK_BYTES)
  try {
    return [{ ...JSON.parse(content.toString()) }, sha256Hex(content)]
  } catch {
    throw damaged(source, name, 'is not JSON')
  }
}

function damaged({ place }: SnapshotSource, name: string, reason: string): SnapshotError {
  return new SnapshotError('SNAPSHOT_DAMAGED', `the snapshot ${place} is damaged: ${name} ${reason}`, {
    folder: place,
    file: name,
  })
}
