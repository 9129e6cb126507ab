// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/chaincode-node`: what chaincode runtime plugins can build on: the stub, and the peer's side of Fabric's chaincode protocol.

export { Child, type ChildOptions, type Exit, type OsUser } from './confinement/child.ts'
export { type ConfinedProgram, type Confinement, confine } from './confinement/confine.ts'
export { type NodePaths, nodePathsOf, ReadPolicy } from './confinement/read-policy.ts'
export { isKeyFile, isNetworkFile, isSecretName, secretsNamedIn, startOfFile } from './confinement/secret-files.ts'
export { ChaincodeHandler, type ChaincodeHandlerDeps } from './protocol/chaincode-handler.ts'
export type { ProtocolLimits } from './protocol/limits.ts'
export type { MessageStream } from './protocol/message-stream.ts'
export { forEachLine } from './runtimes/worker/console-lines.ts'
export type { Chaincode, ChaincodeFunction, LoadedChaincode } from './shim/chaincode.ts'
export { ChaincodeStub } from './shim/chaincode-stub.ts'
export { type LedgerOperation, type LedgerReply, ledgerReply, type PlainError, plainError } from './shim/ledger-messages.ts'
export { loadChaincode } from './shim/load-module.ts'
export type {
  HistoryQueryIterator,
  KeyChange,
  KeyValue,
  PageResult,
  QueryIterator,
  QueryPromise,
  StateQueryIterator,
} from './shim/query-iterator.ts'
export { RemoteLedger } from './shim/remote-ledger.ts'
export { thrownResponse, toResponse } from './shim/response.ts'
export type { SignedProposalView } from './shim/signed-proposal.ts'
export type { StubContext } from './shim/stub-context.ts'
