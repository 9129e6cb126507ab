// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/state-db`: for state database plugins.

export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
export { QueryError } from '../ports/query-errors.ts'
export {
  type EarlierValues,
  type ErasedValues,
  type Height,
  type IndexDefinition,
  isAbove,
  type KeyedValue,
  type Namespace,
  type QueryStatistics,
  STATE_PAGE_BYTES,
  type StateDB,
  type StateDBProvider,
  type StateDBProviderWithoutSnapshots,
  type StateDBWithoutSnapshots,
  type StateIterator,
  type StateQueryIterator,
  type StateReader,
  type StateSnapshot,
  type StateWrite,
  type VersionedValue,
} from '../ports/state-db.ts'
export { StateError } from '../ports/state-errors.ts'
