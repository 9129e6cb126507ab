/** The serialized envelopes of a block. */
export type Batch = readonly Uint8Array[]

/** What consenters vote on. Together with the parent block, it determines every byte that a block signature covers. */
export interface Value {
  /** The data hash of the block, in hex. */
  readonly digest: string
  /** The consenter that first proposed the batch. It leads round 0 of the next height. */
  readonly proposer: number
  readonly isConfig: boolean
}

/** A value that a quorum prepared in a round. */
export interface Lock {
  readonly round: number
  readonly value: Value
}

export interface Signed {
  readonly signer: number
  readonly signature: Uint8Array
}

/** A lock with its proof: the signatures of a quorum of prepare votes. */
export interface Certificate extends Lock {
  readonly prepares: readonly Signed[]
}

/** A certificate and the batch of its value. */
export interface Prepared {
  readonly certificate: Certificate
  readonly batch: Batch
}

/** The signed part of a round change, as the new leader quotes it. */
export interface Report extends Signed {
  readonly lock: Lock | undefined
}

interface InRound {
  /** The number of the block that is being decided. */
  readonly height: number
  readonly round: number
}

/** The leader's value for a round. `signature` is that of the leader's prepare vote, for which the proposal stands. */
export interface Proposal extends InRound {
  readonly type: 'proposal'
  readonly value: Value
  readonly batch: Batch
  /** After round 0, the round changes of a quorum. */
  readonly reports: readonly Report[]
  /** The proof of the highest lock in `reports`, if there is one. */
  readonly certificate: Certificate | undefined
  readonly signature: Uint8Array
}

export interface Prepare extends InRound {
  readonly type: 'prepare'
  readonly value: Value
  readonly signature: Uint8Array
}

/** A commit vote is never shown to a third party, so the authenticated connection replaces a signature. */
export interface Commit extends InRound {
  readonly type: 'commit'
  readonly value: Value
}

/** A block signature. It states that the value is decided, and therefore has no round. */
export interface Seal {
  readonly type: 'seal'
  readonly height: number
  readonly value: Value
  /** The nonce of the IdentifierHeader that the signature covers. */
  readonly nonce: Uint8Array
  readonly signature: Uint8Array
}

/** A request to move to `round`. It promises nothing: the sender keeps voting until a quorum has complained. */
interface Complaint extends InRound {
  readonly type: 'complaint'
}

/** A promise to the leader of `round` to vote in no earlier round, with the sender's lock. */
export interface RoundChange extends InRound {
  readonly type: 'round-change'
  readonly prepared: Prepared | undefined
  readonly signature: Uint8Array
}

export type Message = Proposal | Prepare | Commit | Seal | Complaint | RoundChange

/** What a consenter must remember after a crash: a round that it entered, a proposal that it prepared, or a lock. */
export type VoteRecord =
  | (InRound & { readonly type: 'round' })
  | Proposal
  | { readonly type: 'lock'; readonly height: number; readonly certificate: Certificate }

/** A message for one consenter or, without `to`, for all others. */
export interface Outgoing {
  readonly message: Message
  readonly to?: number
}

/**
 * Proof that a consenter is faulty: two of its messages that contradict each other, or a leader's prepare vote followed
 * by f + 1 prepare votes for another value in its round.
 */
export interface Equivocation {
  readonly consenter: number
  readonly evidence: readonly { readonly from: number; readonly message: Prepare | Commit | Seal }[]
}

/** A decided block and a quorum of signatures for it. */
export interface SealedBlock {
  readonly height: number
  readonly value: Value
  readonly batch: Batch
  readonly seals: readonly { readonly consenter: number; readonly nonce: Uint8Array; readonly signature: Uint8Array }[]
}

/** The driver's obligations. The safety argument holds only if the driver meets them as described. */
export interface Output {
  /** Append these to the vote log, in order. */
  readonly records: VoteRecord[]
  /**
   * New votes, with empty signatures. Sign each, wait until `records` and all earlier records are durable, send it, and
   * pass it to `step` as a message from this consenter. A seal depends on no record and need not wait.
   */
  readonly votes: Outgoing[]
  /** Send these as they are. They are complaints, or votes that were sent before. */
  readonly messages: Outgoing[]
  /** Validate the batch of each against the chain before its height, and report the result to `validated`. */
  readonly validations: Proposal[]
  /** Log these. */
  readonly equivocations: Equivocation[]
}

/** Why the core ignored a message. */
export type DropReason =
  /** The sender is not a consenter. */
  | 'not-consenter'
  /** The message is for a height or round that is over, or it is no longer needed. */
  | 'late'
  /** The message is for a height that is not open yet. It may be offered again later. */
  | 'early'
  | 'far-future'
  | 'duplicate'
  /** A proposal does not come from the round's leader, or a round change is not addressed to it. */
  | 'wrong-leader'
  /** A certificate or the justification of a proposal does not prove what it must. */
  | 'unjustified'
  | 'equivocation'

export const UNSIGNED: Uint8Array = new Uint8Array(0)

export function sameValue(a: Value, b: Value): boolean {
  return a.digest === b.digest && a.proposer === b.proposer && a.isConfig === b.isConfig
}
