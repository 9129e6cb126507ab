export type { Callee, Uses, WithCalleeErrors } from './calls/uses.ts'
export {
  type CallParameters,
  type ContractClient,
  type ContractReference,
  contractReference,
  type Host,
  type ReferencedTypes,
  type TransientValues,
} from './client/client.ts'
export type {
  BlockChanges,
  ContractChange,
  ContractEvent,
  EventChange,
  FeedHost,
  Positioned,
  UnreadableOption,
  Write,
} from './client/feeds.ts'
export type { MaintenanceOptions } from './client/maintenance-client.ts'
export type { Context, Model, ReadContext } from './context.ts'
export { defineContract, type TypedContract } from './define-contract.ts'
export type { ContractOptions, Implementation, Signature } from './definition.ts'
export { type BuiltInErrors, ContractError, type Issue, type KeyDescription } from './errors.ts'
export type { Events, PayloadSchema } from './events.ts'
export type { Caller } from './invocation/caller.ts'
export type { Stub } from './invocation/stub.ts'
export type { Counter, CounterChange, ReadCounter } from './tables/counter.ts'
export type { IndexValue } from './tables/index-keys.ts'
export { indexedKey, indexRange } from './tables/index-reader.ts'
export { keyPart } from './tables/keys.ts'
export type {
  Change,
  FieldRules,
  Index,
  IndexDefinition,
  KeyOf,
  ReadTable,
  Table,
  TableDefinition,
  TableOf,
  Where,
} from './tables/table.ts'
export { canonicalJson } from './values/json.ts'
export type { Input, Member, Output, Plain, Received, Schemas } from './values/schema.ts'
export type { Versioned } from './values/versions.ts'
