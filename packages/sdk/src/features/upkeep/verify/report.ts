/** The part of a block in which a difference was found. */
export type DifferenceKind =
  /** A file is missing, damaged, or not a canonically encoded block. */
  | 'file'
  | 'number'
  | 'previous-hash'
  | 'data-hash'
  /** A transaction is not a canonical envelope or belongs to another channel. */
  | 'data'
  /** The genesis block has no readable configuration. */
  | 'config'
  | 'signatures'
  | 'last-config'
  | 'flags'
  /** An unused metadata slot is not empty. */
  | 'metadata'
  | 'commit-hash'
  /** The peer's state database is corrupt, or differs from the state after this block. */
  | 'state'
  /** The peer's block index, key history or store of private data is corrupt, or lacks something of this block. */
  | 'index'
  | 'history'
  | 'private-data'

/** A mismatch between the stored ledger and the recomputed one. */
export interface Difference {
  readonly block: number
  /** The index in the block, or null if the difference does not concern a single transaction. */
  readonly transaction: number | null
  readonly what: DifferenceKind
  /** The correct value, as far as it can be determined. */
  readonly expected: string
  /** The stored value. */
  readonly got: string
}

/** The result of verifying a ledger. */
export interface VerifyReport {
  /** True if there are no differences. */
  readonly verified: boolean
  readonly channel: string
  /** The number of the first block that was verified: 0, or the one after a snapshot. */
  readonly firstBlock: number
  /** The numbers of blocks and transactions that were validated and committed. */
  readonly blocks: number
  readonly transactions: number
  /** The number of valid transactions. */
  readonly valid: number
  /** True if all stored validation flags match the recomputed ones. */
  readonly flagsEqual: boolean
  /** True if all stored commit hashes match the recomputed ones, or null if the blocks have none. */
  readonly commitHashEqual: boolean | null
  /** The number of commit hashes that were compared. */
  readonly commitHashes: number
  /** True if the stored state equals the replayed one at the block where it stands, or null if none was compared. */
  readonly stateEqual: boolean | null
  readonly firstDifference: Difference | null
  /** The number of differences. Later ones may be consequences of the first. */
  readonly differences: number
  /** The hash of the last block's header, in hexadecimal. */
  readonly blockHash: string
  /** The recomputed commit hash of the last block in hexadecimal, or empty if there is none. */
  readonly commitHash: string
  /** The recomputed hash of the final chaincode state. */
  readonly contentHash: string
}

/** Called after each block. `share` is the part of the ledger's files that is done, from 0 to 1. */
export type VerifyProgress = (done: { readonly blocks: number; readonly transactions: number; readonly share: number }) => void
