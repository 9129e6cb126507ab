import type { Committee } from './committee.ts'

/** The serialized envelopes of a block. */
export type Envelopes = readonly Uint8Array[]

/** What consenters vote on. Together with the parent block, it determines every byte that a block signature covers. */
export interface BlockValue {
  /** The data hash of the block, in hex. */
  readonly digest: string
  /** The consenter that first proposed the batch. */
  readonly proposer: number
  readonly isConfig: boolean
}

/** A value and the batch that it names. */
export interface ValueWithBatch {
  readonly value: BlockValue
  readonly batch: Envelopes
}

/** A message or a record of the vote log. The types `seal`, `heartbeat` and `forward` are the host's. */
export interface AtHeight {
  readonly type: string
  /** The number of the block that is being decided. */
  readonly height: number
}

/** A block signature. It states that the value is decided, and therefore has no round. */
export interface Seal {
  readonly type: 'seal'
  readonly height: number
  readonly value: BlockValue
  /** The nonce of the IdentifierHeader that the signature covers. */
  readonly nonce: Uint8Array
  readonly signature: Uint8Array
}

/** A message for one consenter or, without `to`, for all others. */
export interface Outgoing<Message> {
  readonly message: Message
  readonly to?: number | undefined
}

/** A proposed batch that the host is asked to validate. */
export interface Candidate extends ValueWithBatch {
  readonly height: number
  readonly round: number
}

/** A message that helps to prove that a consenter is faulty. */
export interface Evidence<Message> {
  readonly from: number
  readonly message: Message
}

/** Proof that a consenter is faulty, such as two of its votes that contradict each other. */
export interface Equivocation<Message> {
  readonly consenter: number
  readonly evidence: readonly Evidence<Message>[]
}

/** What an agreement asks the host to do. The host takes it after each call. */
export interface AgreementOutput<Message, VoteRecord> {
  /** The host appends these to the vote log, in order. */
  readonly records: VoteRecord[]
  /**
   * New votes, with empty signatures. The host signs each, waits until `records` and all earlier records are durable, sends it, and passes
   * it to `step` as a message from this consenter.
   */
  readonly votes: Outgoing<Message>[]
  /** The host sends these at once and as they are. They promise nothing, or were sent before. */
  readonly messages: Outgoing<Message>[]
  /** The host validates the batch of each against the chain before its height, and reports the result to `validated`. */
  readonly validations: Candidate[]
}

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
  /** A proposal does not come from the round's leader, or a message for the leader went to another consenter. */
  | 'wrong-leader'
  /** A certificate or the justification of a proposal does not prove what it must. */
  | 'unjustified'
  | 'equivocation'

/** The decision of one height. */
export interface HeightDecision {
  readonly value: BlockValue
  /** The round in which this consenter saw the value decided, or undefined if it followed the seals of others. */
  readonly round: number | undefined
  /** Undefined until this consenter has the batch. */
  readonly batch: Envelopes | undefined
}

/** What the host gives the agreement on one block. The consenters do not change within a height. */
export interface AgreementHost<Message, VoteRecord> {
  readonly height: number
  readonly self: number
  readonly committee: Committee
  /** The channel's round timeout, in ticks. */
  readonly timeoutTicks: number
  /** The length of a tick, in milliseconds. */
  readonly tickMs: number
  /** The proposer that the parent block names, and the leader of the round that decided it if this consenter saw that round. */
  readonly parent: { readonly proposer: number | undefined; readonly leader: number | undefined }
  /** What this consenter stored for this height before a restart, in order. */
  readonly records: readonly VoteRecord[]
  readonly output: AgreementOutput<Message, VoteRecord>
  readonly decision: HeightDecision | undefined
  /** Signs the block of this value, which cannot be withdrawn. Calls after the first do nothing. */
  decide(value: BlockValue, round: number): void
  /** Logs proof that a consenter is faulty, once per height, and then calls `accused`. */
  accuse(consenter: number, evidence: readonly Evidence<Message>[]): void
}

/**
 * The agreement on one block, as a state machine without I/O or time. It keeps voting after its decision, until the block is in the chain,
 * because other consenters may need its votes to decide and it needs their seals.
 */
export interface Agreement<Message> {
  readonly round: number
  /** Whether this consenter waits for a new batch to propose. */
  readonly canPropose: boolean
  /** Whether a value is being decided. */
  readonly isActive: boolean
  leaderOf(round: number): number
  /** Returns why `step` would ignore a message, so that the host need not verify its signatures. */
  screen(from: number, message: Message): DropReason | undefined
  /** Handles a message of which the host has checked every signature and the batch. Returns why it was ignored, if it was. */
  step(from: number, message: Message): DropReason | undefined
  /** Proposes a valid batch. The host calls it only while `canPropose` is true. */
  propose(proposed: ValueWithBatch): void
  validated(candidate: Candidate, isValid: boolean): void
  /** Returns the batch of a value, if this consenter has it. */
  batchOf(value: BlockValue): Envelopes | undefined
  /**
   * @param hasWork whether envelopes are waiting to be ordered
   * @param silentTicks the number of ticks since the last message from the leader
   */
  tick(hasWork: boolean, silentTicks: number): void
  /** Names a consenter that keeps leaving out a valid envelope. Its new proposals must be refused. */
  oppose(censor: number): void
  /** Names a consenter that is proven faulty, by this agreement or by its two different seals. */
  accused(consenter: number): void
  /** Called before the node stops, so that a leader can spare the others a timeout. */
  resign?(): void
  /** Returns JSON data for operators, which the host adds to its status as `protocol`. */
  status?(): Readonly<Record<string, unknown>> | undefined
}

/** The signature of a vote that the host has not signed yet. */
export const UNSIGNED: Uint8Array = new Uint8Array(0)

/** Returns whether two values name the same block. */
export function sameValue(a: BlockValue, b: BlockValue): boolean {
  return a.digest === b.digest && a.proposer === b.proposer && a.isConfig === b.isConfig
}
