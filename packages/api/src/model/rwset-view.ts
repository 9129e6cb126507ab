import { readTxRwSet } from './hot-codec.ts'
import type { HashedRWSet, KVRWSet } from './messages/kv-rwset.ts'
import { finish } from './steps.ts'

/** A transaction's read-write set with its inner messages decoded. Immutable. */
export interface TxRwSet {
  readonly namespaces: readonly NsRwSet[]
}

/** The reads and writes of a transaction in one chaincode's namespace. */
export interface NsRwSet {
  readonly namespace: string
  readonly kv: KVRWSet
  readonly collections: readonly CollectionRwSet[]
}

/** The hashed reads and writes of a transaction in one private collection. */
export interface CollectionRwSet {
  readonly name: string
  readonly hashed: HashedRWSet
  readonly pvtRwsetHash: Uint8Array
}

/**
 * Decodes an rwset.TxReadWriteSet and all nested messages, preserving their order.
 *
 * @throws DecodeError if any of them is malformed
 */
export function decodeTxRwSet(bytes: Uint8Array): TxRwSet {
  return finish(readTxRwSet(bytes))
}
