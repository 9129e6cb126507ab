// What a client reads out of the valid transactions of a block.

import { eventOf } from '@heddle/api/internal/model/called-events'
import { BlockMetadataIndex, HeaderType } from '@heddle/api/internal/model/messages/common'
import { TxValidationCode } from '@heddle/api/internal/model/validation-code'
import type { Block } from '@heddle/api/ledger'
import type { ChaincodeEvent } from './connection.ts'

/** The writes of one transaction to one private data collection. */
export interface CollectionWrites {
  /** The index of the transaction in its block. */
  readonly txNumber: number
  readonly chaincode: string
  readonly collection: string
}

/** Yields the events of a chaincode, as a peer's stream of events does. With `after`, only those of the transactions that follow that one. */
export function* eventsIn(block: Block, chaincode: string, after?: string): Generator<ChaincodeEvent> {
  const calls = [...validCalls(block)]
  for (const { transactionId, action } of calls.slice(calls.findIndex((each) => each.transactionId === after) + 1)) {
    const event = eventOf(action, chaincode)
    if (event === undefined) continue
    const { name: eventName, payload } = event
    // The payload is a copy, because a peer in this process may still use the block.
    yield { blockNumber: block.number, transactionId, chaincodeName: chaincode, eventName, payload: new Uint8Array(payload) }
  }
}

/** Yields the collections for which a block has more hashes of writes than there are writes in `given`. */
export function* missingIn(block: Block, given: readonly CollectionWrites[]): Generator<CollectionWrites> {
  const idOf = ({ txNumber, chaincode, collection }: CollectionWrites) => `${txNumber} ${chaincode} ${collection}`
  const counts = new Map<string, number>()
  for (const id of given.map(idOf)) counts.set(id, (counts.get(id) ?? 0) + 1)
  for (const { txNumber, action } of validCalls(block))
    for (const { namespace: chaincode, collections } of action.rwset().namespaces)
      for (const { name: collection, hashed } of collections) {
        const writes = { txNumber, chaincode, collection }
        if (hashed.hashedWrites.length > (counts.get(idOf(writes)) ?? 0)) yield writes
      }
}

function* validCalls(block: Block) {
  for (const [txNumber, code] of block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER).entries()) {
    const view = code === TxValidationCode.VALID ? block.envelope(txNumber) : undefined
    const action = view?.type === HeaderType.ENDORSER_TRANSACTION ? view.transaction.actions[0] : undefined
    if (action !== undefined) yield { txNumber, transactionId: view!.txId, action }
  }
}
