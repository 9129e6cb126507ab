import type { Envelopes } from '../agreement/types.ts'
import type { Certificate, Vote, VoteWithProof } from './ports.ts'

/** A vote that came from its signer. A proposal has a batch. */
export interface HeldVote extends VoteWithProof {
  readonly batch: Envelopes | undefined
}

const keyOf = (step: string, round: number): string => `${round} ${step}`

/**
 * The votes of one height. It keeps all of them up to the round after the current one. Of later rounds, which a faulty consenter can invent
 * without end, it keeps only the highest round of each sender. So its size depends on the rounds that have really happened, and a consenter
 * that lags by any number of rounds still learns where the others are.
 */
export class VoteStore {
  private readonly quorum: number
  private readonly currentRound: () => number
  /** By sender, and by round and step. */
  private readonly held = new Map<number, Map<string, HeldVote>>()
  private readonly highestRounds = new Map<number, number>()
  private readonly evicted = new Set<number>()
  /** The held votes and those that they quote, by round and step. It has several votes of a signer that has equivocated. */
  private readonly ballots = new Map<string, Vote[]>()

  constructor(quorum: number, currentRound: () => number) {
    this.quorum = quorum
    this.currentRound = currentRound
  }

  isFar(round: number): boolean {
    return round > this.currentRound() + 1
  }

  /**
   * Returns whether a vote must be ignored. A new far round evicts the sender's previous one, which costs a recount, so each sender gets one
   * per period. A correct sender repeats its votes.
   */
  isSuperseded(signer: number, round: number): boolean {
    const highest = this.highestRounds.get(signer) ?? 0
    return this.isFar(round) && (round < highest || (round > highest && this.evicted.has(signer)))
  }

  nextPeriod(): void {
    this.evicted.clear()
  }

  get(signer: number, step: string, round: number): HeldVote | undefined {
    return this.held.get(signer)?.get(keyOf(step, round))
  }

  *all(): Generator<HeldVote> {
    for (const votes of this.held.values()) yield* votes.values()
  }

  /** Yields the held votes and those that they quote. */
  *counted(): Generator<Vote> {
    for (const votes of this.ballots.values()) yield* votes
  }

  /** Stores the first vote of its signer in a step of a round. Returns the quoted votes that are new. */
  add(vote: HeldVote): Vote[] {
    const { signer, step, round } = vote
    const own = this.held.get(signer) ?? new Map<string, HeldVote>()
    const highest = this.highestRounds.get(signer) ?? 0
    this.held.set(signer, own)
    if (round > highest) {
      this.highestRounds.set(signer, round)
      if (this.isFar(highest)) this.evict(signer, own, highest)
    }
    own.set(keyOf(step, round), vote)
    return this.count(vote)
  }

  /** Returns the first vote of each signer. */
  votes(step: string, round: number): Vote[] {
    const first = new Map<number, Vote>()
    for (const vote of this.ballots.get(keyOf(step, round)) ?? []) if (!first.has(vote.signer)) first.set(vote.signer, vote)
    return [...first.values()]
  }

  /** Two quorums share a correct consenter, which votes once, so at most one value has a certificate. */
  certificate(step: string, round: number): Certificate | undefined {
    const all = this.ballots.get(keyOf(step, round)) ?? []
    if (all.length < this.quorum) return undefined
    for (const [value, votes] of Map.groupBy(all, (vote) => vote.value))
      if (votes.length >= this.quorum) return { step, round, value, votes }
    return undefined
  }

  roundOf(count: number, step: string | undefined): number {
    const highest = new Map<number, number>()
    for (const votes of this.ballots.values()) {
      if (step !== undefined && votes[0]!.step !== step) continue
      for (const { signer, round } of votes) highest.set(signer, Math.max(round, highest.get(signer) ?? 0))
    }
    return [...highest.values()].sort((a, b) => b - a)[count - 1] ?? -1
  }

  private evict(signer: number, own: Map<string, HeldVote>, round: number): void {
    this.evicted.add(signer)
    for (const [key, vote] of own) if (vote.round === round) own.delete(key)
    this.ballots.clear()
    for (const vote of this.all()) this.count(vote)
  }

  private count({ proof, batch: _, ...vote }: HeldVote): Vote[] {
    const news = proof.filter((quoted) => this.insert(quoted))
    this.insert(vote)
    return news
  }

  private insert(vote: Vote): boolean {
    const key = keyOf(vote.step, vote.round)
    const votes = this.ballots.get(key) ?? []
    if (votes.some(({ signer, value }) => signer === vote.signer && value === vote.value)) return false
    votes.push(Object.freeze(vote))
    this.ballots.set(key, votes)
    return true
  }
}
