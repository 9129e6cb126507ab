import type { Block } from '../model/block.ts'
import type { TransactionLocation } from './block-store.ts'
import type { Environment } from './environment.ts'
import type { HistoryEntry, HistoryOptions } from './history.ts'
import type { Awaitable } from './lifecycle.ts'
import type { BlockWriteSet } from './private-data.ts'
import type { StateReader, StateSnapshot } from './state-db.ts'

/** Read-only access to the ledger of one channel on one peer. It applies no access control. */
export interface ServiceLedger {
  /** The number of committed blocks. */
  readonly height: number
  /** The number of the first stored block. It is above 0 on a peer that joined by a snapshot or pruned its blocks. */
  readonly first: number
  /**
   * The world state. A block may commit between two reads; `snapshot` gives a consistent view. A namespace is a chaincode name, or the
   * `privateNamespace` of a collection. A read fails if it would leave out a private value that the peer lacks.
   */
  readonly state: StateReader
  /** Returns a committed block; undefined at or above `height`, and below `first` unless it is a config block that pruning kept. */
  block(number: number): Promise<Block | undefined>
  /**
   * Yields the blocks from number `from` on. With a signal, it follows new commits until the signal aborts or the peer stops.
   *
   * @throws PrunedError
   */
  blocks(from: number, signal?: AbortSignal): AsyncIterable<Block>
  /** Returns the position and validation code of the first transaction with this ID. */
  transaction(transactionId: string): Promise<TransactionLocation | undefined>
  /** Returns the private write sets that this peer has for a block, without expired or purged keys. */
  privateWrites(blockNumber: number): Promise<readonly BlockWriteSet[]>
  /** Returns a view of the state that later commits do not change. Release it promptly: the peer keeps old values for it. */
  snapshot(): Awaitable<StateSnapshot>
  /** Yields the changes of a key in the stored blocks, by default newest first. */
  history(namespace: string, key: string, options?: HistoryOptions): AsyncIterable<HistoryEntry>
}

/** A block that a peer has just committed. */
export interface CommitEvent {
  /** The block as it was stored, with the validation codes in its metadata. */
  readonly block: Block
  /** In block order. `code` is a `TxValidationCode`; `transactionId` is empty if the envelope cannot be decoded. */
  readonly transactions: readonly { readonly transactionId: string; readonly code: number }[]
}

/**
 * What a peer offers to a service. A service that also serves clients, as the REST gateway does, declares its host as `PeerServiceHost` of
 * `@heddle/sdk/host`, which adds the peer's gateway and status.
 */
export interface ServiceHost {
  /** The name of the peer. */
  readonly node: string
  readonly mspId: string
  readonly environment: Pick<Environment, 'clock' | 'logger' | 'metrics'>
  /** The key of the service under `peerServices`. */
  readonly name: string
  /** The ledgers that are open now, by channel. The map is empty during `start` and `stop`, and gains the channels that the peer joins. */
  readonly channels: ReadonlyMap<string, ServiceLedger>
}

/** A committed block, as delivered to a service. */
export interface ServiceEvent extends CommitEvent {
  readonly channel: string
  /** The ledger as it is now, which may be ahead of `block`. */
  readonly ledger: ServiceLedger
}

/** The point at which the delivery of a channel's blocks continues. */
export interface ResumeEvent {
  readonly channel: string
  readonly ledger: ServiceLedger
  /**
   * The number of the next block to be delivered. It comes from a checkpoint, which is earlier after a crash, a restore or a revert. It is 0
   * if the ledger lacks the last handled block or has another in its place, if the checkpoint is damaged, or if the service's name now
   * selects another plugin.
   */
  readonly next: number
}

/**
 * Code that runs on a peer and reads its ledgers, such as an indexer, an audit trail or an HTTP server. Each start of the peer
 * creates a new one.
 */
export interface Service {
  /** Called before the peer opens its channels. An error makes the start of the peer fail. */
  start(host: ServiceHost): Awaitable<void>
  /** Called after the last event, and also if `start` failed. It may be called twice. */
  stop(): Awaitable<void>
  /**
   * Receives every block of every channel, from block `ledger.first` on, at least once. The calls for one channel are sequential and
   * in block order, and commits never wait for them. If a call fails, the block is delivered again after a backoff.
   *
   * @param signal aborts when the peer stops
   */
  onCommit?(event: ServiceEvent, signal: AbortSignal): Awaitable<void>
  /**
   * Called each time a channel opens, before its first `onCommit`, and retried in the same way. Whatever the service has stored for
   * blocks from `next` on will be delivered again, or belongs to a history that was reverted.
   *
   * @returns a lower block number, to continue there instead; a higher one is ignored
   */
  // biome-ignore lint/suspicious/noConfusingVoidType: an implementation need not have a return statement.
  onResume?(event: ResumeEvent, signal: AbortSignal): Awaitable<number | void>
  /** Returns details for the peer's status, such as the address of a server. */
  status?(): Readonly<Record<string, unknown>>
}
