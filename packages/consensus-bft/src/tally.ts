import { sameValue } from '@heddle/consensus-kit/quorum'
import type { Commit, Prepare, Value } from './types.ts'

type Vote = Prepare | Commit

/** The latest vote of one type from each consenter at one height. Its size does not depend on what consenters send. */
export class Tally<V extends Vote> {
  private readonly votes = new Map<number, V>()

  get(voter: number): V | undefined {
    return this.votes.get(voter)
  }

  /** Returns why a vote adds nothing, or undefined if it is new or contradicts the voter's earlier one. */
  redundancy(voter: number, vote: V): 'late' | 'duplicate' | undefined {
    const held = this.votes.get(voter)
    if (held === undefined || vote.round > held.round) return undefined
    if (vote.round < held.round) return 'late'
    return sameValue(held.value, vote.value) ? 'duplicate' : undefined
  }

  /** Returns the voter's vote for another value in the same round, if there is one. */
  conflict(voter: number, vote: V): V | undefined {
    const held = this.votes.get(voter)
    return held !== undefined && held.round === vote.round && !sameValue(held.value, vote.value) ? held : undefined
  }

  /** Stores a vote, unless the voter already has one in this round or a later one. */
  add(voter: number, vote: V): void {
    const held = this.votes.get(voter)
    if (held === undefined || vote.round > held.round) this.votes.set(voter, vote)
  }

  /** Returns the voters and their votes for a value in a round. */
  votesFor(value: Value, round: number): [voter: number, vote: V][] {
    return [...this.votes].filter(([, vote]) => vote.round === round && sameValue(vote.value, value))
  }
}
