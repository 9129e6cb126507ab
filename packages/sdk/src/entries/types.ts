// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk/types`: the other types that the signatures of `@heddle/sdk` mention. The compiler usually infers them.

export type { PluginFactory } from '@heddle/api'
export type { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
export type { Trace, TracedCall } from '@heddle/api/internal/model/trace'
export type { HistoryEntry, HistoryOptions } from '@heddle/api/internal/ports/history'
export type { ChaincodeIndex } from '@heddle/api/internal/ports/state-db'
export type { Token } from '@heddle/api/internal/ports/tokens'
export type { CommitEvent } from '@heddle/api/service'
export type { ErrorData } from '@heddle/api/utilities'
export type {
  HistoryQueryIterator,
  KeyChange,
  KeyValue,
  PageResult,
  QueryIterator,
  QueryPromise,
  StateQueryIterator,
} from '@heddle/chaincode-node/internal/shim/query-iterator'
export type { ProcessRuntimeOptions } from '@heddle/chaincode-node/process'
export type { WorkerRuntimeOptions } from '@heddle/chaincode-node/worker'
export type { ChaincodeWrite } from '@heddle/client/internal/gateway/block-writes'
export type {
  BlockAndPrivateData,
  ContractBinding,
  ContractHost,
  Positioned,
  PrivateDataWrite,
} from '@heddle/client/internal/gateway/channel-client'
export type {
  BlockWithWriteSets,
  CommitOutcome,
  Conflict,
  EventPosition,
  EventsCall,
  GatewayConnection,
  PreparedTransaction,
  ProblemList,
  ProposalCall,
  StatusCall,
  SubmitCall,
} from '@heddle/client/internal/gateway/connection'
export type { CommitErrorData, EndorseStage, ErrorDetail, StepErrorData } from '@heddle/client/internal/gateway/errors'
export type { KnownName } from '@heddle/client/internal/gateway/names'
export type { CallArguments, StepTimeouts, UserIdentity } from '@heddle/client/internal/gateway/options'
export type { EventOptions } from '@heddle/client/internal/gateway/subscription'
export type { Resolver } from '@heddle/core'
export type {
  AnchorPeerAddress,
  ApplicationOrganization,
  ListedNode,
  ListingOrganization,
  OrdererOrganization,
} from '@heddle/core/internal/channel/config/channel-config'
export type { NodeLists } from '@heddle/core/internal/channel/config/listed-nodes'
export type {
  ApplicationOrganizationDefinition,
  BatchLimits,
  OrdererOrganizationDefinition,
  PolicyDefinition,
} from '@heddle/core/internal/channel/genesis/definition'
export type { Policy, PolicyManager, PolicyShape } from '@heddle/core/internal/channel/policy/policy'
export type { CollectionRecord } from '@heddle/core/internal/commit/collection-history'
export type {
  ChannelScope,
  ComponentSource,
  GatewayScope,
  InjectableClass,
  NodeScope,
  PublicMembers,
} from '@heddle/core/internal/compose/container'
export type { LoadedPlugin } from '@heddle/core/internal/compose/plugins/network-plugins'
export type { ChaincodeValue } from '@heddle/core/internal/config/chaincode-value'
export type { CollectionDefinition } from '@heddle/core/internal/config/collection-definition'
export type {
  Address,
  AuthorityConfig,
  BatchConfig,
  BatchDefinition,
  ChaincodeConfig,
  ChaincodeMode,
  ChaincodeServerConfig,
  ChaincodeServerDefinition,
  ChannelDefinition,
  ChannelMembers,
  Listener,
  ListenerDefinition,
  LogLevelName,
  NodeAddressConfig,
  NodeDefinition,
  OrdererDefinition,
  OrdererOrganizationConfig,
  OrderingChoice,
  OrderingDefinition,
  OrganizationConfig,
  OrganizationDefinition,
  PeerServiceConfig,
  PeerServiceDefinition,
  PluginChoice,
  PluginReference,
  PluginWithOptions,
  ServiceConfig,
  ServiceDefinition,
  StorageDefinition,
} from '@heddle/core/internal/config/definition'
export type { FabricChannelConfig } from '@heddle/core/internal/config/fabric-channel'
export type { DeliverOptions } from '@heddle/core/internal/deliver/peer/deliver-dissemination'
export type { ChainConflict, RecoveryStatus } from '@heddle/core/internal/extension-points/chain-guard'
export type { HotKey, KeyView } from '@heddle/core/internal/extension-points/conflict-avoidance'
export type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
export type { StepName, Timeline, TimelineStep } from '@heddle/core/internal/extension-points/step-recorder'
export type { PeerChannelCondition } from '@heddle/core/internal/node/peer/peer-channel'
export type { OrderingCondition } from '@heddle/core/internal/order/ordering-host'
export type { MspChange } from '@heddle/core/internal/private-data/distribution/msp-trust'
export type { MissingPrivateData } from '@heddle/core/internal/private-data/distribution/reconciler'
export type { IssuedCertificate, X509IdentityOptions } from '@heddle/identity-x509'
export type { SubjectName } from '@heddle/identity-x509/internal/ca/certificate-encoding'
export type { Enrollment, EnrollmentOptions, EnrollmentRole, Registration } from '@heddle/identity-x509/internal/ca/certification'
export type { MspDefinition, NodeOus } from '@heddle/identity-x509/internal/ca/msp-definition'
export type { BlockFilesOptions } from '@heddle/storage/files'
export type { LevelStateOptions } from '@heddle/storage/level'
export type { SettingChange } from '../admin/chaincode/upgrade.ts'
export type { IdentitySource, OpenIdentity } from '../compose/plugins/open-identity.ts'
export type { ConfigOrigin } from '../config/resolve-config.ts'
export type {
  MigrateOptions,
  MigrationEnd,
  MigrationPlan,
  MigrationResult,
  MigrationStep,
  MigrationUpdate,
} from '../features/migration/steps/types.ts'
export type { RecoverOptions } from '../features/recovery/recover-channel.ts'
export type { ChannelSnapshots } from '../features/snapshots/channel-snapshots.ts'
export type { StateEntry } from '../features/snapshots/format.ts'
export type {
  JoinBySnapshotOptions,
  LedgerSnapshot,
  SnapshotProgress,
} from '../features/snapshots/ledger-snapshot.ts'
export type { SnapshotReader, SnapshotSource } from '../features/snapshots/snapshot-reader.ts'
export type {
  Advice,
  AssessedNode,
  ChainAgreement,
  ChaincodeStatus,
  ChannelFinding,
  ChannelNode,
  ChannelStatus,
  FindingKind,
  NodeDetails,
  RemedyStep,
  StatusCaller,
} from '../features/status/channel-status.ts'
export type { OrderingStatus, PeerChannelStatus } from '../features/status/node-status.ts'
export type { BackupOptions, RestoreOptions } from '../features/upkeep/backup/backup.ts'
export type { BackedUpChannel } from '../features/upkeep/backup/contents.ts'
export type { RestoreReport } from '../features/upkeep/backup/restore-node.ts'
export type { RebuildProgress, RebuiltChannel } from '../features/upkeep/rebuild/rebuild-channel.ts'
export type { RebuildOptions, RebuildReport } from '../features/upkeep/rebuild/rebuild-state.ts'
export type { ScrubStatus } from '../features/upkeep/scrub/scrubber.ts'
export type { ExportSnapshotOptions } from '../features/upkeep/verify/export-snapshot.ts'
export type { Difference, DifferenceKind, VerifyProgress } from '../features/upkeep/verify/report.ts'
export type { VerifyFolderOptions } from '../features/upkeep/verify/verify-folder.ts'
export type { InspectedLedger } from '../inspect/inspected-ledger.ts'
export type { ReplayDifference } from '../inspect/replay/differences.ts'
export type { ReplayResult } from '../inspect/replay/replay-transaction.ts'
export type { MissingSignatures } from '../inspect/update-preview.ts'
export type { RefusalReason } from '../ledger-tools/receipts/read-receipt.ts'
export type { ReceiptTrustOptions } from '../ledger-tools/receipts/trust.ts'
export type { ReceiptParty, VerifyReceiptOptions } from '../ledger-tools/receipts/verify-receipt.ts'
export type { SetAside } from '../ledger-tools/set-aside.ts'
export type { CertificateSummary, ConfigBlockSummary, MemberSummary } from '../network/consortium/config-block.ts'
export type { FoundChannelOptions } from '../network/consortium/found-channel.ts'
export type { JoinChannelOptions, JoinedChannel } from '../network/consortium/join-channel.ts'
export type { NamedNetworkOptions, PluginKeys, TypedPlugins } from '../network/create-network.ts'
export type { DeployedChaincode } from '../network/deployment/network-chaincodes.ts'
export type { UpdateOptions, UpdateResult } from '../network/handles/channel-handle.ts'
export type { NodeStatus, OrdererStatus, PeerStatus } from '../network/handles/node-handles.ts'
export type { ReplayOptions } from '../network/handles/replay.ts'
export type { AddPeerOptions } from '../network/hosting/node-launcher.ts'
export type { NetworkSnapshot, NetworkStatus } from '../network/network.ts'
export type { ParticipationInfo } from '../nodes/onboarding/participation.ts'
export type { LocalUser } from '../nodes/service-plugins/peer-host.ts'
export type { ServiceProgress, ServiceStatus } from '../nodes/service-plugins/service.ts'
export type { PrometheusMetrics } from '../observability/metrics.ts'
export type { LogOptions } from '../observability/pino-logger.ts'
export type { BundleNode, OrganizationBundle } from '../pki/bundle.ts'
export type { MemberOptions } from '../pki/identities.ts'
