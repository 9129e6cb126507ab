import type { MemberId, Membership } from './types.ts'

/** Returns the number of votes needed among `size` voters. */
export const majority = (size: number): number => Math.floor(size / 2) + 1

export type Tally = 'won' | 'lost' | 'pending'

const scratch: number[] = []

/** Returns the highest value that a majority has reached, or Infinity for the empty half of a joint configuration. */
const reachedByMajority = (voters: readonly MemberId[], valueFor: (id: MemberId) => number): number => {
  const size = voters.length
  if (size === 0) return Number.POSITIVE_INFINITY
  // Insertion sort into a reused array, descending: clusters are small and this runs for every acknowledgement.
  for (let i = 0; i < size; i++) {
    const value = valueFor(voters[i]!)
    let at = i
    while (at > 0 && scratch[at - 1]! < value) {
      scratch[at] = scratch[at - 1]!
      at--
    }
    scratch[at] = value
  }
  return scratch[majority(size) - 1]!
}

/**
 * Returns the highest log index that a quorum has reached. A joint configuration needs a majority
 * of both the incoming and the outgoing voters (section 6). Returns 0 if there are no voters.
 */
export const reachedByQuorum = (membership: Membership, valueFor: (id: MemberId) => number): number => {
  const reached = Math.min(reachedByMajority(membership.voters, valueFor), reachedByMajority(membership.outgoing, valueFor))
  return reached === Number.POSITIVE_INFINITY ? 0 : reached
}

const tallyMajority = (voters: readonly MemberId[], votes: ReadonlyMap<MemberId, boolean>): Tally => {
  if (voters.length === 0) return 'won'
  let granted = 0
  let open = 0
  for (const id of voters) {
    const vote = votes.get(id)
    if (vote === undefined) open++
    else if (vote) granted++
  }
  const needed = majority(voters.length)
  if (granted >= needed) return 'won'
  return granted + open >= needed ? 'pending' : 'lost'
}

/** Returns the outcome of an election. In a joint configuration the candidate must win both majorities. */
export const tally = (membership: Membership, votes: ReadonlyMap<MemberId, boolean>): Tally => {
  if (membership.voters.length === 0) return 'lost'
  const incoming = tallyMajority(membership.voters, votes)
  const outgoing = tallyMajority(membership.outgoing, votes)
  if (incoming === 'lost' || outgoing === 'lost') return 'lost'
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending'
}

/** Whether the members for which `active` returns true form a quorum. */
export const isQuorum = (membership: Membership, active: (id: MemberId) => boolean): boolean =>
  reachedByQuorum(membership, (id) => (active(id) ? 1 : 0)) === 1
