// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/api/chaincode-runtime`: for chaincode runtime plugins.

export type { Trace, TracedCall } from '../model/trace.ts'
export type {
  ChaincodeBuild,
  ChaincodeConnection,
  ChaincodeInstance,
  ChaincodeListener,
  ChaincodeResponse,
  ChaincodeRuntime,
  ChaincodeSource,
  HistoryPage,
  Invocation,
  KeyModification,
  LedgerAccess,
  ProjectType,
  QueryPage,
  StateQueryMetadata,
} from '../ports/chaincode.ts'
export { ChaincodeError } from '../ports/chaincode-errors.ts'
export { definePlugin, type PluginContext, type PluginFactory } from '../ports/plugin.ts'
