import { eventOf } from '@heddle/api/internal/model/called-events'
import { type Block, TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, HeaderType, sha256Hex } from '@heddle/api/model'
import { BoundedMap } from '@heddle/api/utilities'
import type { ChaincodeEvent } from '@heddle/client/internal/gateway/connection'
import { MIN_COUNTED_BLOCK_BYTES } from '../deliver/limits.ts'

/** The large payloads that streams may still refer to, by their hashes. */
const payloads = new BoundedMap<string, WeakRef<Uint8Array>>(4096)

/** Returns the event of a block's transaction, if the transaction is valid and has one of this chaincode. */
export function eventAt(block: Block, index: number, chaincode: string): ChaincodeEvent | undefined {
  if (block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)[index] !== TxValidationCode.VALID) return undefined
  const view = block.envelope(index)
  const action = view.type === HeaderType.ENDORSER_TRANSACTION ? view.transaction.actions[0] : undefined
  const event = action && eventOf(action, chaincode)
  if (event === undefined) return undefined
  const { name: eventName, payload } = event
  return { blockNumber: block.number, transactionId: view.txId, chaincodeName: chaincode, eventName, payload: detached(payload) }
}

/** A stream refers to its last event for as long as it waits for the next. A payload is therefore no view of its block, and a large one is shared. */
function detached(payload: Uint8Array): Uint8Array {
  if (payload.length < MIN_COUNTED_BLOCK_BYTES) return new Uint8Array(payload)
  const hash = sha256Hex(payload)
  const known = payloads.get(hash)?.deref()
  // A listener in this process may have changed the bytes that it was given.
  if (known !== undefined && Buffer.compare(known, payload) === 0) return known
  const copy = new Uint8Array(payload)
  payloads.set(hash, new WeakRef(copy))
  return copy
}
