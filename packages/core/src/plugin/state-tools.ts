// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/state-tools`: rich queries, indexes, and the parts of a state database in a server.

export { ConnectionShare } from '../adapters/state-db/remote/connection-share.ts'
export { type RowPage, readPages } from '../adapters/state-db/remote/read-pages.ts'
export { RemoteStateDB, type StateEntry } from '../adapters/state-db/remote/remote-state-db.ts'
export {
  isTlsFailure,
  resolveStateServer,
  type StateServer,
  type StateServerOptions,
  stateServerSchema,
} from '../adapters/state-db/remote/server-options.ts'
export { StateOwner } from '../adapters/state-db/remote/state-owner.ts'
export { splitStatePath, statePath, statePathEnd } from '../adapters/state-db/remote/state-path.ts'
export type { QueryPosition } from '../adapters/state-db/rich-query/bookmark.ts'
export type { FieldCondition } from '../adapters/state-db/rich-query/conditions.ts'
export { documentOf } from '../adapters/state-db/rich-query/document.ts'
export type { FieldPath } from '../adapters/state-db/rich-query/field-path.ts'
export { findInIndexes, type IndexedSource, type IndexScan } from '../adapters/state-db/rich-query/find-in-indexes.ts'
export { type IndexPlan, type IndexRange, type IndexRow, planQuery } from '../adapters/state-db/rich-query/index-plan.ts'
export type { Json, JsonObject } from '../adapters/state-db/rich-query/json.ts'
export { openJsonQuery } from '../adapters/state-db/rich-query/open-json-query.ts'
export { OrderedIndex } from '../adapters/state-db/rich-query/ordered-index.ts'
export type { JsonQuery } from '../adapters/state-db/rich-query/parse-query.ts'
export type { Candidates, QuerySource } from '../adapters/state-db/rich-query/query-source.ts'
export { type RetainableReader, withSnapshots } from '../adapters/state-db/snapshots/with-snapshots.ts'
export { valueChecksum } from '../adapters/state-db/value-checksum.ts'
