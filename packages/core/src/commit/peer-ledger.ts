import type { IdentityProvider, StateDB } from '@heddle/api'
import type { BlockStore, TransactionLocation } from '@heddle/api/block-store'
import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import { isSystemFailure } from '@heddle/api/internal/ports/disk-errors'
import type { HistoryEntry, HistoryOptions, HistoryStore } from '@heddle/api/internal/ports/history'
import type { PrivateDataStore } from '@heddle/api/internal/ports/private-data'
import { coreToken } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex, ConfigEnvelope } from '@heddle/api/model'
import type { Height, StateSnapshot, StateWrite } from '@heddle/api/state-db'
import type { Awaitable, Clock, Logger } from '@heddle/api/utilities'
import { Mutex } from '@heddle/api/utilities'
import { lastConfigOf } from '../channel/block/block-metadata.ts'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import { channelConfigFrom } from '../channel/config/load-config.ts'
import { awaitAll } from '../concurrency/await-all.ts'
import type { CommitGuard } from '../extension-points/commit-guard.ts'
import { NO_COMMIT_GUARD } from '../extension-points/commit-guard.ts'
import type { LedgerBase, SnapshotInfo } from '../extension-points/ledger-base.ts'
import { PrivateLedger } from '../private-data/private-ledger.ts'
import { salvagingStore } from '../private-data/salvaging-store.ts'
import type { ValidationContext } from '../validate/block-validation.ts'
import { CONFIG_KEY, CONFIG_NAMESPACE } from '../validate/config-state.ts'
import { replay } from '../validate/replay.ts'
import type { UpdateBatch } from '../validate/update-batch.ts'
import { commitHash, commitHashIn, commitHashMetadata } from './commit-hash.ts'
import { contentHash } from './content-hash.ts'
import { isBlockDamage, PeerLedgerError } from './errors.ts'
import { endsWith, historyWrites, keyHistory } from './key-history.ts'
import { StateWriter } from './state-writer.ts'

/** The open stores of a ledger. */
export interface PeerLedgerDeps {
  readonly channel: string
  /** Whose ledger it is, for messages. */
  readonly node?: string
  readonly blocks: BlockStore
  /** Opened. It needs the capability `snapshot` if the ledger is read while it commits. */
  readonly state: StateDB
  /** Absent where the peer keeps no history. */
  readonly history?: HistoryStore | undefined
  readonly privateStore: PrivateDataStore
  readonly clock: Clock
  readonly logger: Logger
  /** What stands in for the first blocks, on a peer that joined by a snapshot or pruned them. @internal */
  readonly base?: LedgerBase | undefined
  /** Called before each block that is replayed into the state or the history, with its number and the height of the chain. */
  readonly onReplay?: ((block: number, height: number) => void) | undefined
  /** @internal */
  readonly guard?: CommitGuard
  /** Called when a write between two blocks has failed, after which the ledger accepts no further blocks. */
  readonly onFailure?: (error: Error) => void
}

/** The fields of a validated block that a commit needs. */
export interface CommittableBlock {
  readonly block: Block
  readonly flags: Uint8Array
  readonly updates: UpdateBatch
}

/** The number of blocks between progress logs during recovery. */
const PROGRESS_INTERVAL_BLOCKS = 1_000
const NONE = new Uint8Array(0)

export const PeerLedgerToken = coreToken<PeerLedger>('PeerLedger')

/**
 * The ledger of one channel on one peer: blocks, private data, world state and key history.
 *
 * A block is durable in the block store before the state changes. State and history are then each written in one batch
 * with a save point. After a crash at any point, `open` rolls them forward from the blocks, using the stored validation
 * flags.
 */
export class PeerLedger {
  readonly channel: string
  readonly blocks: BlockStore
  /** The state after the last committed block. */
  readonly state: StateDB
  /** @internal */
  readonly privateData: PrivateLedger
  private readonly onFailure: PeerLedgerDeps['onFailure']
  private readonly historyStore: HistoryStore | undefined
  private readonly logger: Logger
  private readonly stateWriter: StateWriter
  /** Keeps the commits of blocks and the amendments of private data apart. */
  private readonly stateMutex = new Mutex()
  private currentBase: LedgerBase | undefined
  private hash: Uint8Array = NONE
  private next = 0
  private committing = false
  private failure: Error | undefined

