// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk/host`: what programs that host nodes use, such as the CLI and Fabric's gRPC services. Applications do not need it.

import './version-check.ts'

export { type HeaderSeed, signedEnvelope } from '@heddle/api/internal/channel/signed-envelope'
export { Cancellation } from '@heddle/api/internal/concurrency/cancellation'
export { type Deadline, Deadlines, type Expiring, within } from '@heddle/api/internal/concurrency/deadlines'
export type { Problem, Schema } from '@heddle/api/internal/config/check-shape'
export { nearest } from '@heddle/api/internal/config/nearest'
export { variablesIn } from '@heddle/api/internal/config/variables'
export { DataFolder } from '@heddle/api/internal/files/data-folder'
export { formatAddress, isLoopbackAddress, isWildcardAddress, parseAddress } from '@heddle/api/internal/model/address'
export { hasPrivateKey } from '@heddle/api/internal/model/pem'
export type { EventLoop, FairScheduler } from '@heddle/api/internal/transport/fair-scheduler'
export { type ErrorEntry, errorCatalog } from '@heddle/api/model'
export { countRefusal, decodeError, encodeError, requestScheduler } from '@heddle/api/transport'
export { findOrganization } from '@heddle/client/internal/connect/names'
export type {
  CommitOutcome,
  EventsCall,
  PreparedTransaction,
  ProposalCall,
  StatusCall,
  StepCall,
  SubmitCall,
} from '@heddle/client/internal/gateway/connection'
export { encodeProposal, type ProposalFields } from '@heddle/client/internal/gateway/encode-proposal'
export { DEFAULT_TIMEOUTS } from '@heddle/client/internal/gateway/options'
export { preparedTransaction } from '@heddle/client/internal/gateway/prepared-transaction'
export type { GatewayPeer } from '@heddle/client/internal/grpc/failover'
export type { GrpcEndpoint, UserTls } from '@heddle/client/internal/grpc/grpc-channel'
export type { HttpProxy } from '@heddle/client/internal/grpc/proxy'
export { type BroadcastEndpoint, type ConsenterNodes, QUEUED } from '@heddle/core/internal/broadcast/broadcast-endpoint'
export { QuorumBroadcaster, type QuorumTarget } from '@heddle/core/internal/broadcast/quorum-broadcaster'
export { lastConfigOf } from '@heddle/core/internal/channel/block/block-metadata'
export { pluginCapabilities } from '@heddle/core/internal/channel/config/capabilities'
export { type ConfigChain, ConfigHistory } from '@heddle/core/internal/channel/config/config-history'
export { withListsFromChain } from '@heddle/core/internal/channel/config/earlier-lists'
export {
  endpointsOf,
  hasAllLists,
  isAddress,
  listsIn,
  type NodeLists,
  withEarlierLists,
} from '@heddle/core/internal/channel/config/listed-nodes'
export { groupNameOf, mspIdsIn } from '@heddle/core/internal/channel/config/msp-ids'
export { keyFingerprint, privateKeyFingerprint } from '@heddle/core/internal/channel/config/raft-consenters'
export { tlsAuthoritiesOf } from '@heddle/core/internal/channel/config/tls-authorities'
export { fewestSignatures } from '@heddle/core/internal/channel/policy/fewest-signatures'
export { computeConfigUpdate } from '@heddle/core/internal/channel/update/compute-update'
export { forced, isForced } from '@heddle/core/internal/channel/update/force'
export { hasPrecondition } from '@heddle/core/internal/channel/update/precondition'
export { configUpdateEnvelope, signConfigUpdate } from '@heddle/core/internal/channel/update/sign-update'
export { pluginSpecifiers } from '@heddle/core/internal/compose/plugins/find-plugin'
export type { LoadedService, NetworkPlugins } from '@heddle/core/internal/compose/plugins/network-plugins'
export { readCollectionsFile } from '@heddle/core/internal/config/collections'
export { DEFAULTS } from '@heddle/core/internal/config/defaults'
export type {
  AuthorityConfig,
  BatchConfig,
  ChaincodeConfig,
  ChaincodeServerConfig,
  ChannelMembers,
  Listener,
  NodeAddressConfig,
  OrdererOrganizationConfig,
  OrganizationConfig,
  ServiceConfig,
} from '@heddle/core/internal/config/definition'
export type { FabricChannelConfig } from '@heddle/core/internal/config/fabric-channel'
export type { CollectionRecord } from '@heddle/core/internal/flow/commit/collection-history'
export { type ChaincodePackage, parseChaincodePackage } from '@heddle/core/internal/flow/lifecycle/packages/chaincode-package'
export { configuredPackageId } from '@heddle/core/internal/flow/lifecycle/packages/configured-package'
export {
  STATE_CHAINCODE,
  type StateRecord,
  type StateRequest,
  type StateResponse,
} from '@heddle/core/internal/flow/lifecycle/system-chaincode/state-chaincode'
export { isForkedNamespace } from '@heddle/core/internal/flow/snapshot/fork'
export type { StateEntry } from '@heddle/core/internal/flow/snapshot/format'
export type { SnapshotReader, SnapshotSource } from '@heddle/core/internal/flow/snapshot/snapshot-reader'
export type { OrdererApi } from '@heddle/core/internal/node/orderer/orderer-api'
export type { DiscoveredOrganization, Discovery } from '@heddle/core/internal/node/peer/discovery/discovery'
export type { EndorsementDescriptor, KnownPeer } from '@heddle/core/internal/node/peer/discovery/endorsers'
export type { PeerAdministration } from '@heddle/core/internal/node/peer/endorser-options'
export type { PeerApi, ReadResource, SnapshotAdministration } from '@heddle/core/internal/node/peer/peer-api'
export type { PeerServiceHost } from '@heddle/core/internal/node/peer/service-plugins/service'
export { type PeerState, type PublicEndpoint, pkiIdOf, signedPeerState } from '@heddle/core/internal/node/peer-state'
export type {
  ChannelObservation,
  EndorsementForecast,
  ForecastPeer,
  GatewayObservation,
  ObservedNode,
} from '@heddle/core/internal/node/status/channel-status'
export { commandStep, describeAdvice, whileStopped } from '@heddle/core/internal/node/status/remedy-steps'
export type { AuthorityEnvironment, AuthorityOptions, AuthorityRecord } from '@heddle/identity-x509/internal/ca/certification'
export { supersedes as supersedesRevocationList } from '@heddle/identity-x509/internal/msp/revocation-list'
export { createScreenedServer } from '@heddle/identity-x509/tls'
export { takeLock } from '@heddle/storage/internal/disk/folder-lock'
export { createFileAtomic, writeFileAtomic } from '@heddle/storage/internal/disk/write-file'
export type { Definition, DefinitionParameters } from '../admin/chaincode/definition-parameters.ts'
export {
  type Approval,
  type ApprovalStatus,
  type CommittedDefinition,
  type InstalledPackage,
  LifecycleClient,
} from '../admin/chaincode/lifecycle-client.ts'
export { type ReadDefaultDeps, withReadDefault } from '../admin/chaincode/member-only-read.ts'
export {
  describeChange,
  type LedgerSettings,
  type NamedSettings,
  settingChange,
  settingChanges,
  upgradedSettings,
} from '../admin/chaincode/upgrade.ts'
export { checkConfigEdit, previewConfigUpdate, readChannelConfig } from '../admin/check-config-edit.ts'
export { findUpdate, type SignedUpdate, signUpdate, submitUpdate, updateEnvelope } from '../admin/config-update.ts'
export type { ChannelConnection, LifecycleCalls } from '../admin/connection.ts'
export { nodeIdentityCheck, reachableAddress, userTls } from '../clients/listener.ts'
export { certificateIn, hasUser, hasUsers, mspFolderOf, peerOf, signerIn, tlsRootIn } from '../clients/peers-and-users.ts'
export { resolveModule } from '../compose/plugins/builtin-plugins.ts'
export { loadPlugins } from '../compose/plugins/load-plugins.ts'
export { type IdentitySource, type OpenIdentity, openIdentity } from '../compose/plugins/open-identity.ts'
export { projectType } from '../compose/plugins/project-type.ts'
export { nodesOnChannel } from '../config/channel-nodes.ts'
export { editorSchema, type SchemaPlugin } from '../config/editor-schema.ts'
export { advertisedHosts, serviceHosts } from '../config/listeners.ts'
export { readConfigFile } from '../config/load-file.ts'
export { commonNameOf, type LedgerNode, nodesOf } from '../directory/channel-nodes.ts'
export { describeMissing, missingInAny, type UpdatePreview } from '../inspect/update-preview.ts'
export { captureNode, type NodeCapture } from '../ledger-tools/backup/capture-node.ts'
export { type BackedUpChannel, type BackupFile, type BackupInfo, isBackupPath } from '../ledger-tools/backup/contents.ts'
export { BackupError } from '../ledger-tools/backup/errors.ts'
export { type RecoverOptions, type RecoveryPlan, recoverChannel } from '../ledger-tools/backup/recover-channel.ts'
export { type RestoreReport, restoreNode } from '../ledger-tools/backup/restore-node.ts'
export { retryFatalBlock } from '../ledger-tools/backup/retry-block.ts'
export type { SetAside } from '../ledger-tools/backup/set-aside.ts'
export {
  type CheckedChain,
  checkChain,
  type ImportedLedger,
  type ImportLedgersOptions,
  importLedgers,
  type LedgerSource,
} from '../ledger-tools/import/import-ledger.ts'
export { openLedgerFolder } from '../ledger-tools/offline/ledger-folder.ts'
export type { StoredBlock } from '../ledger-tools/offline/stored-block.ts'
export { RebuildError } from '../ledger-tools/rebuild/errors.ts'
export type { RebuildProgress, RebuiltChannel } from '../ledger-tools/rebuild/rebuild-channel.ts'
export { type RebuildOptions, type RebuildReport, rebuildState } from '../ledger-tools/rebuild/rebuild-state.ts'
export { openSnapshotFolder } from '../ledger-tools/snapshot-folder.ts'
export { storedConfigBlock } from '../ledger-tools/stored-config.ts'
export { verifyPeer } from '../ledger-tools/verify/verify-peer.ts'
export { applicationOrganizationOf, genesisNodesOf, ordererOrganizationOf } from '../network/channels/bundle-definitions.ts'
export { channelAddresses, listedNodes } from '../network/channels/channel-definition.ts'
export { blockSignerProblems, withOrderersAsBlockSigners } from '../network/channels/review-block-signers.ts'
export { listMspMembers } from '../network/consortium/adopt-msp-folder.ts'
export { checkServable } from '../network/consortium/check-fabric-channel.ts'
export { summarizeCertificate, validateConfigBlock } from '../network/consortium/config-block.ts'
export { describeOrderers } from '../network/consortium/describe-orderers.ts'
export { garbageCollector, monitorOverload } from '../network/health/overload-monitor.ts'
export type { NetworkCertificates, RenewableCertificate } from '../network/identities/network-certificates.ts'
export { openStoredCas, type StoredCa } from '../network/identities/stored-ca.ts'
export { hostOf } from '../network/network-host.ts'
export { readTlsPair } from '../pki/adopted-folder.ts'
export { coversHost } from '../pki/adopted-nodes.ts'
export { checkBundles } from '../pki/bundle.ts'
export type { ClientTls } from '../pki/client-tls.ts'
export { isNodeKey } from '../pki/cluster-key.ts'
export type { Member } from '../pki/identities.ts'
export { type LocalMsp, readMspFolder, replaceMspIdentity, writeMspFolder } from '../pki/msp-folder.ts'
export { memberPath, type OrganizationKind, organizationPath } from '../pki/organization-path.ts'
export { type RenewedPair, readRenewed, writeRenewed } from '../pki/renewed-keys.ts'
export { storeJoined } from '../pki/stored-genesis.ts'
export { createSharedAuthority, newTlsAuthority, openTlsAuthority, type TlsAuthority } from '../pki/tls-authority.ts'
export type { Bridge, BridgeHost, ForeignNode, PushedWriteSet, SharedChannel, WriteSetDigest } from '../rpc/bridge.ts'
export { assessChannel } from '../status/assess-channel.ts'
export { consenterStep } from '../status/recovery-advice.ts'
export { maintenanceRemedy } from '../status/remedies.ts'
