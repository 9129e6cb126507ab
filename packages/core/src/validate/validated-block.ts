import type { Block } from '@heddle/api/ledger'
import { DecodeError } from '@heddle/api/model'
import type { ChannelConfig } from '../channel/config/channel-config.ts'
import type { ReadConflict } from './mvcc.ts'
import type { TransactionStructure } from './transaction-structure.ts'
import type { UpdateBatch } from './update-batch.ts'

/** The result of validating a block, with everything that the commit needs. */
export class ValidatedBlock {
  readonly block: Block
  /** One TxValidationCode for each transaction, which becomes the block's TRANSACTIONS_FILTER metadata. */
  readonly flags: Uint8Array
  /** The writes of the valid transactions. */
  readonly updates: UpdateBatch
  /** The new channel configuration, if the block has a valid config transaction. */
  readonly nextConfig: ChannelConfig | undefined
  /** The details of each read conflict, by transaction number. */
  readonly conflicts: ReadonlyMap<number, ReadConflict>
  private readonly structures: readonly TransactionStructure[]

  constructor(parts: {
    block: Block
    flags: Uint8Array
    updates: UpdateBatch
    nextConfig: ChannelConfig | undefined
    conflicts: ReadonlyMap<number, ReadConflict>
    structures: readonly TransactionStructure[]
  }) {
    this.block = parts.block
    this.flags = parts.flags
    this.updates = parts.updates
    this.nextConfig = parts.nextConfig
    this.conflicts = parts.conflicts
    this.structures = parts.structures
  }

  /** Returns the transaction ID in the header, or an empty string if the header is malformed. */
  txId(txNumber: number): string {
    const { view } = this.structures[txNumber]!
    try {
      return view.txId
    } catch (error) {
      if (error instanceof DecodeError) return ''
      throw error
    }
  }

  /** The results of `txId`, by transaction number. */
  get txIds(): string[] {
    return this.structures.map((_, txNumber) => this.txId(txNumber))
  }
}
