import type { Committee } from '@heddle/consensus-kit/quorum'

/**
 * Decides when to change rounds, like the FastSync synchronizer of Bravo, Chockler and Gotsman ("Making Byzantine
 * Consensus Live", 2020). It holds the highest round that each consenter has asked for.
 */
export class Complaints {
  private readonly committee: Committee
  private readonly rounds = new Map<number, number>()

  constructor(committee: Committee) {
    this.committee = committee
  }

  roundOf(consenter: number): number {
    return this.rounds.get(consenter) ?? 0
  }

  /** Records a complaint, and returns whether it is the consenter's highest so far. */
  add(consenter: number, round: number): boolean {
    if (round <= this.roundOf(consenter)) return false
    this.rounds.set(consenter, round)
    return true
  }

  /** The highest round that f + 1 consenters ask for. One of them is correct, so this consenter joins them. */
  get supported(): number {
    return this.highestWith(this.committee.faults + 1)
  }

  /** The highest round that a quorum asks for. Every correct consenter will see f + 1 of them, so this one enters it. */
  get agreed(): number {
    return this.highestWith(this.committee.quorum)
  }

  private highestWith(count: number): number {
    return [...this.rounds.values()].sort((a, b) => b - a)[count - 1] ?? 0
  }
}
