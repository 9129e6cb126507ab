import { ByteReader, type Random, silentLogger } from '@heddle/api/utilities'
import { readPlainData } from '../../plain-data.ts'
import { Committee } from '../agreement/committee.ts'
import { Height, type Output } from '../agreement/height.ts'
import type { Envelopes, Seal } from '../agreement/types.ts'
import type { BftTimeouts } from '../options.ts'
import type { Value } from './ports.ts'
import { ProtocolAgreement, type ProtocolAgreementDeps } from './protocol-agreement.ts'
import type { QuorumMessage } from './quorum-wire.ts'
import { fromValue, type VotingMessage, type VotingRecord } from './vote-format.ts'

/** A message between detached consenters. Its signatures are not checked, and its batch may be empty. */
export type DetachedMessage = QuorumMessage & { readonly batch?: Envelopes | undefined }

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
  send(message: DetachedMessage, to: number | undefined): void
  /** Called if the protocol acts while the host is not calling it. */
  readonly halt: (violation: Error) => void
  /** Called when a state of the protocol has become durable. */
  saved?: ((state: unknown) => void) | undefined
}

const NO_ENVELOPES: Envelopes = []

/**
 * One height of a `QuorumProtocol` on the real host, without a node around it. Envelopes are always waiting, every batch is valid, and
 * nothing is signed. The vote log is an array, and time passes only in `tick` and `skip`.
 *
 * A method throws what would halt the channel on a node: an error of the protocol, or OrderError ORDER_PROTOCOL_VIOLATION.
 */
export class DetachedConsenter {
  /** The round timeout, in ticks. */
  readonly timeoutTicks: number
  private readonly deps: ProtocolAgreementDeps
  private readonly tickMs: number
  private readonly seat: DetachedSeat
  private readonly durable: VotingRecord[] = []
  private output!: Output<VotingMessage, VotingRecord>
  private height!: Height<VotingMessage, VotingRecord>
  private agreement!: ProtocolAgreement
  private isPaused = false

  /** @internal */
  constructor(protocol: Pick<ProtocolAgreementDeps, 'steps' | 'join'>, timeouts: BftTimeouts, seat: DetachedSeat) {
    this.tickMs = timeouts.heartbeat
    this.timeoutTicks = Math.ceil(timeouts.roundTimeout / timeouts.heartbeat)
    this.seat = seat
    this.deps = {
      steps: protocol.steps,
      join: (host) => protocol.join(host),
      environment: { logger: silentLogger, random: seat.random },
      halt: seat.halt,
    }
  }

  get round(): number {
    return this.agreement.round
  }

  /** The leader of the current round. */
  get leader(): number {
    return this.height.leader
  }

  /** The value whose batch this consenter needs, to store the block or to propose it again. */
  get missing(): Value | undefined {
    return this.agreement.missing
  }

  /** Whether this consenter has decided a value and has its batch. */
  get hasBlock(): boolean {
    return this.height.decision?.batch !== undefined
  }

  /** Returns the result of the protocol's `status`. */
  status(): unknown {
    return this.agreement.status()
  }

  /** Starts the protocol. A second call is a restart after a crash, in which all is lost that is not durable. */
  start(): void {
    const { height, self, consenters, previousProposer } = this.seat
    this.isPaused = false
    this.output = { records: [], votes: [], messages: [], validations: [], equivocations: [] }
    this.height = new Height({
      height,
      self,
      committee: new Committee(consenters),
      timeoutTicks: this.timeoutTicks,
      tickMs: this.tickMs,
      parent: { proposer: previousProposer, leader: undefined },
      records: [...this.durable],
      output: this.output,
      open: (host) => (this.agreement = new ProtocolAgreement(host, this.deps)),
    })
    this.flush()
  }

  receive(from: number, message: DetachedMessage): void {
    this.height.step(from, message as VotingMessage | Seal)
    this.flush()
  }

  /** @param isLeaderSilent whether another consenter leads, and has not even sent a heartbeat for more than a round timeout */
  tick(isLeaderSilent: boolean): void {
    this.height.tick(true, isLeaderSilent ? this.timeoutTicks + 1 : 0)
    this.flush()
  }

  /** Returns, for each timer of the protocol, the number of ticks that can pass before the one in which it expires. */
  idleTicks(): number[] {
    return this.agreement.idleTicks()
  }

  /** Lets ticks in which no timer expires pass at once. */
  skip(ticks: number): void {
    this.agreement.skip(ticks)
  }

  /** While it is paused, the consenter handles messages and timers, but its syncs, validations and new blocks do not complete. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.flush()
  }

  /** Meets the obligations of the output, as `Replica` does on a node. */
  private flush(): void {
    const { agreement, height, seat } = this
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
      } else if (validations.length > 0) agreement.validated(validations.shift()!, true)
      else if (agreement.canPropose && height.decision === undefined)
        agreement.propose({ value: fromValue(seat.newBlock(agreement.round)), batch: NO_ENVELOPES })
      else break
    }
    for (const { message, to } of messages.splice(0)) seat.send(message, to)
  }
}
