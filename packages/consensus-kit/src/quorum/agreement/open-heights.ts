import { MAX_HEIGHTS_AHEAD } from '../limits.ts'
import { Committee } from './committee.ts'
import { Height, type HeightDeps, type Output, type SealedBlock } from './height.ts'
import type { AtHeight, Candidate, DropReason, Envelopes, Seal, ValueWithBatch } from './types.ts'

/** The last block of the chain. */
export interface ChainEnd {
  readonly number: number
  /** The consenter that proposed it, or undefined if the block names none. */
  readonly proposer: number | undefined
}

interface OpenHeightsOptions<Message, VoteRecord>
  extends Pick<HeightDeps<Message, VoteRecord>, 'self' | 'timeoutTicks' | 'tickMs' | 'open'> {
  /** The consenter ids, in the order of the consenter mapping. */
  readonly consenters: readonly number[]
  readonly tip: ChainEnd
  /** The records in the vote log for heights after the tip, in order. */
  readonly records: readonly VoteRecord[]
}

/**
 * One consenter under one channel configuration, as a state machine without I/O or time. After each call the replica handles `takeOutput`
 * and, if `sealed` is set, stores that block and calls `advance`. After a config block it creates a new state machine instead.
 *
 * At most two heights are open: the one after the tip and, while that one is being sealed, the next.
 */
export class OpenHeights<Message extends AtHeight, VoteRecord extends AtHeight> {
  readonly committee: Committee
  private readonly deps: Omit<HeightDeps<Message, VoteRecord>, 'height' | 'parent' | 'records'>
  private records: readonly VoteRecord[]
  private first: Height<Message, VoteRecord>
  private second: Height<Message, VoteRecord> | undefined
  /** Ticks since the last message from each other consenter. */
  private readonly silence = new Map<number, number>()
  private censor: number | undefined

  constructor({ consenters, tip, records, ...rest }: OpenHeightsOptions<Message, VoteRecord>) {
    this.committee = new Committee(consenters)
    const output = { records: [], votes: [], messages: [], validations: [], equivocations: [] }
    this.deps = { ...rest, committee: this.committee, output }
    this.records = records
    for (const id of consenters) if (id !== rest.self) this.silence.set(id, 0)
    this.first = this.open(tip, undefined)
  }

  /** The highest open height. */
  get height(): number {
    return this.latest.number
  }

  get round(): number {
    return this.latest.agreement.round
  }

  get leader(): number {
    return this.latest.leader
  }

  /** Whether `propose` would propose a batch for `height`. */
  get canPropose(): boolean {
    return this.latest.decision === undefined && this.latest.agreement.canPropose
  }

  /** Whether a value is being decided or sealed. */
  get isActive(): boolean {
    return this.first.decision !== undefined || this.first.agreement.isActive
  }

  /** The decided block between the tip and `height`, if there is one. */
  get unsealed(): ValueWithBatch | undefined {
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

  get status(): Readonly<Record<string, unknown>> | undefined {
    return this.latest.agreement.status?.()
  }

  isReachable(consenter: number): boolean {
    return (this.silence.get(consenter) ?? 0) <= this.deps.timeoutTicks
  }

  /** Returns why `step` would ignore a message, so that the replica need not verify its signatures. */
  screen(from: number, message: Message | Seal): DropReason | undefined {
    const height = this.route(from, message)
    return typeof height === 'string' ? height : height.screen(from, message)
  }

  /**
   * Handles a message, and returns why it was ignored, if it was. The replica must have authenticated the sender,
   * verified every signature in the message, and checked that a batch in it matches its value.
   */
  step(from: number, message: Message | Seal): DropReason | undefined {
    const height = this.route(from, message)
    if (typeof height === 'string') return height
    const dropped = height.step(from, message)
    this.overlap()
    return dropped
  }

  /** Proposes a valid batch for `height`, if `canPropose` is true. */
  propose(digest: string, isConfig: boolean, batch: Envelopes): void {
    if (this.canPropose) this.latest.agreement.propose({ value: { digest, proposer: this.deps.self, isConfig }, batch })
  }

  /** Reports the result for a candidate from the output's `validations`. */
  validated(candidate: Candidate, isValid: boolean): void {
    this.at(candidate.height)?.agreement.validated(candidate, isValid)
    this.overlap()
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
    this.overlap()
  }

  /** Names a consenter that keeps leaving out a valid envelope, or none. This consenter opposes it at every height. */
  suspect(censor: number | undefined): void {
    this.censor = censor === this.deps.self ? undefined : censor
    if (this.censor !== undefined) this.latest.agreement.oppose(this.censor)
  }

  resign(): void {
    this.latest.agreement.resign?.()
  }

  /** Continues after a new tip, which was sealed here or fetched from another node. */
  advance(tip: ChainEnd): void {
    if (tip.number < this.first.number) return
    this.first = this.at(tip.number + 1) ?? this.open(tip, this.at(tip.number))
    this.second = undefined
    this.overlap()
  }

  takeOutput(): Output<Message, VoteRecord> {
    const { records, votes, messages, validations, equivocations } = this.deps.output
    return {
      records: records.splice(0),
      votes: votes.splice(0),
      messages: messages.splice(0),
      validations: validations.splice(0),
      equivocations: equivocations.splice(0),
    }
  }

  private get latest(): Height<Message, VoteRecord> {
    return this.second ?? this.first
  }

  private at(height: number): Height<Message, VoteRecord> | undefined {
    if (height === this.first.number) return this.first
    return height === this.second?.number ? this.second : undefined
  }

  private route(from: number, { height }: AtHeight): Height<Message, VoteRecord> | DropReason {
    if (!this.committee.has(from)) return 'not-consenter'
    if (height < this.first.number) return 'late'
    return this.at(height) ?? (height > this.height + MAX_HEIGHTS_AHEAD ? 'far-future' : 'early')
  }

  /** Opens the next height before the seals arrive. The batch is needed to detect replays, and a config block changes the voters. */
  private overlap(): void {
    const { number, decision } = this.first
    if (this.second !== undefined || decision?.batch === undefined || decision.value.isConfig) return
    this.second = this.open({ number, proposer: decision.value.proposer }, this.first)
  }

  private open({ number, proposer }: ChainEnd, previous: Height<Message, VoteRecord> | undefined): Height<Message, VoteRecord> {
    const records = this.records.filter((record) => record.height === number + 1)
    this.records = this.records.filter((record) => record.height > number + 1)
    const round = previous?.decision?.round
    const leader = round === undefined ? undefined : previous!.agreement.leaderOf(round)
    const height = new Height({ ...this.deps, height: number + 1, parent: { proposer, leader }, records })
    if (this.censor !== undefined) height.agreement.oppose(this.censor)
    return height
  }
}
