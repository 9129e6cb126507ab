import type { HeightMessage } from '../format/messages.ts'
import type { VoteRecord } from '../format/records.ts'
import { fromValue, type NamedBatch, toValue } from '../format/values.ts'
import { MAX_HEIGHTS_AHEAD } from '../limits.ts'
import { Height } from './height.ts'
import { type Candidate, type DropReason, emptyOutput, type HeightContext, type Output, type TickState } from './types.ts'

/** The last block of the chain. */
export interface ChainEnd {
  readonly number: number
  /** The consenter that proposed it, or undefined if the block names none. */
  readonly proposer: number | undefined
}

/** `records` are those in the vote log for all heights after the tip. */
export interface OpenHeightsOptions extends Omit<HeightContext, 'height' | 'previousProposer' | 'output'> {
  readonly tip: ChainEnd
}

/**
 * One consenter under one channel configuration, as a state machine without I/O or time. After each call the replica handles `takeOutput`
 * and, if the `first` height has its block and its seals, stores that block and calls `advance`. After a config block it creates a new state
 * machine instead.
 *
 * At most two heights are open: the one after the tip and, while that one is being sealed, the next.
 */
export class OpenHeights {
  first: Height
  private second: Height | undefined
  private readonly context: Omit<HeightContext, 'height' | 'previousProposer' | 'records'>
  private records: readonly VoteRecord[]
  /** Ticks since the last message from each other consenter. */
  private readonly silence = new Map<number, number>()
  private censor: number | undefined

  constructor({ tip, records, ...rest }: OpenHeightsOptions) {
    this.context = { ...rest, output: emptyOutput() }
    this.records = records
    for (const id of rest.committee.ids) if (id !== rest.self) this.silence.set(id, 0)
    this.first = this.open(tip)
  }

  /** The highest open height. */
  get latest(): Height {
    return this.second ?? this.first
  }

  /** The number of consenters, including this one, that were heard within the round timeout. */
  get reachable(): number {
    return this.context.committee.ids.filter((id) => this.isReachable(id)).length
  }

  isReachable(consenter: number): boolean {
    return (this.silence.get(consenter) ?? 0) <= this.context.timeoutTicks
  }

  /** Returns why `step` would ignore a message, so that the replica need not verify its signatures. */
  screen(from: number, message: HeightMessage): DropReason | undefined {
    const height = this.route(from, message)
    return typeof height === 'string' ? height : height.screen(from, message)
  }

  /** Handles a message, and returns why it was ignored, if it was. The replica must have authenticated the sender and every signature. */
  step(from: number, message: HeightMessage): DropReason | undefined {
    const height = this.route(from, message)
    if (typeof height === 'string') return height
    const dropped = height.step(from, message)
    this.overlap()
    return dropped
  }

  /** Proposes a valid batch for the latest height, which must be able to propose. */
  propose(digest: string, batch: NamedBatch): void {
    this.latest.propose(toValue({ digest, proposer: this.context.self, isConfig: batch.isConfig }), batch)
  }

  /** Reports the batch of a candidate from the output's `validations`, or undefined if it is invalid. */
  validated(candidate: Candidate, batch: NamedBatch | undefined): void {
    this.at(candidate.height)?.validated(candidate, batch)
    this.overlap()
  }

  /** Records that a consenter runs, which never counts as progress. */
  heard(from: number): void {
    if (this.silence.has(from)) this.silence.set(from, 0)
  }

  /** Records that a consenter is stopping, so that nobody waits a timeout for it. */
  left(from: number): void {
    if (this.silence.has(from)) this.silence.set(from, Number.POSITIVE_INFINITY)
  }

  /** Advances time by one tick. */
  tick(state: TickState): void {
    for (const [id, ticks] of this.silence) this.silence.set(id, ticks + 1)
    this.first.tick(state, !this.isReachable(this.first.leader))
    this.overlap()
  }

  /** Names a consenter that keeps leaving out a valid envelope, or none. This consenter opposes it at every height. */
  suspect(censor: number | undefined): void {
    this.censor = censor === this.context.self ? undefined : censor
    if (this.censor !== undefined) this.latest.oppose(this.censor)
  }

  /** Continues after a new tip, which was sealed here or fetched from another node. */
  advance(tip: ChainEnd): void {
    if (tip.number < this.first.number) return
    this.first = this.at(tip.number + 1) ?? this.open(tip)
    this.second = undefined
    this.overlap()
  }

  takeOutput(): Output {
    const { records, votes, messages, shared, validations, equivocations } = this.context.output
    return {
      records: records.splice(0),
      votes: votes.splice(0),
      messages: messages.splice(0),
      shared: shared.splice(0),
      validations: validations.splice(0),
      equivocations: equivocations.splice(0),
    }
  }

  private at(height: number): Height | undefined {
    if (height === this.first.number) return this.first
    return height === this.second?.number ? this.second : undefined
  }

  private route(from: number, { height }: HeightMessage): Height | DropReason {
    if (!this.context.committee.has(from)) return 'not-consenter'
    if (height < this.first.number) return 'late'
    return this.at(height) ?? (height > this.latest.number + MAX_HEIGHTS_AHEAD ? 'far-future' : 'early')
  }

  /** Opens the next height before the seals arrive. The batch is needed to detect replays, and a config block changes the voters. */
  private overlap(): void {
    const { number, block } = this.first
    if (this.second !== undefined || block === undefined || block.batch.isConfig) return
    this.second = this.open({ number, proposer: fromValue(block.value).proposer })
  }

  private open({ number, proposer }: ChainEnd): Height {
    const records = this.records.filter((record) => record.height === number + 1)
    this.records = this.records.filter((record) => record.height > number + 1)
    const height = new Height({ ...this.context, height: number + 1, previousProposer: proposer, records })
    if (this.censor !== undefined) height.oppose(this.censor)
    return height
  }
}
