import type { Committee } from '../agreement/committee.ts'
import { slotOf } from '../format/fields.ts'
import type { Link } from '../format/links.ts'
import type { Certificate, Value, Vote, VoteWithProof } from './ports.ts'

/** A vote that came from its signer. A proposal has the ids of its envelopes. */
export interface HeldVote extends VoteWithProof {
  readonly ids: readonly string[]
  readonly links?: readonly Link[]
}

/** The votes in one step of one round. */
interface Ballot {
  /** The first vote of each signer. */
  readonly first: Map<number, Vote>
  /** By value and signer. A signer that has equivocated has several votes. */
  readonly byValue: Map<Value | undefined, Map<number, Vote>>
}

/** The highest round in which each consenter has signed a vote. Consenters are in few different rounds, so a query does not sort them all. */
class Progress {
  private readonly rounds = new Map<number, number>()
  private readonly counts = new Map<number, number>()

  of(signer: number): number {
    return this.rounds.get(signer) ?? -1
  }

  raise(signer: number, round: number): void {
    const before = this.of(signer)
    const staying = (this.counts.get(before) ?? 1) - 1
    if (staying === 0) this.counts.delete(before)
    else this.counts.set(before, staying)
    this.counts.set(round, (this.counts.get(round) ?? 0) + 1)
    this.rounds.set(signer, round)
  }

  roundOf(count: number): number {
    let rest = count
    for (const [round, consenters] of count < 1 ? [] : [...this.counts].sort(([a], [b]) => b - a)) {
      rest -= consenters
      if (rest <= 0) return round
    }
    return -1
  }
}

/**
 * The votes of one span. A vote is counted once its round is real: when this consenter or f + 1 others have reached the round before it.
 * A counted vote is never withdrawn. Later rounds a faulty consenter can invent without end, so the votes of only the highest one of each
 * sender wait here. The store's size thus depends on the rounds that have really happened, and a consenter that lags by any number of rounds
 * still learns where the others are.
 */
export class VoteStore {
  /** The rounds that have a counted vote, in ascending order. */
  readonly rounds: number[] = []
  /** The values for which a correct consenter has voted, because more than f have in one step. */
  readonly backed = new Set<Value>()
  private readonly committee: Committee
  private readonly self: number
  private readonly currentRound: () => number
  /** The counted votes as their signers sent them, by signer, round and step. */
  private readonly held = new Map<string, HeldVote>()
  /** The counted votes and those that they quote, by round and step. */
  private readonly ballots = new Map<string, Ballot>()
  /** The votes that are not counted yet, by signer. */
  private readonly waiting = new Map<number, HeldVote[]>()
  /** The rounds that the consenters have reached, also by votes that are not counted yet: by step, and under undefined for any step. */
  private readonly reached = new Map<string | undefined, Progress>()
  private readonly roundsWithValue = new Set<number>()
  /** The highest round that f + 1 consenters have reached. */
  private supportedRound = 0

  constructor({ committee, self }: { readonly committee: Committee; readonly self: number }, currentRound: () => number) {
    this.committee = committee
    this.self = self
    this.currentRound = currentRound
  }

  isFar(round: number): boolean {
    return round > Math.max(this.currentRound(), this.supportedRound) + 1
  }

  /** Returns whether a vote would be discarded at once. */
  isSuperseded(signer: number, round: number): boolean {
    return this.isFar(round) && this.waiting.get(signer)?.some((vote) => vote.round > round) === true
  }

  /** Returns a vote that came from its signer, whether it is counted or waits. */
  get(signer: number, step: string, round: number): HeldVote | undefined {
    const held = this.held.get(`${signer} ${slotOf(step, round)}`)
    return held ?? this.waiting.get(signer)?.find((vote) => vote.step === step && vote.round === round)
  }

  hasVoteForValue(round: number): boolean {
    return this.roundsWithValue.has(round)
  }

