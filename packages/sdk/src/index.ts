// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk`: what applications use to compose a network, write chaincode and test it.

import './entries/version-check.ts'

export { definePlugin, HeddleError } from '@heddle/api'
export { ChaincodeError } from '@heddle/api/chaincode-runtime'
export { ConfigError } from '@heddle/api/internal/config/errors'
export { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
export { ContainerError, NetworkError, PluginError } from '@heddle/api/internal/ports/network-errors'
export { createToken } from '@heddle/api/internal/ports/tokens'
export { TxValidationCode, validationCodeName } from '@heddle/api/ledger'
export { manualClock, seededRandom, systemClock } from '@heddle/api/utilities'
export { type Chaincode, type ChaincodeFunction, defineChaincode } from '@heddle/chaincode-node/internal/shim/chaincode'
export { ChaincodeStub } from '@heddle/chaincode-node/internal/shim/chaincode-stub'
export { KeyEndorsementPolicy } from '@heddle/chaincode-node/internal/shim/key-endorsement-policy'
export { fileCheckpointer } from '@heddle/client/internal/file-checkpointer'
export type { ClientOf } from '@heddle/client/internal/gateway/channel-client'
export { inMemoryCheckpointer } from '@heddle/client/internal/gateway/checkpointer'
export { Contract } from '@heddle/client/internal/gateway/contract'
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
export { type Container, inject, injectable, type Overrides, Tokens } from '@heddle/core'
export type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
export type { ChaincodeDefinition, NetworkConfig, NetworkDefinition } from '@heddle/core/internal/config/definition'
export { EndorserError } from '@heddle/core/internal/endorse/errors'
export { NodeError } from '@heddle/core/internal/node/errors'
export type { LedgerReader } from '@heddle/core/internal/node/peer/ledger-reader'
export { networkFile } from './clients/network-file.ts'
export { builtin, loadPlugin } from './compose/plugins/builtin-plugins.ts'
export { openIdentity } from './compose/plugins/open-identity.ts'
export { loadConfigFile } from './config/load-file.ts'
export { resolveConfig } from './config/resolve-config.ts'
// This lets the compiler name the other types in the declarations of an application, such as the result of `peer.status()`.
export type {} from './entries/types.ts'
export { monitorOverload } from './features/status/health/overload-monitor.ts'
export { verifyFolder } from './features/upkeep/verify/verify-folder.ts'
export { ReplayError } from './inspect/replay/errors.ts'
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
export { Network } from './network/network.ts'
export type { PeerHost } from './nodes/service-plugins/peer-host.ts'
export type { PeerServiceHost } from './nodes/service-plugins/service.ts'
export { MemoryMetrics, prometheusMetrics } from './observability/metrics.ts'
export { pinoLogger } from './observability/pino-logger.ts'
