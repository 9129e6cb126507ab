/** A block as read from storage. */
export interface StoredBlock {
  /** The number under which the block is stored. */
  readonly number: number
  /** The location of the block, for use in messages. */
  readonly place: string
  /** Undefined if the block is missing. `problem` then gives the reason. */
  readonly bytes: Uint8Array | undefined
  /** Why the block is missing or, if `bytes` is present, how the storage format shows it to be damaged. */
  readonly problem?: string
  /** About how much of the ledger's files has been read with this block, from 0 to 1. */
  readonly share?: number
}
