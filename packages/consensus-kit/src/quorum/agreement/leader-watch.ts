import type { Seal, VoteMessage } from '../format/messages.ts'
import { MAX_EXTENSION_TIMEOUTS } from '../limits.ts'
import type { SpanContext } from './types.ts'

/** Knows which leaders of one span are worth waiting for. */
export class LeaderWatch {
  /** The rounds whose proposal was invalid. That may be this node's own failure, so their leaders get another chance. */
  readonly invalidRounds = new Set<number>()
  private readonly context: SpanContext
  /** The consenters that are distrusted until the span ends. */
  private readonly distrusted = new Set<number>()
  private readonly accused = new Set<number>()
  private censor: number | undefined
  /** The last round whose leader was reported as failed. */
  private reportedRound = -1
  /** The ticks of a round that did not count because its batch was on the way. */
  private extension = { round: 0, ticks: 0 }

  constructor(context: SpanContext) {
    this.context = context
  }

  /** Returns whether a consenter's new proposals are refused. */
  distrusts(consenter: number): boolean {
    return consenter === this.censor || this.distrusted.has(consenter)
  }

  /**
   * Names a consenter that keeps leaving out a valid envelope, or none. The suspicion may be false, and a chain may need several leaders in a
   * row, so there it does not last until the end of the span.
   */
  oppose(censor: number | undefined): void {
    this.censor = censor
    if (censor !== undefined && !this.context.setup.isChained) this.distrusted.add(censor)
  }

  /** Reports proof that a consenter is faulty, once per span. A signature covers neither quotes nor ids, which would make a huge log line. */
  accuse(consenter: number, ...messages: (VoteMessage | Seal)[]): void {
    const evidence = messages.map((each) => (each.type === 'seal' ? each : { ...each, proof: [], ids: [] }))
    if (!this.accused.has(consenter)) this.context.output.equivocations.push({ consenter, evidence })
    this.accused.add(consenter)
    this.distrusted.add(consenter)
  }

  /** Returns whether the leader of a round has failed, and the protocol has not been told yet. */
  mustReport(round: number, leader: number, isSilent: boolean): boolean {
    return this.reportedRound < round && (isSilent || this.invalidRounds.has(round) || this.distrusts(leader))
  }

  reported(round: number): void {
    this.reportedRound = round
  }

  /** Returns whether a round gets one more tick. There is a bound, because a faulty leader can send its batch as slowly as it likes. */
  extend(round: number): boolean {
    if (this.extension.round !== round) this.extension = { round, ticks: 0 }
    return this.extension.ticks++ < MAX_EXTENSION_TIMEOUTS * this.context.timeoutTicks
  }
}
