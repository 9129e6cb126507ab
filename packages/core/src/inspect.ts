// `@heddle/core/inspect`: readable views of a ledger for explorers and other tools, with the reasons why transactions failed.

export { describeSignaturePolicy } from './channel/policy/policy-text.ts'
export { commitError } from './client/commit.ts'
export { checkAccess, validMember } from './flow/endorse/access-control.ts'
export { historyPage } from './flow/endorse/state-pages.ts'
export { type Collection, isCollectionMember, readCollection } from './flow/private-data/collections.ts'
export { actionOf, blockSummary, invocationOf } from './inspect/block-view.ts'
export {
  CONFIG_VALUE_TYPES,
  CONSENSUS_METADATA_TYPES,
  configDocument,
  type GroupDocument,
  policyDocument,
  valueDocument,
} from './inspect/config-document.ts'
export { identityView, timeView, valueView } from './inspect/field-views.ts'
export type { InspectedLedger } from './inspect/inspected-ledger.ts'
export { LedgerInspector } from './inspect/ledger-inspector.ts'
export { LIST_VALUE_BYTES } from './inspect/limits.ts'
export { type OfflineLedger, openOfflineLedger } from './inspect/offline-ledger.ts'
export { fromPlain, type Plain, toPlain } from './inspect/plain.ts'
export type { CollectionFilter } from './inspect/transaction-view.ts'
export type {
  BlockSummary,
  BlockView,
  ChaincodeView,
  CollectionView,
  ConfigChange,
  ConflictReport,
  ConflictView,
  DefinitionView,
  Failure,
  IdentityView,
  PolicyFailure,
  RangeView,
  ReadView,
  RuleView,
  TransactionPage,
  TransactionSummary,
  TransactionView,
  ValueView,
  WriteView,
} from './inspect/views.ts'
export { privateNamespace } from './model/namespace.ts'
export type { HotKey, KeyView } from './node/peer/holds/hot-key.ts'
