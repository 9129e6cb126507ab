export type { Caller } from './caller.ts'
export {
  type CallParameters,
  type ContractClient,
  type ContractReference,
  contractReference,
  type Host,
  type ReferencedTypes,
  type TransientValues,
} from './client.ts'
export type { Context, Model, ReadContext } from './context.ts'
export type { Counter, CounterChange, ReadCounter } from './counter.ts'
export { defineContract, type TypedContract } from './define-contract.ts'
export type { ContractOptions, Implementation, Signature } from './definition.ts'
export { type BuiltInErrors, ContractError, type Issue, type KeyDescription } from './errors.ts'
export type { Events, PayloadSchema } from './events.ts'
export type {
  BlockChanges,
  ContractChange,
  ContractEvent,
  EventChange,
  FeedHost,
  Positioned,
  UnreadableOption,
  Write,
} from './feeds.ts'
export type { IndexValue } from './index-keys.ts'
export { indexedKey, indexRange } from './index-reader.ts'
export { canonicalJson } from './json.ts'
export { keyPart } from './keys.ts'
export type { MaintenanceOptions } from './maintenance-client.ts'
export type { Input, Member, Output, Plain, Received, Schemas } from './schema.ts'
export type { Stub } from './stub.ts'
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
} from './table.ts'
export type { Callee, Uses, WithCalleeErrors } from './uses.ts'
export type { Versioned } from './versions.ts'
