// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/state-db`: for state database plugins.

export { StateError } from '../adapters/state-db/memory/errors.ts'
export { QueryError } from '../adapters/state-db/rich-query/errors.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export {
  type EarlierValues,
  type Height,
  type IndexDefinition,
  isAbove,
  type KeyedValue,
  type Namespace,
  type QueryStatistics,
  STATE_PAGE_BYTES,
  type StateDB,
  type StateDBProvider,
  type StateIterator,
  type StateQueryIterator,
  type StateReader,
  type StateSnapshot,
  type StateWrite,
  type VersionedValue,
} from '../ports/state-db.ts'
