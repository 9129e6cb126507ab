import type { Committee } from '../agreement/committee.ts'
import { slotOf } from '../format/fields.ts'
import type { Certificate, Vote, VoteWithProof } from './ports.ts'

/** A vote that came from its signer. A proposal has the ids of its envelopes. */
export interface HeldVote extends VoteWithProof {
  readonly ids: readonly string[]
}

/**
 * The votes of one height. A vote is counted once its round is real: when this consenter or f + 1 others have reached the round before it.
 * A counted vote is never withdrawn. Later rounds a faulty consenter can invent without end, so the votes of only the highest one of each
 * sender wait here. The store's size thus depends on the rounds that have really happened, and a consenter that lags by any number of rounds
 * still learns where the others are.
 */
export class VoteStore {
  private readonly committee: Committee
  private readonly self: number
  private readonly currentRound: () => number
  /** The counted votes as their signers sent them, by signer, round and step. */
  private readonly held = new Map<string, HeldVote>()
  /** The counted votes and those that they quote, by round and step. It has several votes of a signer that has equivocated. */
  private readonly ballots = new Map<string, Vote[]>()
  /** The votes that are not counted yet, by signer. */
  private readonly waiting = new Map<number, HeldVote[]>()
  /** The highest round in which each consenter has signed a vote, counted or not: by step, and under undefined for any step. */
  private readonly reached = new Map<string | undefined, Map<number, number>>()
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
    return this.held.values().some((vote) => vote.round === round && vote.value !== undefined)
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
        const rounds = this.reached.get(key) ?? new Map<number, number>()
        const before = rounds.get(signer) ?? -1
        if (round <= before) continue
        this.reached.set(key, rounds.set(signer, round))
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
      const { proof, ids: _, ...own } = vote
      const quoted = proof.filter((each) => this.insert(each))
      this.insert(own)
      return { vote, quoted }
    }
    return undefined
  }

  /** Returns the first vote of each signer. */
  votes(step: string, round: number): Vote[] {
    const first = new Map<number, Vote>()
    for (const vote of this.ballots.get(slotOf(step, round)) ?? []) if (!first.has(vote.signer)) first.set(vote.signer, vote)
    return [...first.values()]
  }

  /** Two quorums share a correct consenter, which votes once, so at most one value has a certificate. */
  certificate(step: string, round: number): Certificate | undefined {
    const all = this.ballots.get(slotOf(step, round)) ?? []
    if (all.length < this.committee.quorum) return undefined
    for (const [value, votes] of Map.groupBy(all, (vote) => vote.value))
      if (votes.length >= this.committee.quorum) return { step, round, value, votes }
    return undefined
  }

  roundOf(count: number, step: string | undefined): number {
    return [...(this.reached.get(step)?.values() ?? [])].sort((a, b) => b - a)[count - 1] ?? -1
  }

  /** Drops a counted proposal with its ids. The votes that it quotes stay counted. */
  discard({ signer, step, round }: HeldVote): void {
    this.held.delete(`${signer} ${slotOf(step, round)}`)
  }

  private insert(vote: Vote): boolean {
    const key = slotOf(vote.step, vote.round)
    const votes = this.ballots.get(key) ?? []
    if (votes.some(({ signer, value }) => signer === vote.signer && value === vote.value)) return false
    votes.push(Object.freeze(vote))
    this.ballots.set(key, votes)
    return true
  }
}
