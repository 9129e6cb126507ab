import type { HeightMessage } from '../format/messages.ts'
import type { VoteRecord } from '../format/records.ts'
import { fromValue, type NamedBatch, toValue } from '../format/values.ts'
import { MAX_HEIGHTS_AHEAD } from '../limits.ts'
import { Span } from './span.ts'
import { firstOfSpan } from './span-bounds.ts'
import { type DropReason, emptyOutput, type Output, type SpanContext, type TickState, type Validation } from './types.ts'

/** The last block of the chain. */
export interface ChainEnd {
  readonly number: number
  readonly lastConfig: number
  /** The consenter that proposed it, or undefined if the block names none. */
  readonly proposer: number | undefined
}

/** `records` are those in the vote log for all spans that go on after the tip. */
export interface OpenHeightsOptions extends Omit<SpanContext, 'height' | 'previousProposer' | 'output'> {
  readonly tip: ChainEnd
}

/**
 * One consenter under one channel configuration, as a state machine without I/O or time. After each call the replica handles `takeOutput`
 * and, if the `first` span has the next block and its seals, stores that block and calls `advance`. After a config block it creates a new state
 * machine instead.
 *
 * At most two spans are open: the one that continues the chain and, while its last block is being sealed, the next.
 */
export class OpenHeights {
  first: Span
  private second: Span | undefined
  private readonly context: Omit<SpanContext, 'height' | 'previousProposer' | 'records'>
  private records: readonly VoteRecord[]
  /** Ticks since the last message from each other consenter. */
  private readonly silence = new Map<number, number>()
  /** By consenter, the height below which it has said that it joins no span. */
  private readonly floors = new Map<number, number>()
  private censor: number | undefined

  constructor({ tip, records, ...rest }: OpenHeightsOptions) {
    this.context = { ...rest, output: emptyOutput() }
    this.records = records
    for (const id of rest.committee.ids) if (id !== rest.self) this.silence.set(id, 0)
    this.first = this.openAfter(tip)
  }

  /** The newest open span. */
  get latest(): Span {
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
    const span = this.route(from, message)
    return typeof span === 'string' ? span : span.screen(from, message)
  }

  /** Handles a message, and returns why it was ignored, if it was. The replica must have authenticated the sender and every signature. */
  step(from: number, message: HeightMessage): DropReason | undefined {
    const span = this.route(from, message)
    if (typeof span === 'string') return span
    const dropped = span.step(from, message)
    this.overlap()
    return dropped
  }

  /** Proposes a valid batch for the opening of the latest span. */
  propose(digest: string, batch: NamedBatch): void {
    this.latest.propose({ value: toValue({ digest, proposer: this.context.self, isConfig: batch.isConfig }), batch })
  }

  /** Reports the batch of a candidate from the output's `validations`, or undefined if it is invalid. */
  validated(candidate: Validation, batch: NamedBatch | undefined): void {
    this.covering(candidate.height)?.validated(candidate, batch)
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

  /** Records that a consenter runs but does not vote yet, so that this one does not wait for a timeout in each of its turns. */
  abstains(from: number, floor: number): void {
    this.floors.set(from, floor)
  }

  /** Advances time by one tick. */
  tick(state: TickState): void {
    for (const [id, ticks] of this.silence) this.silence.set(id, ticks + 1)
    const { leader, number } = this.first
    this.first.tick(state, !this.isReachable(leader) || (this.floors.get(leader) ?? 0) > number)
    this.overlap()
  }

  /** Names a consenter that keeps leaving out a valid envelope, or none. This consenter opposes it in every span. */
  suspect(censor: number | undefined): void {
    this.censor = censor === this.context.self ? undefined : censor
    this.latest.watch.oppose(this.censor)
  }

  /** Continues after a new tip, which was sealed here or fetched from another node. */
  advance(tip: ChainEnd): void {
    if (tip.number <= this.first.links.tip) return
    const span = this.covering(tip.number + 1)
    span?.advance(tip.number)
    this.first = span ?? this.openAfter(tip)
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

  /** Returns whether a message is for a span or for seals that are over, or are not open yet. */
  timingOf({ type, height }: HeightMessage): 'late' | 'early' | undefined {
    const { first, latest } = this
    const [lowest, highest] = type === 'seal' ? [first.links.tip + 1, latest.finality.lastOpen] : [first.number, latest.number]
    if (height < lowest) return 'late'
    return height > highest ? 'early' : undefined
  }

  /** Returns the open span to which a block belongs. */
  private covering(height: number): Span | undefined {
    return [this.first, this.second].find((span) => span !== undefined && height >= span.number && height <= span.links.last)
  }

  private route(from: number, message: HeightMessage): Span | DropReason {
    if (!this.context.committee.has(from)) return 'not-consenter'
    if (message.height > this.latest.finality.lastOpen + MAX_HEIGHTS_AHEAD) return 'far-future'
    const span = this.timingOf(message) ?? this.covering(message.height)!
    return typeof span === 'string' || message.type === 'seal' || message.height === span.number ? span : 'unjustified'
  }

  /** Opens the next span before the seals arrive. The batch is needed to detect replays, and a config block changes the voters. */
  private overlap(): void {
    const { links, finality } = this.first
    const block = this.second === undefined && links.last === links.tip + 1 ? finality.block : undefined
    if (block?.batch.isConfig === false) this.second = this.open(links.last + 1, links.tip, fromValue(block.value).proposer)
  }

  private openAfter(tip: ChainEnd): Span {
    return this.open(firstOfSpan(tip, this.context.setup.isChained, this.records), tip.number, tip.proposer)
  }

  private open(height: number, tip: number, previousProposer: number | undefined): Span {
    const records = this.records.filter((record) => record.height === height)
    this.records = this.records.filter((record) => record.height > height)
    const span = new Span({ ...this.context, height, previousProposer, records }, tip)
    span.watch.oppose(this.censor)
    return span
  }
}
