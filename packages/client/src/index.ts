// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/client`: one client for Heddle's peers, for Fabric's, and for a network in this process.

export { HeddleError } from '@heddle/api/internal/model/errors'
export { type ConnectTarget, connect } from './connect/connect.ts'
export type { RelayTarget } from './connect/connect-relay.ts'
export type { ConnectionProfile } from './connect/connection-profile.ts'
export type { Credentials, Pem } from './connect/credentials.ts'
export type { PeerEndpoint } from './connect/endpoint.ts'
export type { ConnectOptions, GatewaySource } from './connect/options.ts'
export { fileCheckpointer } from './file-checkpointer.ts'
export type { CollectionWrites } from './gateway/block-contents.ts'
export type { ChaincodeEventPart, ChaincodeWrite, EventSplitter } from './gateway/block-writes.ts'
export {
  type BlockAndPrivateData,
  ChannelClient,
  type ClientOf,
  type ContractBinding,
  type ContractHost,
  type Positioned,
  type PrivateDataWrite,
} from './gateway/channel-client.ts'
export type { StatusOptions } from './gateway/channel-queries.ts'
export { type Checkpointer, inMemoryCheckpointer } from './gateway/checkpointer.ts'
export { Commit, type CommitStatus } from './gateway/commit.ts'
export type { ChaincodeEvent, Conflict } from './gateway/connection.ts'
export { Contract } from './gateway/contract.ts'
export {
  CommitError,
  type CommitErrorData,
  CommitStatusError,
  ConnectError,
  EndorseError,
  type EndorseStage,
  type ErrorDetail,
  EvaluateError,
  EventsError,
  GatewayError,
  type StepErrorData,
  SubmitError,
} from './gateway/errors.ts'
export type { ReceiptOptions } from './gateway/fetch-receipt.ts'
export { Gateway } from './gateway/gateway.ts'
export type { KnownName, NetworkNames } from './gateway/names.ts'
export type { CallArguments, CallOptions, ClientIdentity, GatewayOptions, StepTimeouts } from './gateway/options.ts'
export { Proposal } from './gateway/proposal.ts'
export { SubmittedTransaction } from './gateway/submitted-transaction.ts'
export type { EventOptions } from './gateway/subscription.ts'
export { Transaction } from './gateway/transaction.ts'
export type { LagReport } from './grpc/failover.ts'
export { certificateRequest, type WebCryptoKey, webCryptoSigner } from './web-crypto.ts'
