// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core`: the container, the four main interfaces, and the components of the pipeline, for code that replaces or wraps them.

export type { ChaincodeInstance, ChaincodeRuntime, Identity, IdentityProvider, OrderingService, StateDB } from '@heddle/api'
export type { HistoryKey, HistoryStore, HistoryWrite } from '@heddle/api/internal/ports/history'
export type { BlockWriteSet, PrivateDataStore, PrivateWriteSet } from '@heddle/api/internal/ports/private-data'
export { createToken, type Token } from '@heddle/api/internal/ports/tokens'
export type { CommittableBlock, PeerLedger, PeerLedgerDeps } from './commit/peer-ledger.ts'
export type { Committer } from './commit/pipeline/committer.ts'
export type { Container, Overrides, Resolver } from './compose/container.ts'
export { Tokens } from './compose/tokens.ts'
export type { ChainTail } from './deliver/chain-tail.ts'
export type { Endorser } from './endorse/endorser.ts'
export type { EndorseOptions } from './endorse/options.ts'
export { type ParsedProposal, parseProposal } from './endorse/proposal.ts'
export { inject, injectable } from './injection.ts'
export type { PreparedBlock, ValidationContext } from './validate/block-validation.ts'
export type { BlockValidator } from './validate/block-validator.ts'
export { ValidationHalted } from './validate/errors.ts'
export type { ReadConflict } from './validate/mvcc.ts'
export type { SignatureSlots, SignatureVerdicts } from './validate/signature-checks.ts'
export type { EndorsedTransaction, TransactionStructure } from './validate/transaction-structure.ts'
export type { UpdateBatch } from './validate/update-batch.ts'
export type { ValidatedBlock } from './validate/validated-block.ts'
