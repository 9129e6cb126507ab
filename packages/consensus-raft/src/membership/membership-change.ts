import { OrderError, type OrderingConfig } from '@heddle/consensus-kit'
import type { Membership, MembershipTarget } from '../core/types.ts'
import type { ConsenterIds } from '../ordering/entry-payload.ts'
import { type ConsenterSet, certificateKey, metadataOf } from './consenters.ts'

/** The effect of a config update on the consenters. */
export interface MembershipChange {
  /** The ids from the config block on. */
  readonly ids: ConsenterIds
  readonly added: number
  readonly removed: number
  /** The consenter whose certificate changes. It keeps its id and its log. */
  readonly rotated: number
}

/**
 * Computes the change from the current consenters to those of the next configuration: one addition, removal or
 * certificate rotation. A consenter that was removed and is added again gets a new id.
 *
 * Source of the rules: ComputeMembershipChanges of Hyperledger Fabric (orderer/consensus/etcdraft/membership.go).
 *
 * @throws OrderError ORDER_CONFIG_REFUSED if there is more than one change
 */
export function membershipChange(current: ConsenterSet, next: OrderingConfig): MembershipChange {
  const certificates = metadataOf(next).consenters.map(({ clientTlsCert }) => certificateKey(clientTlsCert))
  const known = new Map(current.consenters.map(({ certificate, id }) => [certificate, id]))
  const added = certificates.filter((certificate) => !known.has(certificate))
  const removed = current.consenters.filter(({ certificate }) => !certificates.includes(certificate))
  assertOneChange(added.length, removed.length)
  const isRotation = added.length === 1 && removed.length === 1
  const fresh = isRotation ? removed[0]!.id : current.ids.next
  return {
    ids: {
      ids: certificates.map((certificate) => known.get(certificate) ?? fresh),
      next: current.ids.next + (added.length === 1 && !isRotation ? 1 : 0),
    },
    added: added.length === 1 && !isRotation ? fresh : 0,
    removed: removed.length === 1 && !isRotation ? removed[0]!.id : 0,
    rotated: isRotation ? fresh : 0,
  }
}

/** @throws OrderError ORDER_CONFIG_REFUSED */
export function assertOneChange(added: number, removed: number): void {
  if (added <= 1 && removed <= 1) return
  throw new OrderError(
    'ORDER_CONFIG_REFUSED',
    `one consenter at a time may be added, removed or given a new certificate; the update adds ${added} and removes ${removed}`,
    { reason: 'RAFT_TOO_MANY_CHANGES', added, removed },
  )
}

/** Returns the Raft membership after a change. A new member starts as a learner, so no quorum depends on an empty node. */
export function targetOf(membership: Membership, { added, removed }: MembershipChange): MembershipTarget | undefined {
  if (added === 0 && removed === 0) return undefined
  return {
    voters: membership.voters.filter((id) => id !== removed),
    learners: [...membership.learners.filter((id) => id !== removed), ...(added === 0 ? [] : [added])],
  }
}

/**
 * Rejects a removal that leaves too few live voters, like Fabric's UnacceptableQuorumLoss. Additions are safe because
 * new members start as learners. A node whose certificate is rotated must restart, so it counts as down.
 *
 * @throws OrderError ORDER_CONFIG_REFUSED
 */
export function assertQuorumRemains(
  membership: Membership,
  change: MembershipChange,
  isAlive: (member: number) => boolean,
): void {
  const gone = change.removed !== 0 ? change.removed : change.rotated
  if (gone === 0) return
  const voters = membership.voters.filter((id) => id !== change.removed)
  if (voters.length === 0) {
    throw new OrderError('ORDER_CONFIG_REFUSED', 'the last voting consenter cannot be removed', { reason: 'RAFT_NO_QUORUM' })
  }
  // With one or two voters, a rotation unavoidably stops ordering until the node has restarted.
  if (change.rotated !== 0 && voters.length <= 2) return
  const alive = voters.filter((id) => id !== gone && isAlive(id))
  if (alive.length >= Math.floor(voters.length / 2) + 1) return
  throw new OrderError(
    'ORDER_CONFIG_REFUSED',
    `of the ${voters.length} consenters that would remain, ${alive.length} are active: too few to order anything`,
    { reason: 'RAFT_NO_QUORUM', active: alive, consenter: gone },
  )
}