  private constructor(parts: PeerLedgerDeps) {
    this.channel = parts.channel
    this.blocks = parts.blocks
    this.state = parts.state
    this.historyStore = parts.history
    this.logger = parts.logger
    this.onFailure = parts.onFailure
    this.privateData = new PrivateLedger({
      store: parts.privateStore,
      state: parts.state,
      clock: parts.clock,
      logger: parts.logger,
      height: () => this.next,
      amend: (writes) => this.stateMutex.run(async () => this.amend(await writes())),
    })
    this.stateWriter = new StateWriter(parts.state, this.privateData)
  }

  /**
   * Opens the ledger on its stores and performs crash recovery.
   *
   * @throws PeerLedgerError PEER_LEDGER_STATE_AHEAD, PEER_LEDGER_STATE_FOREIGN, PEER_LEDGER_NOT_VALIDATED
   */
  static async open(given: PeerLedgerDeps): Promise<PeerLedger> {
    const parts = { ...given, privateStore: salvagingStore(given.privateStore, given) }
    const ledger = new PeerLedger(parts)
    if (parts.base !== undefined) await ledger.restore(parts.base, parts)
    await ledger.recover(parts)
    await ledger.privateData.start()
    return ledger
  }

  /** The number of blocks that are committed to the block store, the state and the history. */
  get height(): number {
    return this.next
  }

  /** The number of the first stored block. */
  get first(): number {
    return this.blocks.first ?? 0
  }

  /** The snapshot that stands in for the first blocks, if any. */
  get base(): SnapshotInfo | undefined {
    return this.currentBase?.info
  }

  /** @internal */
  get baseContent(): LedgerBase | undefined {
    return this.currentBase
  }

  /** The commit hash of the last block; empty after the genesis block, which has none. */
  get commitHash(): Uint8Array {
    return this.hash
  }

  /** Returns the context for validating the next block. */
  context(config: ChannelConfig): ValidationContext {
    return { config, state: this.state, knownTransactions: (txIds) => this.blocks.knownTransactions(txIds) }
  }

  /** Commits the genesis block without validation, because joining a channel means trusting it. */
  async commitGenesis(block: Block): Promise<Block> {
    const flags = new Uint8Array(block.data.length)
    const stored = block.withMetadata({ [BlockMetadataIndex.TRANSACTIONS_FILTER]: flags })
    return this.commit({ block: stored, flags, updates: await replay(stored, this.state) })
  }

  /**
   * Commits the next block. Calls must not overlap.
   *
   * @returns the block as stored, with flags and commit hash in its metadata
   * @throws PeerLedgerError PEER_LEDGER_COMMIT_FAILED, after which the ledger accepts no further blocks
   */
  async commit({ block, flags, updates }: CommittableBlock): Promise<Block> {
    if (this.failure !== undefined) throw this.failure
    if (this.committing || block.number !== this.next || this.blocks.height !== this.next) {
      throw new PeerLedgerError(
        'PEER_LEDGER_NOT_NEXT',
        `cannot commit block ${block.number} of channel ${this.channel}: the next block is ${this.next}`,
      )
    }
    this.committing = true
    const hashing = block.number === 1 || this.hash.length > 0 ? commitHash(flags, updates, this.hash) : NONE
    const hash = hashing instanceof Promise ? await hashing : hashing
    const stored = block.withMetadata({
      [BlockMetadataIndex.TRANSACTIONS_FILTER]: flags,
      [BlockMetadataIndex.COMMIT_HASH]: hash.length > 0 ? commitHashMetadata(hash) : NONE,
    })
    try {
      await this.blocks.append(stored)
      await this.commitIndexes(stored, updates)
    } catch (cause) {
      const message = `block ${block.number} of channel ${this.channel} could not be committed: ${(cause as Error).message}`
      this.failure = new PeerLedgerError('PEER_LEDGER_COMMIT_FAILED', message, { block: block.number }, { cause })
      throw this.failure
    } finally {
      this.committing = false
    }
    this.hash = hash
    this.next = block.number + 1
    this.privateData.committed()
    return stored
  }

