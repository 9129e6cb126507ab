// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/core`: what applications use to compose a network, write chaincode and act as a client.

export type { BlockFilesOptions } from './adapters/block-store/block-file-store.ts'
export type { WorkerRuntimeOptions } from './adapters/chaincode/worker/worker-runtime.ts'
export type { DeliverOptions } from './adapters/dissemination/deliver-dissemination.ts'
export { type ManualClock, manualClock, systemClock } from './adapters/environment/clock.ts'
export { MemoryMetrics, type PrometheusMetrics, prometheusMetrics } from './adapters/environment/metrics.ts'
export { noMetrics } from './adapters/environment/metrics-decorators.ts'
export { type LogOptions, pinoLogger } from './adapters/environment/pino-logger.ts'
export { seededRandom, systemRandom } from './adapters/environment/random.ts'
export { silentLogger } from './adapters/environment/silent-logger.ts'
export type { X509IdentityOptions } from './adapters/identity/x509-identity-provider.ts'
export type { LevelStateOptions } from './adapters/state-db/level/level-state-db.ts'
export type { SettingChange } from './admin/chaincode/upgrade.ts'
export type {
  MigrateOptions,
  MigrationEnd,
  MigrationPlan,
  MigrationResult,
  MigrationStep,
  MigrationUpdate,
} from './admin/migration/types.ts'
export type {
  AnchorPeerAddress,
  ApplicationOrganization,
  ChannelConfig,
  ListedNode,
  ListingOrganization,
  OrdererOrganization,
} from './channel/config/channel-config.ts'
export { ChannelError, ConfigUpdateError, PolicyError } from './channel/errors.ts'
export type {
  ApplicationOrganizationDefinition,
  BatchLimits,
  OrdererOrganizationDefinition,
  PolicyDefinition,
} from './channel/genesis/definition.ts'
export type { Policy, PolicyManager, PolicyShape } from './channel/policy/policy.ts'
export { parseSignaturePolicy, signaturePolicyToString } from './channel/policy/policy-text.ts'
/** Changes to a decoded channel configuration, for `channel.update`. */
export * as configEdits from './channel/update/edit-config.ts'
export {
  type BlockAndPrivateData,
  ChannelClient,
  type ClientOf,
  type ContractBinding,
  type ContractHost,
  type EventOptions,
  type PrivateDataWrite,
} from './client/channel-client.ts'
export { type Checkpoint, type Checkpointer, fileCheckpointer, inMemoryCheckpointer } from './client/checkpointer.ts'
export { Commit, type CommitStatus } from './client/commit.ts'
export type { BlockWithWriteSets, ChaincodeEvent, Conflict, EventPosition, GatewayConnection } from './client/connection.ts'
export { Contract, SubmittedTransaction } from './client/contract.ts'
export {
  CommitError,
  type CommitErrorData,
  CommitStatusError,
  EndorseError,
  type EndorseStage,
  type ErrorDetail,
  EvaluateError,
  EventsError,
  GatewayError,
  type StepErrorData,
  SubmitError,
} from './client/errors.ts'
export { connect, Gateway } from './client/gateway.ts'
export type { KnownName, NetworkNames } from './client/names.ts'
export type { CallArguments, CallOptions, ClientIdentity, GatewayOptions, StepTimeouts, UserIdentity } from './client/options.ts'
export { Proposal } from './client/proposal.ts'
export { Transaction } from './client/transaction.ts'
export type {
  ChannelScope,
  ComponentSource,
  Container,
  GatewayScope,
  InjectableClass,
  NodeScope,
  Overrides,
  PublicMembers,
  Resolver,
} from './compose/container.ts'
export { builtin, loadPlugin } from './compose/plugins/builtin-plugins.ts'
export type { LoadedPlugin } from './compose/plugins/load-plugin.ts'
export { Tokens } from './compose/tokens.ts'
export type { ChaincodeValue } from './config/chaincode-value.ts'
export type { CollectionDefinition } from './config/collections.ts'
export type {
  Address,
  BatchDefinition,
  ChaincodeDefinition,
  ChaincodeMode,
  ChaincodeServerDefinition,
  ChannelDefinition,
  ListenerDefinition,
  LogLevelName,
  NetworkConfig,
  NetworkDefinition,
  NodeDefinition,
  OptionTypes,
  OrdererDefinition,
  OrderingChoice,
  OrderingDefinition,
  OrganizationDefinition,
  PeerServiceConfig,
  PeerServiceDefinition,
  PluginChoice,
  PluginReference,
  PluginWithOptions,
  ServiceDefinition,
  StorageDefinition,
  UncheckedOptions,
} from './config/definition.ts'
export { ConfigError } from './config/errors.ts'
export { loadConfigFile } from './config/load-file.ts'
export { type ConfigOrigin, resolveConfig } from './config/resolve-config.ts'
export { EndorserError } from './flow/endorse/errors.ts'
export { OrderError } from './flow/order/errors.ts'
export type { OrderingStatus } from './flow/order/ordering-host.ts'
export type { RecoveryStatus } from './flow/order/recovery/channel-recovery.ts'
export { SnapshotError } from './flow/snapshot/errors.ts'
export type { SnapshotInfo } from './flow/snapshot/format.ts'
export { inject, injectable } from './injection.ts'
export type { InspectedLedger } from './inspect/inspected-ledger.ts'
export type { ReplayDifference } from './inspect/replay/differences.ts'
export { ReplayError } from './inspect/replay/errors.ts'
export type { ReplayResult } from './inspect/replay/replay-transaction.ts'
export type { MissingSignatures } from './inspect/update-preview.ts'
export { type ExportSnapshotOptions, exportSnapshot } from './ledger-tools/verify/export-snapshot.ts'
export type { Difference, DifferenceKind, VerifyReport } from './ledger-tools/verify/report.ts'
export type { StoredState } from './ledger-tools/verify/stored-state.ts'
export { type VerifyFolderOptions, verifyFolder } from './ledger-tools/verify/verify-folder.ts'
export type { VerifyOptions } from './ledger-tools/verify/verify-ledger.ts'
export { Block } from './model/block.ts'
export { EnvelopeView } from './model/envelope-view.ts'
export { type Duty, type ErrorData, HeddleError } from './model/errors.ts'
export { serializeIdentity } from './model/messages/identities.ts'
export { formatTrace, type Trace, type TracedCall } from './model/trace.ts'
export { TxValidationCode, validationCodeName } from './model/validation-code.ts'
export { NetworkChannel, type UpdateOptions, type UpdateResult } from './network/channel-handle.ts'
export { adoptMspFolder } from './network/consortium/adopt-msp-folder.ts'
export {
  type CertificateSummary,
  type ConfigBlockSummary,
  inspectConfigBlock,
  type MemberSummary,
} from './network/consortium/config-block.ts'
export { exportBundle } from './network/consortium/export-bundle.ts'
export { type FoundChannelOptions, foundChannel } from './network/consortium/found-channel.ts'
export { type JoinChannelOptions, type JoinedChannel, joinChannel } from './network/consortium/join-channel.ts'
export { nodeListEdit } from './network/consortium/node-list-edit.ts'
export {
  type CodeOptions,
  createNetwork,
  createNetworkFromFile,
  type NetworkOptions,
  prepareNetwork,
  startNetwork,
} from './network/create-network.ts'
export type { DeployedChaincode } from './network/deployment/network-chaincodes.ts'
export { Network, type NetworkSnapshot, type NetworkStatus } from './network/network.ts'
export { type NodeStatus, Orderer, type OrdererStatus, Peer, type PeerStatus } from './network/node-handles.ts'
export type { AddPeerOptions } from './network/node-launcher.ts'
export { Organization } from './network/organization-handle.ts'
export type { ReplayOptions } from './network/replay.ts'
export { NodeError } from './node/errors.ts'
export type { ParticipationInfo } from './node/orderer/participation.ts'
export type { HotKey, KeyView } from './node/peer/holds/hot-key.ts'
export type { LedgerReader } from './node/peer/ledger-reader.ts'
export type { PeerChannelStatus } from './node/peer/peer-channel.ts'
export type { MissingPrivateData } from './node/peer/private-data/reconciler.ts'
export type { LocalUser, PeerHost } from './node/peer/service-plugins/peer-host.ts'
export type { ServiceProgress, ServiceStatus } from './node/peer/service-plugins/service.ts'
export type { ChannelSnapshots } from './node/peer/snapshots/channel-snapshots.ts'
export type { JoinBySnapshotOptions, LedgerSnapshot, SnapshotProgress } from './node/peer/snapshots/ledger-snapshot.ts'
export type {
  Advice,
  AssessedNode,
  ChainAgreement,
  ChaincodeStatus,
  ChannelFinding,
  ChannelNode,
  ChannelStatus,
  FindingKind,
  MspChange,
  NodeDetails,
  StatusCaller,
} from './node/status/channel-status.ts'
export type { RemedyStep } from './node/status/remedy-steps.ts'
export { type BundleNode, type OrganizationBundle, parseBundle, readBundle } from './pki/bundle.ts'
export { CertificateAuthority } from './pki/ca/certificate-authority.ts'
export type { SubjectName } from './pki/ca/certificate-encoding.ts'
export type { Enrollment, EnrollmentOptions, EnrollmentRole, IssuedCertificate, Registration } from './pki/ca/certification.ts'
export { CaError } from './pki/ca/errors.ts'
export type { MspDefinition, NodeOus } from './pki/ca/msp-definition.ts'
export { mspConfig } from './pki/ca/msp-definition.ts'
export { ConsortiumError } from './pki/errors.ts'
export type { MemberOptions } from './pki/identities.ts'
export { PrunedError } from './ports/block-store.ts'
export { ChaincodeError } from './ports/chaincode-errors.ts'
export type { HistoryEntry, HistoryOptions } from './ports/history.ts'
export type { Signer } from './ports/identity.ts'
export { ContainerError, NetworkError, PluginError } from './ports/network-errors.ts'
export { definePlugin, type Plugin, type PluginFactory } from './ports/plugin.ts'
export type { CommitEvent } from './ports/service.ts'
export type { ChaincodeIndex } from './ports/state-db.ts'
export { createToken, type Token } from './ports/tokens.ts'
export { type Chaincode, type ChaincodeFunction, defineChaincode } from './shim/chaincode.ts'
export { ChaincodeStub } from './shim/chaincode-stub.ts'
export { KeyEndorsementPolicy } from './shim/key-endorsement-policy.ts'
export type {
  HistoryQueryIterator,
  KeyChange,
  KeyValue,
  PageResult,
  QueryIterator,
  QueryPromise,
  StateQueryIterator,
} from './shim/query-iterator.ts'
