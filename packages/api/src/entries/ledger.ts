// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/ledger`: blocks, transactions and keys, as the ports hand them to a plugin.

export type { BlockHeaderFields } from '../model/block.ts'
export { Block } from '../model/block.ts'
export { ContentHasher, isContentNamespace } from '../model/content-hash.ts'
export { ActionView, EndorserTransactionView } from '../model/endorser-transaction-view.ts'
export { EnvelopeView } from '../model/envelope-view.ts'
export { calledChaincode, implicitCollectionOwner, isLocalNamespace, privateNamespace } from '../model/namespace.ts'
export type { CollectionRwSet, NsRwSet, TxRwSet } from '../model/rwset-view.ts'
export type { Cost } from '../model/transaction-cost.ts'
export { MAX_BLOCK_COST, MAX_TRANSACTION_COST } from '../model/transaction-cost.ts'
export { compareUtf8, utf8Bytes } from '../model/utf8.ts'
export type { TxValidationCodeName } from '../model/validation-code.ts'
export { TxValidationCode, validationCodeName } from '../model/validation-code.ts'
