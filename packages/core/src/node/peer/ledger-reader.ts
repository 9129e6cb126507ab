import type { IdentityProvider } from '@heddle/api'
import { PrunedError, type TransactionLocation } from '@heddle/api/block-store'
import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import type { HistoryEntry, HistoryOptions } from '@heddle/api/internal/ports/history'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { coreToken, PortTokens } from '@heddle/api/internal/ports/tokens'
import type { Block } from '@heddle/api/ledger'
import type { CommitEvent, ServiceLedger } from '@heddle/api/service'
import type { Height, StateReader, StateSnapshot } from '@heddle/api/state-db'
import type { Awaitable, Tenant } from '@heddle/api/utilities'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { type PeerLedger, PeerLedgerToken } from '../../commit/peer-ledger.ts'
import { type Committer, CommitterToken } from '../../commit/pipeline/committer.ts'
import type { ConflictAvoidance, HotKey } from '../../extension-points/conflict-avoidance.ts'
import { ConflictAvoidanceToken } from '../../extension-points/conflict-avoidance.ts'
import type { SnapshotInfo } from '../../extension-points/ledger-base.ts'
import { inject, injectable } from '../../injection.ts'
import { completeState, completeView } from '../../private-data/complete-reads.ts'

export const LedgerReaderToken = coreToken<LedgerReader>('LedgerReader')

/** Read-only access to the ledger of one channel on one peer. It applies no access control. */
@injectable()
export class LedgerReader implements ServiceLedger {
  /**
   * The world state. A block may commit between two reads; `snapshot` gives a consistent view. A namespace is a chaincode name, or the
   * `privateNamespace` of a collection. A read that would leave out a private value which the peer lacks throws PRIVATE_DATA_UNAVAILABLE.
   */
  readonly state: StateReader

  constructor(
    @inject(PeerLedgerToken) private readonly ledger: PeerLedger,
    @inject(CommitterToken) private readonly committer: Committer,
    /** The identity plugin, which interprets the identities and configs in the blocks. */
    @inject(PortTokens.IdentityProvider) readonly identityProvider: IdentityProvider,
    @inject(ConflictAvoidanceToken) private readonly conflicts: ConflictAvoidance,
  ) {
    this.state = completeState(ledger.state)
  }

  /** The number of committed blocks. */
  get height(): number {
    return this.ledger.height
  }

  /** The number of the first stored block. It is above 0 on a peer that joined by a snapshot or pruned its blocks. */
  get first(): number {
    return this.ledger.first
  }

  /** The snapshot that stands in for the blocks below `first`, if any. */
  get base(): SnapshotInfo | undefined {
    return this.ledger.base
  }

  /** The current channel config. */
  get config(): ChannelConfig {
    return this.committer.config
  }

  /** Fabric's running hash over all validation codes and state updates. It is empty after the genesis block. */
  get commitHash(): Uint8Array {
    return this.ledger.commitHash
  }

  /** Returns a committed block; undefined at or above `height`, and below `first` unless it is a config block that pruning kept. */
  async block(number: number): Promise<Block | undefined> {
    return number < this.height ? (this.committer.tail.recentBlock(number) ?? this.ledger.blocks.get(number)) : undefined
  }

  /**
   * Like `block`, but reports a block that is below `first`.
   *
   * @throws PrunedError
   */
  async blockUnlessPruned(number: number): Promise<Block | undefined> {
    const block = await this.block(number)
    if (block === undefined && number >= 0 && number < this.first) throw PrunedError.of(`block ${number}`, this.first)
    return block
  }

  /** Returns the committed block with this header hash. */
  async blockByHash(hash: Uint8Array): Promise<Block | undefined> {
    const block = await this.ledger.blocks.byHash(hash)
    return block !== undefined && block.number < this.height ? block : undefined
  }

  /** Returns the private write sets that this peer has for a block, without expired or purged keys. */
  privateWrites(blockNumber: number): Promise<readonly BlockWriteSet[]> {
    return this.ledger.privateData.get(blockNumber)
  }

  /**
   * Yields the blocks from number `from` on. With a signal it follows new commits until the signal aborts or the peer stops; without
   * one it ends at the last stored block.
   *
   * @throws NodeError PEER_CHANNEL_HALTED while following a channel that halts; PrunedError
   */
  blocks(from: number, signal?: AbortSignal, reader?: Tenant): AsyncIterable<Block> {
    return signal === undefined
      ? this.ledger.blocks.read(from)
      : this.committer.tail.follow(from, Number.POSITIVE_INFINITY, signal, reader, reader !== undefined)
  }

  /** Resolves when `height` blocks are committed, the peer stops, or the signal aborts. */
  reach(height: number, signal?: AbortSignal): Promise<void> {
    return this.committer.reach(height, signal)
  }

  hasTransaction(transactionId: string): Awaitable<boolean> {
    return this.ledger.hasTransaction(transactionId)
  }

  /**
   * Returns the position and validation code of the first transaction with this ID. A transaction appears here once its block is
   * stored, which is a moment before `height` includes it. One that is below `first` may be known only to `hasTransaction`.
   */
  transaction(transactionId: string): Promise<TransactionLocation | undefined> {
    return this.ledger.transaction(transactionId)
  }

  /** Returns a view of the state that later commits do not change. Release it promptly: the peer keeps old values for it. */
  snapshot(): Awaitable<StateSnapshot> {
    return andThen(this.ledger.snapshot(), completeView)
  }

  /** Like `snapshot`, for a simulator, which decides for itself what a missing private value means. @internal */
  rawView(): Awaitable<StateSnapshot> {
    return this.ledger.snapshot()
  }

  /** Yields the changes of a key in the stored blocks, by default newest first. */
  history(namespace: string, key: string, options?: HistoryOptions): AsyncIterable<HistoryEntry> {
    return this.ledger.history(namespace, key, options)
  }

  /** Returns the position of the last write or delete of a key before a transaction. */
  changedBefore(namespace: string, key: string, transaction: Height): Promise<Height | undefined> {
    return this.ledger.changedBefore(namespace, key, transaction)
  }

  /** Returns the keys for which proposals have waited at this peer's gateway, with the most waits first. It keeps the latest 500. */
  hotKeys(): readonly HotKey[] {
    return this.conflicts.hotKeys()
  }

  /** Returns a hex hash of all chaincode data without versions, for comparing networks. It reads the whole state. */
  contentHash(): Promise<string> {
    return this.ledger.contentHash()
  }

  /**
   * Calls the listener after each commit, in block order, until the returned function is called. The commit does not wait for the
   * listener, and an error or rejection is only logged. A crash can lose an event: to see every block, store the last number seen and
   * resume with `blocks`.
   */
  onCommit(listener: (event: CommitEvent) => unknown): () => void {
    return this.committer.onCommit((block, { txIds, flags }) =>
      listener({ block, transactions: txIds.map((transactionId, index) => ({ transactionId, code: flags[index]! })) }),
    )
  }
}
