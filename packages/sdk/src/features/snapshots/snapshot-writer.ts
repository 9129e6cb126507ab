import { createHash } from 'node:crypto'
import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { isLocalNamespace } from '@heddle/api/ledger'
import { sha256Hex, varint } from '@heddle/api/model'
import type { Disk, DiskFile } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { encodeLists, hasAllLists, listsIn } from '@heddle/core/internal/channel/config/listed-nodes'
import { COLLECTION_HISTORY_NAMESPACE } from '@heddle/core/internal/commit/collection-history'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import {
  ADDITIONAL_METADATA,
  CHUNK_BYTES,
  encodeCollectionKey,
  encodeEntry,
  encodeHashedNamespace,
  FORMAT_BYTE,
  NODE_LISTS,
  RECORD_KINDS,
  SIGNABLE_METADATA,
  type StateEntry,
} from './format.ts'
import { writeFile } from './snapshot-files.ts'

/** A ledger at the end of a block. It must not change while it is written. */
export interface SnapshotContent extends Omit<SnapshotInfo, 'hash'> {
  /** The config at that block. The state has it too, but without the lists of nodes from earlier configs. */
  readonly config?: ChannelConfig
  /** The state, ordered by namespace and key. */
  readonly entries: AsyncIterable<StateEntry>
  /** Yields every transaction ID once, in batches, in byte order. It may be called several times. */
  transactionIds(): AsyncIterable<readonly string[]> | Iterable<readonly string[]>
}

const PROGRESS_INTERVAL_RECORDS = 4096
/** The work for one record. Commits go on between the slices. */
const RECORD_STEPS = 5
/** The transaction IDs that are in memory at once. They take at most about 30 MiB. */
const MAX_COLLECTED_IDS = 100_000
/** The ID of a valid transaction is a SHA-256 hash in hex. */
const VALID_ID_BYTES = 64

/**
 * Writes the files of a snapshot into an empty folder and syncs them. Memory use does not depend on the size of the ledger.
 *
 * @param progress called with the number of records written so far; it may throw to abort
 */
export async function writeSnapshot(
  disk: Disk,
  folder: string,
  content: SnapshotContent,
  progress?: (records: number) => void,
): Promise<SnapshotInfo> {
  let records = 0
  const slices = new WorkSlices()
  const counted = (): Promise<void> | undefined => {
    if (++records % PROGRESS_INTERVAL_RECORDS === 0) progress?.(records)
    return slices.spend(RECORD_STEPS)
  }
  const files = RECORD_KINDS.map((kind) => new RecordFiles(disk, `${folder}/${kind}`, counted))
  const [history, hashed, open, ids] = files as [RecordFiles, RecordFiles, RecordFiles, RecordFiles]
  const hashes: Record<string, string> = {}
  try {
    for await (const entry of content.entries) {
      const { namespace, key, value } = entry
      let flushing: Promise<void> | undefined
      if (namespace === COLLECTION_HISTORY_NAMESPACE) flushing = history.add(undefined, encodeCollectionKey(key), value)
      else if (isLocalNamespace(namespace)) continue
      else if (namespace.includes('\u0000')) flushing = hashed.add(encodeHashedNamespace(namespace), encodeEntry(entry, true))
      else flushing = open.add(namespace, encodeEntry(entry, false))
      if (flushing !== undefined) await flushing
    }
    await writeTransactionIds(ids, content)
    for (const [i, kind] of RECORD_KINDS.entries()) {
      const written = await files[i]!.finish()
      if (written !== undefined) [hashes[`${kind}.data`], hashes[`${kind}.metadata`]] = written
    }
  } finally {
    for (const file of files) await file.close()
  }
  const { channel, block, blockHash, previousBlockHash, commitHash, config } = content
  if (config !== undefined && !hasAllLists(listsIn(config.config)))
    await writeFile(disk, `${folder}/${NODE_LISTS}`, [encodeLists(config)])
  const signable = json({
    channel_name: channel,
    last_block_number: block,
    last_block_hash: blockHash,
    previous_block_hash: previousBlockHash,
    snapshot_files_raw_hashes: hashes,
    // Every store returns the bytes that were written, like Fabric's LevelDB. Its CouchDB store rewrites JSON.
    state_db_type: 'SimpleKeyValueDB',
  })
  const hash = sha256Hex(signable)
  await writeFile(disk, `${folder}/${SIGNABLE_METADATA}`, [signable])
  await writeFile(disk, `${folder}/${ADDITIONAL_METADATA}`, [json({ snapshot_hash: hash, last_block_commit_hash: commitHash })])
  return { channel, block, blockHash, previousBlockHash, commitHash, hash }
}

