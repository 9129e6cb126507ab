import { ByteReader, type Random, silentLogger } from '@heddle/api/utilities'
import { readPlainData } from '../../plain-data.ts'
import { Committee } from '../agreement/committee.ts'
import { Height } from '../agreement/height.ts'
import { emptyOutput, type Output, type ProtocolSetup } from '../agreement/types.ts'
import type { HeightMessage } from '../format/messages.ts'
import type { VoteRecord } from '../format/records.ts'
import type { NamedBatch } from '../format/values.ts'
import type { BftTimeouts } from '../options.ts'
import type { Value } from './ports.ts'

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

const NO_ENVELOPES: NamedBatch = { envelopes: [], ids: [], isConfig: false }

/**
 * One height of a `QuorumProtocol` on the real host, without a node around it. Envelopes are always waiting, every batch is valid, and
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
  private height!: Height
  private isPaused = false

  /** @internal */
  constructor(protocol: Pick<ProtocolSetup, 'steps' | 'join'>, timeouts: BftTimeouts, seat: DetachedSeat) {
    this.tickMs = timeouts.heartbeat
    this.timeoutTicks = Math.ceil(timeouts.roundTimeout / timeouts.heartbeat)
    this.seat = seat
    this.setup = {
      steps: protocol.steps,
      join: (host) => protocol.join(host),
      environment: { logger: silentLogger, random: seat.random },
      halt: seat.halt,
    }
  }

  get round(): number {
    return this.height.round
  }

  /** The leader of the current round. */
  get leader(): number {
    return this.height.leader
  }

  /** The value whose batch this consenter needs, to store the block or to propose it again. */
  get missing(): Value | undefined {
    return this.height.missing
  }

  /** Whether this consenter has decided a value and has its batch. */
  get hasBlock(): boolean {
    return this.height.block !== undefined
  }

  /** Returns the result of the protocol's `status`. */
  status(): unknown {
    return this.height.status()
  }

  /** Starts the protocol. A second call is a restart after a crash, in which all is lost that is not durable. */
  start(): void {
    const { height, self, consenters, previousProposer } = this.seat
    this.isPaused = false
    this.output = emptyOutput()
    this.height = new Height({
      height,
      self,
      committee: new Committee(consenters),
      timeoutTicks: this.timeoutTicks,
      tickMs: this.tickMs,
      previousProposer,
      records: [...this.durable],
      output: this.output,
      setup: this.setup,
    })
    this.flush()
  }

  receive(from: number, message: HeightMessage): void {
    this.height.step(from, message)
    this.flush()
  }

  /** @param isLeaderSilent whether another consenter leads, and has not even sent a heartbeat for more than a round timeout */
  tick(isLeaderSilent: boolean): void {
    this.height.tick({ hasWork: true, isTransferring: false }, isLeaderSilent)
    this.flush()
  }

  /** Returns, for each timer of the protocol, the number of ticks that can pass before the one in which it expires. */
  idleTicks(): number[] {
    return this.height.idleTicks()
  }

  /** Lets ticks in which no timer expires pass at once. */
  skip(ticks: number): void {
    this.height.skip(ticks)
  }

  /** While it is paused, the consenter handles messages and timers, but its syncs, validations and new blocks do not complete. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.flush()
  }

  /** Meets the obligations of the output, as `Replica` does on a node. */
  private flush(): void {
    const { height, seat } = this
    const { records, votes, messages, validations } = this.output
    while (!this.isPaused) {
      for (const record of records.splice(0)) {
        this.durable.push(record)
        if (record.type === 'state') seat.saved?.(readPlainData(new ByteReader(record.state)))
      }
      const vote = votes.shift()
      if (vote !== undefined) {
        seat.send(vote.message, vote.to)
        height.step(seat.self, vote.message)
      } else if (validations.length > 0) height.validated(validations.shift()!, NO_ENVELOPES)
      else if (height.canPropose) height.propose(seat.newBlock(height.round), NO_ENVELOPES)
      else break
    }
    for (const { message, to } of messages.splice(0)) seat.send(message, to)
  }
}
