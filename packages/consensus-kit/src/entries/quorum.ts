// `@heddle/consensus-kit/quorum`: the engine for Byzantine protocols. It is an entry of its own, so that other plugins do not load it.

export { BftError } from '../quorum/errors.ts'
export type { Link } from '../quorum/format/links.ts'
export {
  type EnvelopeMessage,
  type EnvelopePiece,
  type HeightMessage,
  type PieceRequest,
  type QuorumMessage,
  type Seal,
  UNSIGNED,
  type VoteMessage,
} from '../quorum/format/messages.ts'
export { quorumWire } from '../quorum/format/quorum-wire.ts'
export type { FormerRecord } from '../quorum/format/records.ts'
export type { BlockValue } from '../quorum/format/values.ts'
export { MAX_CONSENTERS, MIN_CONSENTERS } from '../quorum/limits.ts'
export { type BftOptions, type BftTimeouts, bftMetadata, bftOptionsSchema, DEFAULT_TIMEOUTS } from '../quorum/options.ts'
export {
  type ChainedOrderingOptions,
  type OrderingFromQuorumOptions,
  orderingFromQuorum,
  type QuorumConsenter,
} from '../quorum/ordering-from-quorum.ts'
export type { DetachedConsenter, DetachedSeat } from '../quorum/protocol/detached-consenter.ts'
export type {
  Certificate,
  ChainHost,
  ChainProposal,
  LinkDraft,
  LinkPosition,
  Proposal,
  ProposalDraft,
  QuorumHost,
  QuorumProtocol,
  Value,
  Vote,
  VoteDraft,
  VoteWithProof,
} from '../quorum/protocol/ports.ts'
