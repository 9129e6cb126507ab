import type { TransactionLocation } from '@heddle/api/block-store'
import { ledgerTransactionId } from '@heddle/api/internal/model/transaction-id'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { envelopeTable } from './envelope-table.ts'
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
  /** Durably changes the places of some blocks. */
  relocate(locations: readonly (readonly [number: number, location: BlockLocation])[]): Promise<void>
  readonly damage?: string | undefined
  verify?(): AsyncIterable<void>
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

export function entryOf(block: Block, { segment, offset, length }: BlockLocation): IndexEntry {
  const [envelopes, transactions] = [envelopeTable(block), transactionsOf(block)]
  return { number: block.number, hash: block.hash(), segment, offset, length, envelopes, transactions }
}

function transactionsOf(block: Block): IndexEntry['transactions'] {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const transactions: { txId: string; txNumber: number; code: number }[] = []
  for (let txNumber = 0; txNumber < block.data.length; txNumber++) {
    // A malformed transaction has a position in the block but no ID.
    const txId = ledgerTransactionId(block.envelope(txNumber))
    if (txId !== undefined) transactions.push({ txId, txNumber, code: flags[txNumber] ?? TxValidationCode.NOT_VALIDATED })
  }
  return transactions
}
