import type { Block } from '@heddle/api/internal/model/block'
import { BlockMetadataIndex } from '@heddle/api/internal/model/messages/common'
import { TxValidationCode } from '@heddle/api/internal/model/validation-code'

/** What a ledger has under a transaction ID. Of an invalid transaction, nothing more matters. */
export type RecordedTransaction = { readonly payload: Uint8Array } | 'invalid' | 'pruned'

/** The call option with which the REST server passes its {@link SubmitServer}. */
export const SERVER: unique symbol = Symbol('server')

/** A server that submits calls with idempotency keys for others, in the process of a peer. */
export interface SubmitServer {
  /** Takes the place of `qscc`, which the channel's ACLs may deny to the caller. Resolves with undefined for an unknown ID. */
  find(transactionId: string): Promise<RecordedTransaction | undefined>
  /** Called with the size of each transaction before it is submitted. It may throw. */
  onEndorsed(bytes: number): void
}

/**
 * Returns the valid transaction with an ID in the first block that has the ID. A lookup by ID reports the first occurrence, but if that is
 * malformed or lacks endorsements, a later one in the same block can be valid.
 */
export function recordedIn(block: Block, transactionId: string): RecordedTransaction {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const index = flags.findIndex((code, i) => code === TxValidationCode.VALID && block.envelope(i).txId === transactionId)
  return index < 0 ? 'invalid' : { payload: block.envelope(index).payload }
}