  /**
   * Accepts the first vote of its signer in a step of a round. `countNext` counts it.
   *
   * @returns whether it has raised `roundOf` for more than f consenters, which faulty ones cannot do beyond the rounds of correct ones
   */
  add(vote: HeldVote): boolean {
    let hasRaised = false
    for (const { signer, step, round } of [vote, ...vote.proof])
      for (const key of [step, undefined]) {
        const progress = this.reached.get(key) ?? new Progress()
        const before = progress.of(signer)
        if (round <= before) continue
        this.reached.set(key, progress)
        progress.raise(signer, round)
        hasRaised ||= before < this.roundOf(this.committee.faults + 1, key)
      }
    if (vote.round > this.supportedRound) this.supportedRound = Math.max(0, this.roundOf(this.committee.faults + 1, undefined))
    const others = (this.waiting.get(vote.signer) ?? []).filter(({ round }) => round >= vote.round || !this.isFar(round))
    this.waiting.set(vote.signer, [...others, vote])
    return hasRaised
  }

  /** Counts a waiting vote whose round is real or that is this consenter's own, if there is one. Returns it, with the votes in its proof that are new. */
  countNext(): { readonly vote: HeldVote; readonly quoted: readonly Vote[] } | undefined {
    for (const [signer, votes] of this.waiting) {
      const at = votes.findIndex(({ round }) => signer === this.self || !this.isFar(round))
      if (at < 0) continue
      const [vote] = votes.splice(at, 1) as [HeldVote]
      if (votes.length === 0) this.waiting.delete(signer)
      this.held.set(`${signer} ${slotOf(vote.step, vote.round)}`, vote)
      if (vote.value !== undefined) this.roundsWithValue.add(vote.round)
      const { proof, ids: _, links: __, ...own } = vote
      const quoted = proof.filter((each) => this.insert(each))
      this.insert(own)
      return { vote, quoted }
    }
    return undefined
  }

  /** Returns the first vote of each signer. */
  votes(step: string, round: number): Vote[] {
    return [...(this.ballots.get(slotOf(step, round))?.first.values() ?? [])]
  }

  /** Two quorums share a correct consenter, which votes once, so at most one value has a certificate. */
  certificate(step: string, round: number): Certificate | undefined {
    for (const [value, votes] of this.ballots.get(slotOf(step, round))?.byValue ?? [])
      if (votes.size >= this.committee.quorum) return { step, round, value, votes: [...votes.values()] }
    return undefined
  }

  roundOf(count: number, step: string | undefined): number {
    return this.reached.get(step)?.roundOf(count) ?? -1
  }

  /** Returns the counted votes, in groups that have the same round, step and value. */
  tallies(): Vote[][] {
    return [...this.ballots.values()].flatMap(({ byValue }) => [...byValue.values()].map((votes) => [...votes.values()]))
  }

  /** Returns one vote for a value from each step and round that has any. */
  samplesFor(value: Value): Vote[] {
    return [...this.ballots.values()].flatMap(({ byValue }) => byValue.get(value)?.values().next().value ?? [])
  }

  /** Drops a counted proposal with its ids. The votes that it quotes stay counted. */
  discard({ signer, step, round }: HeldVote): void {
    this.held.delete(`${signer} ${slotOf(step, round)}`)
  }

  private insert(vote: Vote): boolean {
    const key = slotOf(vote.step, vote.round)
    const ballot: Ballot = this.ballots.get(key) ?? { first: new Map(), byValue: new Map() }
    const like = ballot.byValue.get(vote.value) ?? new Map<number, Vote>()
    if (like.has(vote.signer)) return false
    this.ballots.set(key, ballot)
    ballot.byValue.set(vote.value, like.set(vote.signer, Object.freeze(vote)))
    if (!ballot.first.has(vote.signer)) ballot.first.set(vote.signer, vote)
    if (vote.value !== undefined && like.size > this.committee.faults) this.backed.add(vote.value)
    const before = this.rounds.findLastIndex((round) => round <= vote.round)
    if (this.rounds[before] !== vote.round) this.rounds.splice(before + 1, 0, vote.round)
    return true
  }
}
