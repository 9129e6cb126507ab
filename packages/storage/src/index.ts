// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/storage`: what state database plugins can build on: rich queries, indexes, snapshots, and the parts of a database in a server.

export { takeLock } from './disk/folder-lock.ts'
export { ConnectionShare } from './state-db/remote/connection-share.ts'
export { type RowPage, readPages } from './state-db/remote/read-pages.ts'
export { RemoteStateDB, type StateEntry } from './state-db/remote/remote-state-db.ts'
export {
  isTlsFailure,
  resolveStateServer,
  type StateServer,
  type StateServerOptions,
  stateServerSchema,
} from './state-db/remote/server-options.ts'
export { StateOwner } from './state-db/remote/state-owner.ts'
export { splitStatePath, statePath, statePathEnd } from './state-db/remote/state-path.ts'
export type { QueryPosition } from './state-db/rich-query/bookmark.ts'
export type { FieldCondition } from './state-db/rich-query/conditions.ts'
export { documentOf } from './state-db/rich-query/document.ts'
export type { FieldPath } from './state-db/rich-query/field-path.ts'
export { findInIndexes, type IndexedSource, type IndexScan } from './state-db/rich-query/find-in-indexes.ts'
export { type IndexPlan, type IndexRange, type IndexRow, planQuery } from './state-db/rich-query/index-plan.ts'
export type { Json, JsonObject } from './state-db/rich-query/json.ts'
export { openJsonQuery } from './state-db/rich-query/open-json-query.ts'
export { OrderedIndex } from './state-db/rich-query/ordered-index.ts'
export type { JsonQuery } from './state-db/rich-query/parse-query.ts'
export type { Candidates, QuerySource } from './state-db/rich-query/query-source.ts'
export type { StoreReader } from './state-db/snapshots/state-view.ts'
export { type RetainableReader, withSnapshots } from './state-db/snapshots/with-snapshots.ts'
export { valueChecksum } from './state-db/value-checksum.ts'
