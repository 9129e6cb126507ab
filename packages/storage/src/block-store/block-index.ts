import type { TransactionLocation } from '@heddle/api/block-store'
import type { BlockLocation } from './segment.ts'

/** The indexed data of a stored block. */
export interface IndexEntry extends BlockLocation {
  readonly number: number
  readonly hash: Uint8Array
  /** The transactions that have an ID, in block order. */
  readonly transactions: readonly { readonly txId: string; readonly txNumber: number; readonly code: number }[]
}

/** An index of blocks and transactions. After a crash it may lag behind the files, but it is never ahead of them. */
export interface BlockIndex {
  /** The number of blocks in the index when it was opened. Later blocks are reindexed from the files. */
  readonly height: number
  /** Adds a durable block, which is visible immediately. A returned promise signals backpressure. */
  add(entry: IndexEntry): Promise<void> | undefined
  block(number: number): BlockLocation | undefined
  numberOf(hash: Uint8Array): number | undefined
  transaction(txId: string): TransactionLocation | undefined
  known(txIds: readonly string[]): ReadonlySet<string>
  /** Yields the IDs of the blocks below `height` in byte order. */
  ids(height: number): AsyncIterable<readonly string[]>
  /** The last value passed to `addPruned` that took effect; 0 in a new index. */
  readonly prunedBelow: number
  /** Adds the IDs, without locations, of the blocks below `first`. Entries must not be added meanwhile. */
  addPruned(first: number, txIds: AsyncIterable<readonly string[]> | readonly []): Promise<void>
  close(): Promise<void>
}

export const NONE_KNOWN: ReadonlySet<string> = new Set()
