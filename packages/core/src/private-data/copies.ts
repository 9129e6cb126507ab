// The parties of a record each have a copy in their implicit collection. If one of them loses its copy, another can supply it.

import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { implicitCollectionOwner } from '@heddle/api/ledger'
import type { WantedWriteSet } from './exchange.ts'
import type { CollectionName } from './index-layout.ts'

/** Whether other organizations than its member may have the values of a collection. */
export function mayHaveCopies({ namespace, collection }: CollectionName): boolean {
  return namespace !== LIFECYCLE_NAMESPACE && implicitCollectionOwner(collection) !== undefined
}

/**
 * Returns a peer's own write set if a valid transaction has written the same to the wanted collection. The peer's organization has endorsed
 * that transaction, and so has agreed that the other gets the values. An invalid one could have been made up from the public hashes.
 *
 * @param hashed the sets of the transaction in its block
 * @param held those that the peer has
 */
export function findCopy(
  wanted: CollectionName,
  hashed: readonly WantedWriteSet[],
  held: readonly BlockWriteSet[],
): BlockWriteSet | undefined {
  const hashOf = ({ namespace, collection }: CollectionName) =>
    hashed.findLast((set) => set.isValid && set.namespace === namespace && set.collection === collection)?.hash
  const hash = hashOf(wanted)
  if (hash === undefined) return undefined
  const isSame = (set: BlockWriteSet) => Buffer.compare(hashOf(set) ?? Buffer.alloc(0), hash) === 0
  return held.find((set) => set.namespace === wanted.namespace && mayHaveCopies(set) && isSame(set))
}
