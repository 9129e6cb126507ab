import { ByteReader, type Random, silentLogger } from '@heddle/api/utilities'
import { readPlainData } from '../../plain-data.ts'
import { Committee } from '../agreement/committee.ts'
import { Span } from '../agreement/span.ts'
import { emptyOutput, type Output, type ProtocolSetup } from '../agreement/types.ts'
import type { HeightMessage, Seal } from '../format/messages.ts'
import type { VoteRecord } from '../format/records.ts'
import type { NamedBatch } from '../format/values.ts'
import type { BftTimeouts } from '../options.ts'
import type { Value, Vote } from './ports.ts'

/** The place of a detached consenter in its channel, and where its output goes. */
export interface DetachedSeat {
  readonly height: number
  readonly self: number
  readonly consenters: readonly number[]
  readonly previousProposer: number | undefined
  readonly random: Random
  /** Returns the value of the block that this consenter builds in a round. It must name this consenter as the proposer. */
  newBlock(round: number): Value
  /** @param to the only receiver, or undefined for all others */
  send(message: HeightMessage, to: number | undefined): void
  /** Called if the protocol acts while the host is not calling it. */
  readonly halt: (violation: Error) => void
  /** Called when a state of the protocol has become durable. */
  saved?: ((state: unknown) => void) | undefined
}

/** An answer without ids would say that its sender lacks the batch. */
const BATCH: NamedBatch = { envelopes: [], ids: [''], isConfig: false }

/**
 * One instance of a `QuorumProtocol` on the real host, without a node around it. Envelopes are always waiting, every batch is valid, and
 * nothing is signed. The vote log is an array, and time passes only in `tick` and `skip`.
 *
 * A method throws what would halt the channel on a node: an error of the protocol, or OrderError ORDER_PROTOCOL_VIOLATION.
 */
export class DetachedConsenter {
  /** The round timeout, in ticks. */
  readonly timeoutTicks: number
  private readonly setup: ProtocolSetup
  private readonly tickMs: number
  private readonly seat: DetachedSeat
  private readonly durable: VoteRecord[] = []
  private output!: Output
  private span!: Span
  private tip: number
  /** The seals for heights that are not open yet, with their senders. */
  private early: [number, Seal][] = []
  private isPaused = false

  /** @internal */
  constructor(protocol: Omit<ProtocolSetup, 'environment' | 'halt'>, timeouts: BftTimeouts, seat: DetachedSeat) {
    this.tickMs = timeouts.heartbeat
    this.timeoutTicks = Math.ceil(timeouts.roundTimeout / timeouts.heartbeat)
    this.seat = seat
    this.tip = seat.height - 1
    this.setup = {
      ...protocol,
      environment: { logger: silentLogger, random: seat.random },
      halt: seat.halt,
    }
  }

  get round(): number {
    return this.span.round
  }

  get consenters(): readonly number[] {
    return this.span.host.consenters
  }

  get quorum(): number {
    return this.span.host.quorum
  }

  /** The leader of the current round. */
  get leader(): number {
    return this.span.leader
  }

  /** The values whose links or batches this consenter needs. */
  get missing(): readonly Value[] {
    return this.span.missing
  }

  /** The newest value that the protocol has decided. */
  get final(): Value | undefined {
    return this.span.finality.final?.value
  }

  /** The step of the certificate for that decision. */
  get decidingStep(): string | undefined {
    return this.span.host.decidedBy?.step
  }

  /** The number of the last block that a quorum has sealed. Only a chained protocol gets that far. */
  get lastStored(): number {
    return this.tip
  }

  /** The number of the last block that is final, and that this consenter has with all before it. */
  get lastBlock(): number {
    return this.span.finality.block === undefined ? this.tip : this.tip + 1
  }

  /** The last height of the span. */
  get lastHeight(): number {
    return this.span.links.last
  }

  /** The most repetitions before the host has repeated each of its votes. */
  get passLength(): number {
    return this.span.repeater.passLength
  }

  /** Returns the counted votes, in groups that have the same round, step and value. */
  tallies(): readonly (readonly Vote[])[] {
    return this.span.store.tallies()
  }

  /** Adds sealed blocks up to a number, as if they were fetched from another node. */
  catchUp(number: number): void {
    if (number <= this.tip) return
    this.tip = number
    this.span.advance(number)
    this.flush()
  }

  /** Returns the result of the protocol's `status`. */
  status(): unknown {
    return this.span.status()
  }

  /** Starts the protocol. A second call is a restart after a crash, in which all is lost that is not durable. */
  start(): void {
    const { height, self, consenters, previousProposer } = this.seat
    this.isPaused = false
    this.output = emptyOutput()
    this.early = []
    this.span = new Span(
      {
        height,
        self,
        committee: new Committee(consenters, this.setup.consentersPerFault),
        timeoutTicks: this.timeoutTicks,
        tickMs: this.tickMs,
        previousProposer,
        records: [...this.durable],
        output: this.output,
        setup: this.setup,
      },
      this.tip,
    )
    this.flush()
  }

  receive(from: number, message: HeightMessage): void {
    if (message.type === 'seal') this.early.push([from, message])
    else this.span.step(from, message)
    this.flush()
  }

  /** @param isLeaderSilent whether another consenter leads, and has not even sent a heartbeat for more than a round timeout */
  tick(isLeaderSilent: boolean): void {
    this.span.tick({ hasWork: true, isTransferring: false }, isLeaderSilent)
    this.flush()
  }

  /** Returns, for each timer of the protocol, the number of ticks that can pass before the one in which it expires. */
  idleTicks(): number[] {
    return this.span.idleTicks()
  }

  /** Lets ticks in which no timer expires pass at once. */
  skip(ticks: number): void {
    this.span.skip(ticks)
  }

  /** While it is paused, the consenter handles messages and timers, but its syncs, validations and new blocks do not complete. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.flush()
  }

  /** Meets the obligations of the output, as `Replica` does on a node. */
  private flush(): void {
    const { span, seat } = this
    const { records, votes, messages, validations } = this.output
    this.takeSeals()
    while (!this.isPaused) {
      for (const record of records.splice(0)) {
        this.durable.push(record)
        if (record.type === 'state') seat.saved?.(readPlainData(new ByteReader(record.state)))
      }
      const vote = votes.shift()
      if (vote !== undefined) {
        seat.send(vote.message, vote.to)
        if (vote.message.type === 'seal') this.early.push([seat.self, vote.message])
        else span.step(seat.self, vote.message)
      } else if (validations.length > 0) span.validated(validations.shift()!, BATCH)
      else if (this.setup.isChained && span.finality.block && span.finality.next!.quorum) span.advance(++this.tip)
      else if (span.opening !== undefined) span.propose({ value: seat.newBlock(span.round), batch: BATCH })
      else break
      this.takeSeals()
    }
    for (const { message, to } of messages.splice(0)) seat.send(message, to)
  }

  private takeSeals(): void {
    const { span } = this
    for (let at = 0; at < this.early.length; at++) {
      const [from, seal] = this.early[at]!
      if (seal.height > span.finality.lastOpen) continue
      this.early.splice(at, 1)
      if (seal.height > this.tip) span.step(from, seal)
      at = -1
    }
  }
}
