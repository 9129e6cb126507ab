// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core`: the container, the four main interfaces, and the components of the pipeline, for code that replaces or wraps them.

export type { ChaincodeInstance, ChaincodeRuntime, Identity, IdentityProvider, OrderingService, StateDB } from '@heddle/api'
export type { HistoryKey, HistoryStore, HistoryWrite } from '@heddle/api/internal/ports/history'
export type { BlockWriteSet, PrivateDataStore, PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
export { createToken, type Token } from '@heddle/api/internal/ports/tokens'
export type { Container, Overrides, Resolver } from './compose/container.ts'
export { Tokens } from './compose/tokens.ts'
export type { CommittableBlock, PeerLedger, PeerLedgerDeps } from './flow/commit/peer-ledger.ts'
export type { ChainTail } from './flow/deliver/chain-tail.ts'
export type { Endorser } from './flow/endorse/endorser.ts'
export type { EndorseOptions } from './flow/endorse/options.ts'
export { type ParsedProposal, parseProposal } from './flow/endorse/proposal.ts'
export type { PreparedBlock, ValidationContext } from './flow/validate/block-validation.ts'
export type { BlockValidator } from './flow/validate/block-validator.ts'
export { ValidationHalted } from './flow/validate/errors.ts'
export type { ReadConflict } from './flow/validate/mvcc.ts'
export type { SignatureSlots, SignatureVerdicts } from './flow/validate/signature-checks.ts'
export type { EndorsedTransaction, TransactionStructure } from './flow/validate/transaction-structure.ts'
export type { UpdateBatch } from './flow/validate/update-batch.ts'
export type { ValidatedBlock } from './flow/validate/validated-block.ts'
export { inject, injectable } from './injection.ts'
export type { Committer } from './node/peer/committer.ts'
