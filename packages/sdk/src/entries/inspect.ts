// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk/inspect`: readable views of a ledger for explorers and other tools, with the reasons why transactions failed.

export type { RuleView } from '@heddle/api/internal/channel/policy-failure'
export { privateNamespace } from '@heddle/api/ledger'
export { commitError } from '@heddle/client/internal/gateway/commit'
export { describeSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
export { checkAccess, validMember } from '@heddle/core/internal/endorse/access-control'
export {
  historyPage,
  listState,
  queryState,
  type StatePage,
  type StatePageOptions,
} from '@heddle/core/internal/endorse/state-pages'
export type { HotKey, KeyView } from '@heddle/core/internal/extension-points/conflict-avoidance'
export { type Collection, isCollectionMember, readCollection } from '@heddle/core/internal/private-data/collections'
export type { BlockMatches, BlockQuery } from '../inspect/block-search.ts'
export { actionOf, blockSummary, invocationOf } from '../inspect/block-view.ts'
export {
  CONFIG_VALUE_TYPES,
  CONSENSUS_METADATA_TYPES,
  configDocument,
  type GroupDocument,
  policyDocument,
  valueDocument,
} from '../inspect/config-document.ts'
export { identityView, timeView, valueView } from '../inspect/field-views.ts'
export type { InspectedLedger } from '../inspect/inspected-ledger.ts'
export { LedgerInspector } from '../inspect/ledger-inspector.ts'
export { LIST_VALUE_BYTES } from '../inspect/limits.ts'
export { type OfflineLedger, openOfflineLedger } from '../inspect/offline-ledger.ts'
export { fromPlain, type Plain, toPlain } from '../inspect/plain.ts'
export type { CollectionFilter } from '../inspect/transaction-view.ts'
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
  TransactionPage,
  TransactionSummary,
  TransactionView,
  ValueView,
  WriteView,
} from '../inspect/views.ts'
