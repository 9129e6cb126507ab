import type { Environment } from '@heddle/api/utilities'
import type { HeightMessage, Seal, VoteMessage } from '../format/messages.ts'
import type { VoteRecord } from '../format/records.ts'
import type { NamedBatch } from '../format/values.ts'
import type { ChainHost, QuorumHost, QuorumProtocol, Value } from '../protocol/ports.ts'
import type { Committee } from './committee.ts'

/** A protocol as its plugin gives it, and what it needs of a node. */
export interface ProtocolSetup {
  readonly steps: readonly string[]
  readonly isChained: boolean
  readonly consentersPerFault: number
  readonly join: (host: ChainHost & QuorumHost) => QuorumProtocol
  readonly environment: Pick<Environment, 'logger' | 'random'>
  /** Halts the channel on this node. */
  readonly halt: (violation: Error) => void
}

/** A message for one consenter or, without `to`, for all others. */
export interface Outgoing<Message = HeightMessage> {
  readonly message: Message
  readonly to?: number | undefined
}

/** The envelopes that another consenter says a block has. */
export interface Candidate {
  /** The number of the block. */
  readonly height: number
  /** The round in which it was proposed. It is undefined if this consenter has requested the batch. */
  readonly round: number | undefined
  readonly value: Value
  readonly ids: readonly string[]
  readonly from: number
}

/** A candidate with what its validation needs. */
export interface Validation extends Candidate {
  /** The value of the link that has the block. */
  readonly link: Value
  /** The batches of the link's ancestors that are not in the chain yet. */
  readonly after: readonly NamedBatch[]
}

/** The place of the block that a leader may now propose. */
export interface Opening {
  readonly height: number
  /** The batches between the chain and that block. */
  readonly after: readonly NamedBatch[]
  /** Whether those need another round now, so that a leader without envelopes proposes an empty link. */
  readonly needsLink: boolean
  readonly parent: Value | undefined
  /** Whether a round has failed since the parent. */
  readonly followsFailure: boolean
}

/** Proof that a consenter is faulty: two of its messages that contradict each other. */
export interface Equivocation {
  readonly consenter: number
  readonly evidence: readonly (VoteMessage | Seal)[]
}

/** What the open heights ask of their replica, which takes it after each call. */
export interface Output {
  /** The replica appends these to the vote log, in order. */
  readonly records: VoteRecord[]
  /**
   * New votes, with empty signatures. The replica signs each, waits until `records` and all earlier records are durable, sends it, and
   * passes it to `step` as a message from this consenter.
   */
  readonly votes: Outgoing<VoteMessage | Seal>[]
  /** The replica sends these at once and as they are. They promise nothing, or were sent before. */
  readonly messages: Outgoing[]
  /** The batches that those votes and messages name. Their receivers may fetch the envelopes. */
  readonly shared: { readonly height: number; readonly batch: NamedBatch }[]
  /** The replica fetches the envelopes of each, validates them against the blocks before its height, and reports to `validated`. */
  readonly validations: Validation[]
  readonly equivocations: Equivocation[]
}

export const emptyOutput = (): Output => ({
  records: [],
  votes: [],
  messages: [],
  shared: [],
  validations: [],
  equivocations: [],
})

/** Why a message was ignored. It is the label `reason` of `heddle_bft_dropped_messages_total`. */
export type DropReason =
  /** The sender is not a consenter. */
  | 'not-consenter'
  /** The message is for a height or round that is over, or it is no longer needed. */
  | 'late'
  /** The message is for a height that is not open yet. It may be offered again later. */
  | 'early'
  | 'far-future'
  | 'duplicate'
  /** A proposal does not come from the round's leader. */
  | 'wrong-leader'
  /** A vote is not well formed, or a proposal is in another consenter's name. */
  | 'unjustified'
  | 'equivocation'

/** What a consenter knows at a tick. */
export interface TickState {
  /** Whether envelopes wait that a quorum has, so that any leader can propose them. */
  readonly hasWork: boolean
  /** Whether the envelopes of a proposal are on their way to or from this consenter. */
  readonly isTransferring: boolean
}

/** What all components of one span share. The consenters do not change within a span. */
export interface SpanContext {
  /** The first height. It names the span in votes and records. */
  readonly height: number
  readonly self: number
  readonly committee: Committee
  readonly setup: ProtocolSetup
  /** The channel's round timeout, in ticks. */
  readonly timeoutTicks: number
  /** The length of a tick, in milliseconds. */
  readonly tickMs: number
  /** The proposer that the parent block names. */
  readonly previousProposer: number | undefined
  /** What this consenter stored for this span before a restart, in order. */
  readonly records: readonly VoteRecord[]
  readonly output: Output
}
