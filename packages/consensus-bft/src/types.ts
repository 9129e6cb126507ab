import type { Envelopes as Batch, BlockValue as Value } from '@heddle/consensus-kit/quorum'

export type { Batch, Value }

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

export type Message = Proposal | Prepare | Commit | Complaint | RoundChange

/** What a consenter must remember after a crash: a round that it entered, a proposal that it prepared, or a lock. */
export type VoteRecord =
  | (InRound & { readonly type: 'round' })
  | Proposal
  | { readonly type: 'lock'; readonly height: number; readonly certificate: Certificate }
