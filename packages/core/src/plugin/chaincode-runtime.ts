// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core/plugin/chaincode-runtime`: for chaincode runtime plugins.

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
export type { LoadedChaincode } from '../shim/chaincode.ts'
export { ChaincodeStub } from '../shim/chaincode-stub.ts'
export type { LedgerOperation, LedgerReply } from '../shim/ledger-messages.ts'
export { loadChaincode } from '../shim/load-module.ts'
export { ChaincodeHandler, type ChaincodeHandlerDeps } from '../shim/protocol/chaincode-handler.ts'
export type { ProtocolLimits } from '../shim/protocol/limits.ts'
export type { MessageStream } from '../shim/protocol/message-stream.ts'
export { RemoteLedger } from '../shim/remote-ledger.ts'
export { thrownResponse, toResponse } from '../shim/response.ts'
