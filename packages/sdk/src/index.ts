// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk`: what applications use to compose a network, write chaincode and act as a client.

import './entries/version-check.ts'

export { definePlugin, HeddleError, type Plugin } from '@heddle/api'
export { PrunedError } from '@heddle/api/block-store'
export { ChaincodeError } from '@heddle/api/chaincode-runtime'
export type { Signer } from '@heddle/api/identity'
export { ChannelError, ConfigUpdateError, PolicyError } from '@heddle/api/internal/channel/errors'
export { ConfigError } from '@heddle/api/internal/config/errors'
export { EndorserError } from '@heddle/api/internal/endorsement/errors'
export type { ManualClock } from '@heddle/api/internal/environment/clock'
export { systemRandom } from '@heddle/api/internal/environment/random'
export { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
export { formatTrace } from '@heddle/api/internal/model/trace'
export { ContainerError, NetworkError, PluginError } from '@heddle/api/internal/ports/network-errors'
export { createToken, type Token } from '@heddle/api/internal/ports/tokens'
export { Block, type Duty, EnvelopeView, TxValidationCode, validationCodeName } from '@heddle/api/model'
export { OrderError } from '@heddle/api/ordering-service'
export { manualClock, noMetrics, seededRandom, silentLogger, systemClock } from '@heddle/api/utilities'
export { type Chaincode, type ChaincodeFunction, defineChaincode } from '@heddle/chaincode-node/internal/shim/chaincode'
export { ChaincodeStub } from '@heddle/chaincode-node/internal/shim/chaincode-stub'
export { KeyEndorsementPolicy } from '@heddle/chaincode-node/internal/shim/key-endorsement-policy'
export type { KeyValue } from '@heddle/chaincode-node/internal/shim/query-iterator'
export { fileCheckpointer } from '@heddle/client/internal/file-checkpointer'
export { ChannelClient, type ClientOf } from '@heddle/client/internal/gateway/channel-client'
export { type Checkpointer, inMemoryCheckpointer } from '@heddle/client/internal/gateway/checkpointer'
export { Commit, type CommitStatus } from '@heddle/client/internal/gateway/commit'
export type { ChaincodeEvent } from '@heddle/client/internal/gateway/connection'
export { Contract, SubmittedTransaction } from '@heddle/client/internal/gateway/contract'
export {
  CommitError,
  CommitStatusError,
  EndorseError,
  EvaluateError,
  EventsError,
  GatewayError,
  SubmitError,
} from '@heddle/client/internal/gateway/errors'
export { Gateway } from '@heddle/client/internal/gateway/gateway'
export type { NetworkNames } from '@heddle/client/internal/gateway/names'
export type { CallOptions, ClientIdentity, GatewayOptions } from '@heddle/client/internal/gateway/options'
export { Proposal } from '@heddle/client/internal/gateway/proposal'
export { Transaction } from '@heddle/client/internal/gateway/transaction'
export { type Container, inject, injectable, type Overrides, Tokens } from '@heddle/core'
export type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
export { parseSignaturePolicy, signaturePolicyToString } from '@heddle/core/internal/channel/policy/policy-text'
/** Changes to a decoded channel configuration, for `channel.update`. */
export * as configEdits from '@heddle/core/internal/channel/update/edit-config'
export type { CollectionDefinition } from '@heddle/core/internal/config/collections'
export type {
  ChaincodeDefinition,
  ChannelDefinition,
  NetworkConfig,
  NetworkDefinition,
  OrdererDefinition,
  OrganizationDefinition,
} from '@heddle/core/internal/config/definition'
export { SnapshotError } from '@heddle/core/internal/flow/snapshot/errors'
export { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
export { NodeError } from '@heddle/core/internal/node/errors'
export type { LedgerReader } from '@heddle/core/internal/node/peer/ledger-reader'
export type { PeerHost } from '@heddle/core/internal/node/peer/service-plugins/peer-host'
export type { ChannelStatus } from '@heddle/core/internal/node/status/channel-status'
export { CertificateAuthority } from '@heddle/identity-x509/internal/ca/certificate-authority'
export { CaError } from '@heddle/identity-x509/internal/ca/errors'
export { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
export type { MigrateOptions } from './admin/migration/types.ts'
export { networkFile } from './clients/network-file.ts'
export { builtin, loadPlugin } from './compose/plugins/builtin-plugins.ts'
export { openIdentity } from './compose/plugins/open-identity.ts'
export { loadConfigFile } from './config/load-file.ts'
export { resolveConfig } from './config/resolve-config.ts'
// This lets the compiler name the other types in the declarations of an application, such as the result of `peer.status()`.
export type {} from './entries/types.ts'
export { ReplayError } from './inspect/replay/errors.ts'
export { exportSnapshot } from './ledger-tools/verify/export-snapshot.ts'
export type { VerifyReport } from './ledger-tools/verify/report.ts'
export { verifyFolder } from './ledger-tools/verify/verify-folder.ts'
export { adoptMspFolder } from './network/consortium/adopt-msp-folder.ts'
export { inspectConfigBlock } from './network/consortium/config-block.ts'
export { exportBundle } from './network/consortium/export-bundle.ts'
export { foundChannel } from './network/consortium/found-channel.ts'
export { joinChannel } from './network/consortium/join-channel.ts'
export { nodeListEdit } from './network/consortium/node-list-edit.ts'
export {
  type CodeOptions,
  createNetwork,
  createNetworkFromFile,
  type NetworkOptions,
  prepareNetwork,
  startNetwork,
} from './network/create-network.ts'
export { NetworkChannel } from './network/handles/channel-handle.ts'
export { Orderer, Peer } from './network/handles/node-handles.ts'
export { Organization } from './network/handles/organization-handle.ts'
export { Network, type NetworkStatus } from './network/network.ts'
export { MemoryMetrics, prometheusMetrics } from './observability/metrics.ts'
export { pinoLogger } from './observability/pino-logger.ts'
export { parseBundle, readBundle } from './pki/bundle.ts'
