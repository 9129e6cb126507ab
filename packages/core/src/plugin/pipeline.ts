// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/pipeline`: the types of a peer's components, for overrides.

export type { CommittableBlock, PeerLedger, PeerLedgerDeps } from '../flow/commit/peer-ledger.ts'
export type { ChainTail } from '../flow/deliver/chain-tail.ts'
export type { EndorseOptions, Endorser } from '../flow/endorse/endorser.ts'
export { type ParsedProposal, parseProposal } from '../flow/endorse/proposal.ts'
export type { PreparedBlock, ValidationContext } from '../flow/validate/block-validation.ts'
export type { BlockValidator } from '../flow/validate/block-validator.ts'
export { ValidationHalted } from '../flow/validate/errors.ts'
export type { Conflict as ReadConflict } from '../flow/validate/mvcc.ts'
export type { SignatureSlots, SignatureVerdicts } from '../flow/validate/signature-checks.ts'
export type { EndorsedTransaction, TransactionStructure } from '../flow/validate/transaction-structure.ts'
export type { UpdateBatch } from '../flow/validate/update-batch.ts'
export type { ValidatedBlock } from '../flow/validate/validated-block.ts'
export type { Committer } from '../node/peer/committer.ts'
export type { HistoryStore, HistoryWrite } from '../ports/history.ts'
export type { BlockWriteSet, PrivateDataStore, PrivateWriteSet } from '../ports/private-data.ts'
export type { SignedProposalView } from '../shim/signed-proposal.ts'
