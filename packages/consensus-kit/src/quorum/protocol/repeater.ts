import type { SpanContext } from '../agreement/types.ts'
import { PROPOSAL } from '../format/fields.ts'
import { OLDER_ROUNDS_PER_RESEND, RESENDS_PER_TIMEOUT } from '../limits.ts'
import type { OwnVotes } from './own-votes.ts'
import type { VoteStore } from './vote-store.ts'

export interface RepeaterDeps {
  readonly context: SpanContext
  readonly store: VoteStore
  readonly own: OwnVotes
  readonly leaderOf: (round: number) => number
}

/** Returns the ticks between two repetitions. */
export function resendTicks(timeoutTicks: number): number {
  return Math.ceil(timeoutTicks / RESENDS_PER_TIMEOUT)
}

/**
 * Gives a protocol the network that its paper assumes, in which every message between correct consenters arrives in the end. A consenter
 * cannot know which old votes another one needs, so it goes through all of its rounds again and again, from the newest to the oldest.
 * Proposals are large, so a consenter asks for those that it lacks instead.
 */
export class Repeater {
  readonly periodTicks: number
  private readonly deps: RepeaterDeps
  private ticks = 0
  /** The oldest round that the current pass has repeated. */
  private cursor = Number.POSITIVE_INFINITY

  constructor(deps: RepeaterDeps) {
    this.deps = deps
    this.periodTicks = resendTicks(deps.context.timeoutTicks)
  }

  /** Returns whether a period has ended. */
  tick(): boolean {
    const hasEnded = ++this.ticks >= this.periodTicks
    if (hasEnded) this.ticks = 0
    return hasEnded
  }

  /** Lets ticks pass at once. If they end a period, the next tick says so. */
  skip(ticks: number): void {
    this.ticks += ticks
  }

  /** The most repetitions before every round has had its turn. */
  get passLength(): number {
    return 1 + Math.ceil(this.deps.store.rounds.length / OLDER_ROUNDS_PER_RESEND)
  }

  /** @param isUrgent whether a block is awaited. Otherwise only the last two rounds are repeated. */
  repeat(round: number, hasWork: boolean, isUrgent: boolean): void {
    const { store, own } = this.deps
    const first = own.firstRecentRound(round)
    const older = isUrgent ? this.nextRounds(round) : []
    if (hasWork || store.hasVoteForValue(round)) this.requestProposal(round)
    for (const each of older) this.requestProposal(each)
    own.resend((each) => each >= first || older.includes(each))
  }

  private nextRounds(current: number): number[] {
    const all = this.deps.store.rounds.filter((round) => round < current)
    const rest = all.filter((round) => round < this.cursor)
    const next = (rest.length > 0 ? rest : all).slice(-OLDER_ROUNDS_PER_RESEND).reverse()
    this.cursor = next.at(-1) ?? this.cursor
    return next
  }

  private requestProposal(round: number): void {
    const { context, store, leaderOf } = this.deps
    const to = leaderOf(round)
    if (to !== context.self && store.get(to, PROPOSAL, round) === undefined)
      context.output.messages.push({ message: { type: 'proposal-request', height: context.height, round }, to })
  }
}
