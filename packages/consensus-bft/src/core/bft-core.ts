import { Committee } from './committee.ts'
import { Instance, type InstanceContext } from './instance.ts'
import { MAX_HEIGHTS_AHEAD } from './limits.ts'
import type { Batch, DropReason, Message, Output, Proposal, SealedBlock, Value, VoteRecord } from './types.ts'

/** The last block of the chain. */
export interface ChainEnd {
  readonly number: number
  /** The consenter that proposed it, or undefined if the block names none. */
  readonly proposer: number | undefined
}

export interface CoreOptions {
  readonly self: number
  /** The consenter ids, in the order of the consenter mapping. */
  readonly consenters: readonly number[]
  /** The initial round timeout, in ticks. */
  readonly timeoutTicks: number
  readonly tip: ChainEnd
  /** The records in the vote log for heights after the tip, in order. */
  readonly records: readonly VoteRecord[]
}

/**
 * One consenter under one channel configuration, as a state machine without I/O or time. After each call the driver
 * handles `takeOutput` and, if `sealed` is set, stores that block and calls `advance`. After a config block it creates
 * a new core instead.
 *
 * At most two heights are open: the one after the tip and, while that one is being sealed, the next.
 */
export class BftCore {
  readonly committee: Committee
  private readonly context: InstanceContext
  private readonly output: Output = { records: [], votes: [], messages: [], validations: [], equivocations: [] }
  private records: readonly VoteRecord[]
  private first: Instance
  private second: Instance | undefined
  /** Ticks since the last message from each other consenter. */
  private readonly silence = new Map<number, number>()
  private censor: number | undefined

  constructor({ self, consenters, timeoutTicks, tip, records }: CoreOptions) {
    this.committee = new Committee(consenters)
    this.context = { self, committee: this.committee, timeoutTicks, output: this.output }
    this.records = records
    for (const id of consenters) if (id !== self) this.silence.set(id, 0)
    this.first = this.open(tip, undefined)
  }

  /** The highest open height. */
  get height(): number {
    return this.latest.height
  }

  get round(): number {
    return this.latest.round
  }

  get leader(): number {
    return this.latest.leader
  }

  /** Whether `propose` would propose a batch for `height`. */
  get canPropose(): boolean {
    return this.latest.canPropose
  }

  /** Whether a value is being decided or sealed. */
  get isActive(): boolean {
    return this.first.isActive
  }

  /** The decided block between the tip and `height`, if there is one. */
  get unsealed(): { readonly value: Value; readonly batch: Batch } | undefined {
    const { decision } = this.first
    return this.second && decision?.batch && { value: decision.value, batch: decision.batch }
  }

  /** The block after the tip, once it is complete. */
  get sealed(): SealedBlock | undefined {
    return this.first.sealed
  }

  /** The number of consenters, including this one, that were heard within the round timeout. */
  get reachable(): number {
    return this.committee.ids.filter((id) => this.isReachable(id)).length
  }

  isReachable(consenter: number): boolean {
    return (this.silence.get(consenter) ?? 0) <= this.context.timeoutTicks
  }

  /** Returns why `step` would ignore a message, so that the driver need not verify its signatures. */
  screen(from: number, message: Message): DropReason | undefined {
    const instance = this.route(from, message)
    return typeof instance === 'string' ? instance : instance.screen(from, message)
  }

  /**
   * Handles a message, and returns why it was ignored, if it was. The driver must have authenticated the sender,
   * verified every signature in the message, and checked that a batch in it matches its value.
   */
  step(from: number, message: Message): DropReason | undefined {
    const instance = this.route(from, message)
    if (typeof instance === 'string') return instance
    const dropped = instance.step(from, message)
    this.overlap()
    return dropped
  }

  /** Proposes a valid batch for `height`, if `canPropose` is true. */
  propose(digest: string, isConfig: boolean, batch: Batch): void {
    this.latest.propose(digest, isConfig, batch)
  }

  /** Reports the result for a proposal from `Output.validations`. */
  validated(proposal: Proposal, isValid: boolean): void {
    this.at(proposal.height)?.validated(proposal, isValid)
  }

  /** Records a heartbeat. It shows that a consenter runs, and never counts as progress. */
  heard(from: number): void {
    if (this.silence.has(from)) this.silence.set(from, 0)
  }

  /**
   * Advances time by one tick.
   *
   * @param hasWork whether envelopes are waiting to be ordered
   */
  tick(hasWork: boolean): void {
    for (const [id, ticks] of this.silence) this.silence.set(id, ticks + 1)
    this.first.tick(hasWork, this.silence.get(this.first.leader) ?? 0)
  }

  /** Names a consenter that keeps leaving out a valid envelope, or none. This consenter opposes it at every height that it leads. */
  suspect(censor: number | undefined): void {
    this.censor = censor === this.context.self ? undefined : censor
    if (this.latest.leaderOf(0) === this.censor) this.latest.skipTo(1)
  }

  /** Gives up the lead, so that the others need not wait for a timeout. */
  resign(): void {
    if (this.leader === this.context.self) this.latest.skipTo(this.round + 1)
  }

  /** Continues after a new tip, which was sealed here or fetched from another node. */
  advance(tip: ChainEnd): void {
    if (tip.number < this.first.height) return
    this.first = this.at(tip.number + 1) ?? this.open(tip, this.at(tip.number))
    this.second = undefined
    this.overlap()
  }

  takeOutput(): Output {
    const { records, votes, messages, validations, equivocations } = this.output
    return {
      records: records.splice(0),
      votes: votes.splice(0),
      messages: messages.splice(0),
      validations: validations.splice(0),
      equivocations: equivocations.splice(0),
    }
  }

  private get latest(): Instance {
    return this.second ?? this.first
  }

  private at(height: number): Instance | undefined {
    if (height === this.first.height) return this.first
    return height === this.second?.height ? this.second : undefined
  }

  private route(from: number, { height }: Message): Instance | DropReason {
    if (!this.committee.has(from)) return 'not-consenter'
    if (height < this.first.height) return 'late'
    return this.at(height) ?? (height > this.height + MAX_HEIGHTS_AHEAD ? 'far-future' : 'early')
  }

  /** Opens the next height before the seals arrive. The batch is needed to detect replays, and a config block changes the voters. */
  private overlap(): void {
    const { height, decision } = this.first
    if (this.second !== undefined || decision?.batch === undefined || decision.value.isConfig) return
    this.second = this.open({ number: height, proposer: decision.value.proposer }, this.first)
  }

  private open(parent: ChainEnd, previous: Instance | undefined): Instance {
    const height = parent.number + 1
    const leader = this.committee.after(parent.proposer, 0)
    const records = this.records.filter((record) => record.height === height)
    this.records = this.records.filter((record) => record.height > height)
    const instance = new Instance(this.context, height, leader, records)
    // If a later leader had to finish the parent, the parent's proposer has been replaced already.
    const round = previous?.decision?.round
    if (round !== undefined) instance.skipTo(this.committee.distance(leader, previous!.leaderOf(round)))
    if (leader === this.censor) instance.skipTo(1)
    return instance
  }
}
