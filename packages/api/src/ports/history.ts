import type { KeyModification } from './chaincode.ts'
import type { Awaitable } from './lifecycle.ts'
import type { Height, Namespace } from './state-db.ts'

/** Selects a part of the history of a key. */
export interface HistoryOptions {
  /** Default: false, for the newest first. */
  readonly oldestFirst?: boolean | undefined
  /** The `version` of the change after which to continue, in the chosen order. */
  readonly after?: Height | undefined
}

/** A change of a key, with the position of its transaction. */
export interface HistoryEntry extends KeyModification {
  readonly version: Height
}

/** A key that a valid transaction wrote or deleted. */
export interface HistoryWrite {
  readonly namespace: Namespace
  readonly key: string
  readonly txNumber: number
}

/** A key of the index, with the number of the block that wrote or deleted it last. */
export interface HistoryKey {
  readonly key: string
  readonly lastBlock: number
}

/**
 * An index of the transactions that wrote each key. It stores only positions; the values are read from the blocks. A
 * peer has one per channel. It may lag behind the block store, in which case the peer replays the missing blocks into
 * it.
 */
export interface HistoryStore {
  /** Returns the number of the last committed block, or undefined if the store is new. */
  savePoint(): Awaitable<number | undefined>
  /**
   * Atomically records the writes of a block and the new save point. Blocks arrive in ascending order, and `writes` may
   * be empty.
   */
  commit(blockNumber: number, writes: readonly HistoryWrite[]): Awaitable<void>
  /**
   * Returns the positions of up to `count` writes of a key, newest first. If `before` is given, only earlier positions
   * are returned.
   */
  writes(namespace: Namespace, key: string, count: number, before?: Height): Awaitable<readonly Height[]>
  /** Like `writes`, for the positions after `after`, oldest first. Without it, each such page walks back from the newest write. */
  writesAfter?(namespace: Namespace, key: string, count: number, after: Height): Awaitable<readonly Height[]>
  /**
   * Returns the first keys from `start` (inclusive) to `end` (exclusive, or empty for no end) that have writes, in ascending byte order.
   * It may return fewer than `count`; only an empty list marks the end. The peer needs it to read a range as of a block.
   */
  keys?(namespace: Namespace, start: string, end: string, count: number): Awaitable<readonly HistoryKey[]>
  /** Whether the store has all the given writes of a block. Without this method, a scrub calls `writes` for each of them. */
  hasAll?(blockNumber: number, writes: readonly HistoryWrite[]): Awaitable<boolean>
  /**
   * Frees the writes of the blocks below `first`, while commits and reads go on. The peer calls it after it has pruned those blocks, and
   * again after each start. It may stop early once the signal aborts.
   */
  prune?(first: number, signal: AbortSignal): Promise<void>
  /** Set once a read has found the store damaged. The node then rebuilds it. */
  readonly damage?: string | undefined
  /** Checks the store's own checksums in short steps, and throws HISTORY_CORRUPT if one fails. The scrub calls it before it reads the store. */
  verify?(): AsyncIterable<void>
  close(): Promise<void>
}
