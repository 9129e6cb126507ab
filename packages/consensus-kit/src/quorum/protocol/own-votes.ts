import type { SpanContext } from '../agreement/types.ts'
import { DECISION, PROPOSAL, slotOf } from '../format/fields.ts'
import { UNSIGNED, type VoteMessage } from '../format/messages.ts'
import type { OwnVote } from '../format/records.ts'
import type { BatchKeeper } from './batch-keeper.ts'

interface Entry {
  readonly vote: OwnVote
  /** The vote once it is signed and durable. */
  signed?: VoteMessage
}

/** This consenter's votes in one span. It casts one for each step of a round, whatever the protocol asks for and however often it restarts. */
export class OwnVotes {
  private readonly context: SpanContext
  private readonly batches: BatchKeeper
  private readonly entries = new Map<string, Entry>()
  private highestRound = 0
  private lastDecision: OwnVote | undefined

  /** Casts the logged votes again. They may not have been sent, and the host counts a vote only when it has been signed. */
  constructor(context: SpanContext, batches: BatchKeeper) {
    this.context = context
    this.batches = batches
    for (const record of context.records) if (record.type === 'own-vote') this.sign(record)
  }

  has(step: string, round: number): boolean {
    return this.entries.has(slotOf(step, round))
  }

  /** Casts a vote, unless this consenter has voted in the step. Returns false if it has voted otherwise. */
  cast(draft: Omit<OwnVote, 'type' | 'height'>): boolean {
    const { step, round, value, lockRound } = draft
    const earlier = this.entries.get(slotOf(step, round))?.vote
    if (earlier !== undefined) return earlier.value === value && earlier.lockRound === lockRound
    const vote: OwnVote = { type: 'own-vote', height: this.context.height, ...draft }
    if (value !== undefined) this.batches.log(value)
    this.context.output.records.push(vote)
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

  /** Returns the first of the last two rounds in which this consenter has voted. */
  firstRecentRound(currentRound: number): number {
    return Math.min(currentRound, this.highestRound) - 1
  }

  /** Repeats the last decision and the votes of some rounds, since the network may lose them and their receivers may restart. */
  resend(includes: (round: number) => boolean): void {
    for (const { vote, signed } of this.entries.values()) {
      const isDue = vote.step === DECISION ? vote === this.lastDecision : vote.step !== PROPOSAL && includes(vote.round)
      if (signed !== undefined && isDue) this.context.output.messages.push({ message: signed, to: vote.to })
    }
  }

  private sign(vote: OwnVote): void {
    const { to, ...fields } = vote
    const content = vote.step === PROPOSAL ? this.batches.share(vote.value!) : { ids: [] }
    this.entries.set(slotOf(vote.step, vote.round), { vote })
    this.highestRound = Math.max(this.highestRound, vote.round)
    if (vote.step === DECISION) this.lastDecision = vote
    this.context.output.votes.push({ message: { ...fields, type: 'vote', signature: UNSIGNED, ...content }, to })
  }
}