  /** Returns a consistent view of the state, which must be released. */
  snapshot(): Awaitable<StateSnapshot> {
    return this.state.snapshot()
  }

  async hasTransaction(txId: string): Promise<boolean> {
    return (await this.blocks.knownTransactions([txId])).has(txId)
  }

  /** Returns the location and validation code of the first transaction with this ID. */
  transaction(txId: string): Promise<TransactionLocation | undefined> {
    return this.blocks.transaction(txId)
  }

  /** Returns the height of the last change to a key before a transaction; undefined if there is none or history is disabled. */
  async changedBefore(namespace: string, key: string, transaction: Height): Promise<Height | undefined> {
    return (await this.historyStore?.writes(namespace, key, 1, transaction))?.[0]
  }

  /** Yields the modifications of a key, by default newest first; nothing if history is disabled. */
  history(namespace: string, key: string, options?: HistoryOptions): AsyncIterable<HistoryEntry> {
    return this.historyStore === undefined ? nothing() : keyHistory(this.historyStore, this.blocks, namespace, key, options)
  }

  /** Loads the current channel configuration. Throws PEER_LEDGER_NO_CONFIG before the genesis block is committed. */
  async config(provider: IdentityProvider): Promise<ChannelConfig> {
    const stored = await this.state.get(CONFIG_NAMESPACE, CONFIG_KEY)
    const { config } = stored === undefined ? {} : ConfigEnvelope.decode(stored.value)
    if (config !== undefined) return channelConfigFrom(this.channel, config, provider)
    throw new PeerLedgerError('PEER_LEDGER_NO_CONFIG', `the state of channel ${this.channel} holds no configuration`, {
      store: 'state',
    })
  }

  /** Returns a hash for comparing the content of two networks; see ContentHasher. It reads the entire state. */
  contentHash(): Promise<string> {
    return contentHash(this.state)
  }

  /** Makes a base stand in for the blocks below its own. No commit may be in flight. @internal */
  async startAfter(base: LedgerBase): Promise<void> {
    const { blocks } = this
    const { block, blockHash, previousBlockHash } = base.info
    // A peer that pruned keeps the snapshot's own block, so that clients can always fetch the newest block and find the config.
    // Damage to that block must not keep a ledger closed that starts there already.
    const own =
      block < this.first
        ? undefined
        : await blocks.get(block).catch((error) => (block === this.first && isBlockDamage(error) ? null : Promise.reject(error)))
    const start =
      own === undefined
        ? { first: block + 1, previousHash: Buffer.from(blockHash, 'hex') }
        : {
            first: block,
            previousHash: Buffer.from(previousBlockHash, 'hex'),
            configBlock: own === null ? undefined : await blocks.get(lastConfigOf(own)),
          }
    await blocks.startAt!(start, () => base.transactionIds())
    this.currentBase = base
  }

  /** Brings the block store and the state up to the base snapshot. */
  private async restore(base: LedgerBase, { privateStore }: PeerLedgerDeps): Promise<void> {
    await this.startAfter(base)
    const { block, blockHash } = base.info
    const saved = (await this.state.savePoint())?.blockNumber ?? -1
    if (saved > block || Buffer.from(blockHash, 'hex').equals((await this.stateWriter.lastHash()) ?? NONE)) return
    this.logger.info({ block }, 'importing the state from the snapshot')
    await base.restore(this.state, privateStore)
  }

  /** Commits state and history concurrently. Recovery rolls forward whichever a crash left behind. */
  private async commitIndexes(block: Block, updates: UpdateBatch): Promise<void> {
    const { historyStore } = this
    const state = this.commitState(block, updates)
    if (historyStore === undefined) return state
    // Both commits must have settled before this returns, because the stores may be closed after a failure. The async
    // wrapper turns a synchronous throw into a rejection, and its first `await` lets the state's commit start first.
    const history = async () => historyStore.commit(block.number, await inSlices(historyWrites(block)))
    await awaitAll([state, history()])
  }

  /** A failed write may leave half a record in LevelDB's log, which would hide later ones. Only opening the database again repairs that. */
  private async amend(writes: readonly StateWrite[]): Promise<void> {
    if (this.failure !== undefined) throw this.failure
    await this.stateWriter.amend(writes).catch((error: Error) => {
      if (isSystemFailure(error)) {
        this.failure = error
        this.onFailure?.(error)
      }
      throw error
    })
  }

