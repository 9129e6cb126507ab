import type { Block } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import type { HashedRWSet } from '@heddle/api/model'
import { BlockMetadataIndex, decoded, HeaderType } from '@heddle/api/model'
import { keyOfHash } from '../validate/block-state.ts'
import type { WantedWriteSet } from './exchange.ts'

/** The public side of a private write set. */
export interface HashedWriteSet extends WantedWriteSet {
  readonly hashed: HashedRWSet
}

/** The codes of transactions that were endorsed for this channel. As in Fabric, their private data is stored even if they are invalid. */
const ENDORSED: ReadonlySet<number | undefined> = new Set([
  TxValidationCode.VALID,
  TxValidationCode.ENDORSEMENT_POLICY_FAILURE,
  TxValidationCode.MVCC_READ_CONFLICT,
  TxValidationCode.PHANTOM_READ_CONFLICT,
])

/**
 * Lists the private write sets of which a block has the hashes.
 *
 * @param flags default: those of a stored block
 */
export function hashedWriteSets(
  block: Block,
  flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER),
): HashedWriteSet[] {
  const sets: HashedWriteSet[] = []
  for (let txNumber = 0; txNumber < block.data.length; txNumber++) {
    if (!ENDORSED.has(flags[txNumber])) continue
    const isValid = flags[txNumber] === TxValidationCode.VALID
    // An invalid transaction may be malformed.
    decoded(() => {
      const view = block.envelope(txNumber)
      const action = view.type === HeaderType.ENDORSER_TRANSACTION ? view.transaction.actions[0] : undefined
      if (action === undefined) return
      for (const { namespace, collections } of action.rwset().namespaces) {
        for (const { name: collection, hashed, pvtRwsetHash: hash } of collections) {
          if (hashed.hashedWrites.length + hashed.metadataWrites.length === 0) continue
          sets.push({
            txNumber,
            txId: view.txId,
            namespace,
            collection,
            hash,
            isValid,
            endorsements: action.endorsements,
            hashed,
          })
        }
      }
    })
  }
  return sets
}

/** Lists the keys that the valid transactions of a stored block purge, with the key hash in hex. */
export function purgedKeys(block: Block): { namespace: string; collection: string; keyHash: string }[] {
  const keys = []
  for (const { namespace, collection, isValid, hashed } of hashedWriteSets(block))
    for (const { keyHash, isPurge } of isValid ? hashed.hashedWrites : [])
      if (isPurge) keys.push({ namespace, collection, keyHash: keyOfHash(keyHash) })
  return keys
}
