/** What one transaction writes to one private data collection, in plaintext. */
export interface PrivateWriteSet {
  /** The chaincode that owns the collection. */
  readonly namespace: string
  readonly collection: string
  /** A serialized kvrwset.KVRWSet. Its SHA-256 is in the transaction, and no longer matches once keys were purged from it. */
  readonly rwset: Uint8Array
}

/** A private write set of a transaction in a block. */
export interface BlockWriteSet extends PrivateWriteSet {
  readonly txNumber: number
}

/**
 * The private write sets of one channel on one peer, by block. Blocks contain only hashes, so this store is primary data
 * like the block store: the peer derives the private values in the world state from the two.
 *
 * Calls may overlap, and take effect in call order.
 */
export interface PrivateDataStore {
  /**
   * Atomically replaces the write sets of a block, and resolves when they are durable. The peer calls it before it stores
   * the block, and again for any older block when missing data arrives.
   */
  put(blockNumber: number, sets: readonly BlockWriteSet[]): Promise<void>
  /** Returns the write sets of a block in the order in which they were stored; an empty list if there are none. */
  get(blockNumber: number): Promise<readonly BlockWriteSet[]>
  /** Returns the numbers of the blocks that have write sets, in ascending order. It may include blocks whose sets were all removed. */
  blockNumbers(): Promise<readonly number[]>
  /** Like `put` for each block, but resolves only when none of the blocks' earlier write sets remains in the store's files. */
  erase(replacements: ReadonlyMap<number, readonly BlockWriteSet[]>): Promise<void>
  /**
   * Rewrites the damaged part that holds a block, after a call has failed with PRIVATE_STORE_CORRUPT and that `data.block`. Intact write
   * sets stay.
   *
   * @param sift returns what belongs to a block among write sets that were read from damaged bytes
   */
  salvage?(
    blockNumber: number,
    sift: (blockNumber: number, sets: readonly BlockWriteSet[]) => Promise<readonly BlockWriteSet[]>,
  ): Promise<unknown>
  /**
   * Calls a function for each part that was salvaged or lost, also before a restart, until it resolves with true for that part. The peer
   * then has what the part lacks, or has recorded it as missing.
   */
  auditSalvaged?(audit: (first: number, last: number) => Promise<boolean>): Promise<void>
  close(): Promise<void>
}
