import { writeAtomic } from '@heddle/api/internal/files/write-atomic'
import { hashedKey, hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { Block } from '@heddle/api/ledger'
import { decoded, KVRWSet } from '@heddle/api/model'
import type { Environment, Timer } from '@heddle/api/utilities'
import { Mutex, readFile } from '@heddle/api/utilities'
import type { PeerLedger } from '../../commit/peer-ledger.ts'
import { purgedKeys } from '../block-writes.ts'
import { IN_FLIGHT_MS, SWEEP_INTERVAL_MS } from './limits.ts'
import type { PrivateDataMetrics } from './metrics.ts'
import type { TransientFiles } from './transient-files.ts'
import type { TransientStore, TransientWriteSet } from './transient-store.ts'

export interface TransientSweeperDeps {
  readonly store: TransientStore
  readonly files: TransientFiles
  readonly folder: string
  readonly ledger: Pick<PeerLedger, 'first' | 'height' | 'blocks'>
  readonly environment: Pick<Environment, 'clock' | 'disk'>
  readonly metrics: PrivateDataMetrics
}

/** The keys that a block purged. */
interface Purge {
  readonly blockNumber: number
  readonly committedAt: number
  /** Undefined if the blocks up to this one were pruned unread. Any key may then have been purged. */
  readonly keys: ReturnType<typeof purgedKeys> | undefined
}

/**
 * Removes from the transient store what is no longer needed, and erases it from the files.
 *
 * The write set of a transaction that was never ordered may hold the same values as one that was. It is therefore dropped too when
 * its collection's `blockToLive` has passed, or a key in it is purged. Both apply only after IN_FLIGHT_MS, because the transaction
 * may be about to commit and no peer would have its values then.
 */
export class TransientSweeper {
  private readonly mutex = new Mutex()
  /** The purges that have not been applied yet, oldest first. */
  private readonly purges: Purge[] = []
  /** The purges of all blocks below this height are applied or in `purges`. */
  private seenHeight = 0
  /** The number in the checkpoint file: the purges of all earlier blocks are erased from the files. */
  private checkpoint = 0
  private timer: Timer | undefined
  private isClosed = false

  constructor(private readonly deps: TransientSweeperDeps) {}

  /** Loads the store, and repeats the removals that a crash may have undone. */
  async open(): Promise<void> {
    const { store, files, ledger, environment } = this.deps
    await store.load()
    this.seenHeight = ledger.height
    if (files.isEmpty) return
    await this.releaseCommitted(store.transactionIds)
    this.checkpoint = await this.readCheckpoint()
    const unread = Math.max(this.checkpoint, store.oldestHeight)
    if (unread < ledger.first)
      this.purges.push({ blockNumber: ledger.first - 1, committedAt: environment.clock.monotonic(), keys: undefined })
    const from = Math.max(unread, ledger.first)
    if (from < ledger.height) for await (const block of ledger.blocks.read(from)) this.committed(block, true)
    await this.sweep()
  }

  /** @param mayPurge false if the block is known to change no private key */
  committed(block: Block, mayPurge: boolean): void {
    const { store, environment } = this.deps
    this.seenHeight = block.number + 1
    const keys = mayPurge && store.bytes > 0 ? purgedKeys(block) : []
    if (keys.length > 0) this.purges.push({ blockNumber: block.number, committedAt: environment.clock.monotonic(), keys })
  }

  /** Drops the write sets of those transactions that are in the ledger. A write set can arrive after its transaction's commit. */
  async releaseCommitted(txIds: readonly string[]): Promise<void> {
    const { store, ledger } = this.deps
    for (const txId of await ledger.blocks.knownTransactions(txIds)) store.release(txId)
  }

  /** Makes sure that a sweep is due. Sweeps repeat until the store has no files. */
  schedule(): void {
    if (this.isClosed) return
    this.timer ??= this.deps.environment.clock.setTimer(SWEEP_INTERVAL_MS, () => {
      this.timer = undefined
      void this.sweep()
    })
  }

  async close(): Promise<void> {
    this.isClosed = true
    this.timer?.cancel()
    await this.sweep()
    await this.deps.files.close()
  }

  private sweep(): Promise<void> {
    const { store, files, metrics } = this.deps
    return this.mutex.run(async () => {
      try {
        const applied = this.dropAbandoned()
        metrics.transientBytes.set(store.bytes)
        await files.erase()
        if (applied > this.checkpoint && store.oldestHeight < applied) await this.writeCheckpoint(applied)
      } catch (err) {
        metrics.logger.error({ err }, 'failed to erase private data from the transient store; retrying')
      }
      if (!files.isEmpty) this.schedule()
    })
  }

  /** Returns the first block whose purges are not applied yet. */
  private dropAbandoned(): number {
    const { store, ledger, environment } = this.deps
    const now = environment.clock.monotonic()
    const recent = this.purges.findIndex(({ committedAt }) => now - committedAt < IN_FLIGHT_MS)
    const purged: PurgedKeys = new Map()
    let lastPruned = -1
    for (const { blockNumber, keys } of this.purges.splice(0, recent < 0 ? this.purges.length : recent)) {
      if (keys === undefined) lastPruned = blockNumber
      for (const { namespace, collection, keyHash } of keys ?? []) {
        const name = hashedNamespace(namespace, collection)
        purged.set(name, (purged.get(name) ?? new Map()).set(keyHash, blockNumber))
      }
    }
    for (const set of store.abandoned())
      if (set.expiresAtHeight <= ledger.height || set.height <= lastPruned || hasPurgedKey(set, purged)) store.drop(set)
    return this.purges[0]?.blockNumber ?? this.seenHeight
  }

  private get checkpointPath(): string {
    return `${this.deps.folder}/checkpoint`
  }

  /** Without a readable checkpoint, more blocks are searched for purges. */
  private async readCheckpoint(): Promise<number> {
    const { disk } = this.deps.environment
    if (!(await disk.exists(this.checkpointPath))) return 0
    const text = (await readFile(disk, this.checkpointPath)).toString()
    return /^\d{1,15}$/.test(text) && Number(text) <= this.deps.ledger.height ? Number(text) : 0
  }

  private async writeCheckpoint(height: number): Promise<void> {
    await writeAtomic(this.deps.environment.disk, this.checkpointPath, Buffer.from(String(height)))
    this.checkpoint = height
  }
}

/** The last block that purged a key, by hashed namespace and key hash. */
type PurgedKeys = Map<string, Map<string, number>>

function hasPurgedKey({ namespace, collection, rwset, height }: TransientWriteSet, purged: PurgedKeys): boolean {
  const keys = purged.get(hashedNamespace(namespace, collection))
  if (keys === undefined) return false
  const writes = decoded(() => KVRWSet.decode(rwset).writes) ?? []
  return writes.some(({ key, isDelete }) => !isDelete && height <= (keys.get(hashedKey(key)) ?? -1))
}
