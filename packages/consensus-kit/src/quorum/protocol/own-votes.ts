import { type AgreementHost, UNSIGNED } from '../agreement/types.ts'
import type { BatchKeeper } from './batch-keeper.ts'
import {
  DECISION,
  type OwnVote,
  PROPOSAL,
  slotOf,
  type VoteMessage,
  type VotingMessage,
  type VotingRecord,
} from './vote-format.ts'

interface Entry {
  readonly vote: OwnVote
  /** The vote once it is signed and durable. */
  signed?: VoteMessage
}

/** This consenter's votes at one height. It casts one for each step of a round, whatever the protocol asks for and however often it restarts. */
export class OwnVotes {
  private readonly host: AgreementHost<VotingMessage, VotingRecord>
  private readonly batches: BatchKeeper
  private readonly entries = new Map<string, Entry>()
  private highestRound = 0

  /** Casts the logged votes again. They may not have been sent, and the host counts a vote only when it has been signed. */
  constructor(host: AgreementHost<VotingMessage, VotingRecord>, batches: BatchKeeper) {
    this.host = host
    this.batches = batches
    for (const record of host.records) if (record.type === 'own-vote') this.sign(record)
  }

  has(step: string, round: number): boolean {
    return this.entries.has(slotOf(step, round))
  }

  /** Casts a vote, unless this consenter has voted in the step. Returns false if it has voted otherwise. */
  cast(draft: Omit<OwnVote, 'type' | 'height'>): boolean {
    const { step, round, value, lockRound } = draft
    const earlier = this.entries.get(slotOf(step, round))?.vote
    if (earlier !== undefined) return earlier.value === value && earlier.lockRound === lockRound
    const vote: OwnVote = { type: 'own-vote', height: this.host.height, ...draft }
    if (value !== undefined) this.batches.keep(value)
    this.host.output.records.push(vote)
    this.sign(vote)
    return true
  }

  signed(message: VoteMessage): void {
    this.entries.get(slotOf(message.step, message.round))!.signed = message
  }

  /** Returns this consenter's proposal for a round, once it is signed. */
  proposal(round: number): VoteMessage | undefined {
    return this.entries.get(slotOf(PROPOSAL, round))?.signed
  }

  /** Repeats the decision and the votes of the last two rounds, since the network may lose them and their receivers may restart. */
  resend(currentRound: number): void {
    const first = Math.min(currentRound, this.highestRound) - 1
    for (const { vote, signed } of this.entries.values()) {
      const isDue = vote.step === DECISION || (vote.round >= first && vote.step !== PROPOSAL)
      if (signed !== undefined && isDue) this.host.output.messages.push({ message: signed, to: vote.to })
    }
  }

  private sign(vote: OwnVote): void {
    const { to, ...fields } = vote
    const batch = vote.step === PROPOSAL ? this.batches.get(vote.value!) : undefined
    this.entries.set(slotOf(vote.step, vote.round), { vote })
    this.highestRound = Math.max(this.highestRound, vote.round)
    this.host.output.votes.push({ message: { ...fields, type: 'vote', signature: UNSIGNED, batch }, to })
  }
}