  private commitState(block: Block, updates: UpdateBatch): Promise<void> {
    return this.stateMutex.run(() => this.stateWriter.commit(block, updates))
  }

  private async recover({ channel, node, onReplay, guard = NO_COMMIT_GUARD }: PeerLedgerDeps): Promise<void> {
    const label = node === undefined ? `channel ${channel}` : `channel ${channel} of ${node}`
    const { blocks, state, historyStore } = this
    const height = blocks.height
    if (this.first > 0 && this.base === undefined) {
      const message = `${label}: the chain starts at block ${this.first}, but the snapshot of the earlier blocks is missing`
      throw new PeerLedgerError('PEER_LEDGER_NO_SNAPSHOT', message, { first: this.first })
    }
    const stateFrom = ((await state.savePoint())?.blockNumber ?? -1) + 1
    const historyFrom = historyStore === undefined ? height : Math.max(this.first, ((await historyStore.savePoint()) ?? -1) + 1)
    if (stateFrom > height || historyFrom > height) {
      const message = `${label}: ${height} blocks, but a state of ${stateFrom} and a history of ${historyFrom}`
      const data = { blocks: height, state: stateFrom, history: historyFrom, ...(stateFrom === height && { store: 'history' }) }
      throw new PeerLedgerError('PEER_LEDGER_STATE_AHEAD', message, data)
    }
    const committed = stateFrom === 0 ? undefined : await blocks.get(stateFrom - 1)
    if (committed !== undefined && !(await this.stateWriter.endsWith(committed))) {
      const message = `${label}: the state does not match block ${stateFrom - 1}; remove the state folder so that it is rebuilt from the blocks`
      throw new PeerLedgerError('PEER_LEDGER_STATE_FOREIGN', message, { block: stateFrom - 1 })
    }
    const indexed = historyStore === undefined || historyFrom === 0 ? undefined : await blocks.get(historyFrom - 1)
    if (indexed !== undefined && !(await endsWith(historyStore!, indexed))) {
      const message = `${label}: the history does not match block ${historyFrom - 1}`
      throw new PeerLedgerError('PEER_LEDGER_STATE_FOREIGN', message, { block: historyFrom - 1, store: 'history' })
    }
    const from = Math.min(stateFrom, historyFrom)
    const fatal = guard.fatalBlock ?? -1
    const end = fatal >= from && fatal < height ? fatal : height
    const last = end === 0 ? undefined : await blocks.get(end - 1)
    if (last !== undefined) checkValidated(last, label)
    await this.stateWriter.open()
    if (from < end) this.logger.info({ from, height, channel: this.channel }, 'rolling state and history forward from the blocks')
    for await (const block of blocks.read(from)) {
      if (block.number === end) break
      checkValidated(block, label)
      onReplay?.(block.number, height)
      const apply = async (): Promise<void> => {
        if (block.number >= stateFrom) await this.stateWriter.commit(block, await replay(block, state))
        if (block.number >= historyFrom) await historyStore?.commit(block.number, await inSlices(historyWrites(block)))
      }
      await (guard.isNeeded(block.number) ? guard.run(block.number, apply) : apply())
      if ((block.number + 1) % PROGRESS_INTERVAL_BLOCKS === 0)
        this.logger.info({ block: block.number, height }, 'recovery in progress')
    }
    this.hash = last === undefined ? Buffer.from(this.base?.commitHash ?? '', 'hex') : commitHashIn(last)
    this.next = end
  }
}

/**
 * Rejects a block without validation flags. An orderer's blocks include invalid transactions, which must not reach the
 * state.
 */
function checkValidated(block: Block, label: string): void {
  const codes = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).length
  if (block.number === 0 || codes === block.data.length) return
  const message = `${label}: block ${block.number} has ${block.data.length} transactions and ${codes} validation codes, like the blocks of an ordering node; move the peer's folder for the channel aside so that it fetches the chain again`
  throw new PeerLedgerError('PEER_LEDGER_NOT_VALIDATED', message, { block: block.number })
}

async function* nothing(): AsyncIterable<never> {}