/** Returns the hash that a snapshot of some content has, without storing it. */
export async function snapshotHash(content: SnapshotContent, progress: () => void): Promise<string> {
  const ignore = async () => {}
  // Writing a snapshot uses nothing else of a disk.
  const nowhere = { open: async () => ({ append: ignore, truncate: ignore, datasync: ignore, close: ignore }) } as unknown as Disk
  return (await writeSnapshot(nowhere, '', content, progress)).hash
}

/**
 * Fabric orders IDs by length first. Valid IDs all have the same length, but any client can add invalid transactions with hundreds of other
 * lengths, and a pass over all IDs for each would take as much longer. A pass therefore writes the IDs of one length, and
 * collects those of the next lengths that fit in memory.
 */
async function writeTransactionIds(files: RecordFiles, content: SnapshotContent): Promise<void> {
  async function pass(written: number, visit: (txId: string, length: number) => void): Promise<void> {
    for await (const batch of content.transactionIds()) {
      for (const txId of batch) {
        const length = Buffer.byteLength(txId)
        visit(txId, length)
        const flushing = length === written ? files.add(undefined, Buffer.from(txId)) : undefined
        if (flushing !== undefined) await flushing
      }
    }
  }
  // Few ledgers have an ID that comes before the valid ones, so the pass that counts the lengths already writes those.
  const counts = new Map<number, number>()
  await pass(VALID_ID_BYTES, (_, length) => counts.set(length, (counts.get(length) ?? 0) + 1))
  const lengths = [...counts.keys()].sort((a, b) => a - b)
  if (lengths[0] === VALID_ID_BYTES) lengths.shift()
  else await files.clear()
  while (lengths.length > 0) {
    const first = lengths.shift()!
    const collected = new Map<number, string[]>()
    let room = MAX_COLLECTED_IDS
    while (lengths.length > 0 && counts.get(lengths[0]!)! <= room) {
      room -= counts.get(lengths[0]!)!
      collected.set(lengths.shift()!, [])
    }
    await pass(first, (txId, length) => collected.get(length)?.push(txId))
    for (const txIds of collected.values()) for (const txId of txIds) await files.add(undefined, Buffer.from(txId))
  }
}

/** The two files of one kind of record. */
class RecordFiles {
  private hash = createHash('sha256')
  /** The number of records in each namespace. Records without a namespace are counted under undefined. */
  private readonly counts = new Map<string | undefined, number>()
  private pending: Uint8Array[] = [Uint8Array.of(FORMAT_BYTE)]
  private pendingBytes = 0
  private file: DiskFile | undefined

  constructor(
    private readonly disk: Disk,
    private readonly path: string,
    private readonly onRecord: () => Promise<void> | undefined,
  ) {}

  /** Adds a record. A returned promise must be awaited before the next call. */
  add(namespace: string | undefined, ...parts: readonly Uint8Array[]): Promise<void> | undefined {
    this.counts.set(namespace, (this.counts.get(namespace) ?? 0) + 1)
    for (const part of parts) {
      this.pending.push(varint(part.length), part)
      this.pendingBytes += part.length
    }
    const pause = this.onRecord()
    return this.pendingBytes < CHUNK_BYTES ? pause : this.flush()
  }

  /** Discards the records that were added. */
  async clear(): Promise<void> {
    this.hash = createHash('sha256')
    this.counts.clear()
    this.pending = [Uint8Array.of(FORMAT_BYTE)]
    this.pendingBytes = 0
    await this.file?.truncate(0)
  }

  /** Returns the hashes of the data and metadata files, or undefined if there are no records and hence no files. */
  async finish(): Promise<[string, string] | undefined> {
    const { counts } = this
    if (counts.size === 0) return undefined
    await this.flush()
    await this.file!.datasync()
    const parts: Uint8Array[] = [Uint8Array.of(FORMAT_BYTE), varint(counts.get(undefined) ?? counts.size)]
    for (const [namespace, count] of counts)
      if (namespace !== undefined) parts.push(varint(Buffer.byteLength(namespace)), Buffer.from(namespace), varint(count))
    const metadata = Buffer.concat(parts)
    await writeFile(this.disk, `${this.path}.metadata`, [metadata])
    return [this.hash.digest('hex'), sha256Hex(metadata)]
  }

  async close(): Promise<void> {
    await this.file?.close()
  }

  private async flush(): Promise<void> {
    const chunk = Buffer.concat(this.pending)
    this.pending = []
    this.pendingBytes = 0
    this.hash.update(chunk)
    this.file ??= await this.disk.open(`${this.path}.data`, { create: true })
    await this.file.append([chunk])
  }
}

function json(value: object): Uint8Array {
  return Buffer.from(JSON.stringify(value, undefined, 4))
}
