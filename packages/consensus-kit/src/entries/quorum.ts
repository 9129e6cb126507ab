// `@heddle/consensus-kit/quorum`: the engine for Byzantine protocols. It is an entry of its own, so that other plugins do not load it.

export { Committee } from '../quorum/agreement/committee.ts'
export {
  type Agreement,
  type AgreementHost,
  type AgreementOutput,
  type AtHeight,
  type BlockValue,
  type Candidate,
  type DropReason,
  type Envelopes,
  type Evidence,
  type HeightDecision,
  type Outgoing,
  sameValue,
  UNSIGNED,
  type ValueWithBatch,
} from '../quorum/agreement/types.ts'
export { BftError } from '../quorum/errors.ts'
export { MAX_CONSENTERS, MIN_CONSENTERS } from '../quorum/limits.ts'
export { type BftOptions, type BftTimeouts, bftMetadata, bftOptionsSchema, DEFAULT_TIMEOUTS } from '../quorum/options.ts'
export {
  type OrderingFromQuorumDriverOptions,
  type OrderingFromQuorumOptions,
  orderingFromQuorum,
  type QuorumConsenter,
} from '../quorum/ordering-from-quorum.ts'
export type { DetachedConsenter, DetachedMessage, DetachedSeat } from '../quorum/protocol/detached-consenter.ts'
export type {
  Certificate,
  Proposal,
  ProposalDraft,
  QuorumHost,
  QuorumProtocol,
  Value,
  Vote,
  VoteDraft,
  VoteWithProof,
} from '../quorum/protocol/ports.ts'
export { type QuorumMessage, quorumWire } from '../quorum/protocol/quorum-wire.ts'
export type { VoteMessage } from '../quorum/protocol/vote-format.ts'
export type { QuorumDriver } from '../quorum/replica/replica.ts'
export { type MessageFormat, type SignedStatement, wireFields } from '../quorum/replica/wire.ts'
