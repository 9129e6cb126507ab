// Blocks have only the hashes of private values, so a value is as safe as the peers that hold it. An endorser therefore signs only once two
// member peers have stored it. Peers that are down count as members: an outage is just when a single copy would go unnoticed.

import type { Membership } from '@heddle/api/identity'
import { acceptedSigner } from '@heddle/api/internal/channel/preverify'
import { implicitCollectionOwner, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
import { decoded, KVRWSet } from '@heddle/api/model'
import { type Collection, isCollectionMember } from '../collections.ts'
import type { PeerName } from './remote-peers.ts'

/**
 * Returns how many other peers must store a value for the rule to hold. An endorser outside the collection does not count, because it drops
 * the value soon after the commit.
 *
 * @param otherMembers the number of member peers apart from the endorser
 */
export function otherCopiesNeeded({ members }: Collection, endorserMspId: string, otherMembers: number): number {
  return Math.min(members.includes(endorserMspId) ? 1 : 2, otherMembers)
}

export interface TwoCopiesDeps {
  readonly self: PeerName
  readonly peers: () => readonly PeerName[]
  /** Returns the serialized identity of a peer, if the configuration or the channel has it. */
  readonly identityOf: (node: string) => Uint8Array | undefined
  readonly membership: () => Membership
}

/** Applies the rule to the write sets of one peer on one channel. */
export class TwoCopies {
  /** The peers that were found to be members. The others are checked each time, because they may get a new certificate. */
  private readonly known = new WeakMap<Collection, { readonly membership: Membership; readonly members: Set<string> }>()

  constructor(private readonly deps: TwoCopiesDeps) {}

  /**
   * Returns how many other peers must store a write set before this peer endorses it.
   *
   * @param all the write sets of the transaction
   */
  needed(collection: Collection, rwset: Uint8Array, all: readonly PrivateWriteSet[]): number {
    // An organization must be able to approve a chaincode while one of its peers is down, and can approve again after a loss.
    if (collection.namespace === LIFECYCLE_NAMESPACE || !hasValues(rwset)) return 0
    const { self, peers } = this.deps
    const others = peers().filter((peer) => peer.node !== self.node && this.isMember(peer, collection))
    // The parties of a record can restore it from each other, so this peer and one of each other party are enough.
    const parties = all.length < 2 || collection.memberPolicy !== undefined ? [] : ownersOf(rwset, collection.namespace, all)
    if (parties.length > 1 && parties.includes(self.mspId))
      return collection.members.includes(self.mspId) ? 0 : Math.min(1, others.length)
    return otherCopiesNeeded(collection, self.mspId, others.length)
  }

  /** A peer that is revoked, or lacks the role that the collection demands, will never get the value. */
  private isMember({ node, mspId }: PeerName, collection: Collection): boolean {
    if (!collection.members.includes(mspId)) return false
    const membership = this.deps.membership()
    let known = this.known.get(collection)
    if (known?.membership !== membership) {
      known = { membership, members: new Set() }
      this.known.set(collection, known)
    }
    if (known.members.has(node)) return true
    const serialized = this.deps.identityOf(node)
    if (serialized === undefined) return membership.mspIds.includes(mspId)
    const identity = acceptedSigner(membership, serialized)
    if (identity === undefined || !isCollectionMember(collection, identity, membership)) return false
    known.members.add(node)
    return true
  }
}

/** Returns the organizations whose implicit collections get exactly this write set. */
function ownersOf(rwset: Uint8Array, namespace: string, all: readonly PrivateWriteSet[]): string[] {
  const same = all.filter((each) => each.namespace === namespace && Buffer.compare(each.rwset, rwset) === 0)
  return same.flatMap(({ collection }) => implicitCollectionOwner(collection) ?? [])
}

/** Peers apply deletes, purges and key policies from the hashes in the block, so those cannot be lost. */
function hasValues(rwset: Uint8Array): boolean {
  return decoded(() => KVRWSet.decode(rwset))?.writes.some(({ isDelete }) => !isDelete) ?? true
}
