// `@heddle/core/host`: what programs that host nodes use, such as the CLI and Fabric's gRPC services. Applications do not need it.

export { openLedgerFolder } from './adapters/block-store/offline/ledger-folder.ts'
export type { StoredBlock } from './adapters/block-store/offline/stored-block.ts'
export { takeLock } from './adapters/disk/folder-lock.ts'
export { openSnapshotFolder } from './adapters/disk/snapshot-folder.ts'
export { createFileAtomic, writeFileAtomic } from './adapters/disk/write-file.ts'
export { type EventLoop, type FairScheduler, requestScheduler } from './adapters/environment/fair-scheduler.ts'
export { countRefusal } from './adapters/environment/metrics-decorators.ts'
export { decodeError, encodeError } from './adapters/environment/wire-error.ts'
export { supersedes as supersedesRevocationList } from './adapters/identity/revocation-list.ts'
export type { Definition, DefinitionParameters } from './admin/chaincode/definition-parameters.ts'
export {
  type Approval,
  type ApprovalStatus,
  type CommittedDefinition,
  type InstalledPackage,
  LifecycleClient,
} from './admin/chaincode/lifecycle-client.ts'
export {
  describeChange,
  type LedgerSettings,
  type NamedSettings,
  settingChange,
  settingChanges,
  upgradedSettings,
} from './admin/chaincode/upgrade.ts'
export { checkConfigEdit, previewConfigUpdate, readChannelConfig } from './admin/check-config-edit.ts'
export { findUpdate, type SignedUpdate, signUpdate, submitUpdate, updateEnvelope } from './admin/config-update.ts'
export type { ChannelConnection, LifecycleCalls } from './admin/connection.ts'
export { lastConfigOf } from './channel/block/block-metadata.ts'
export { type ConfigChain, ConfigHistory } from './channel/config/config-history.ts'
export { withListsFromChain } from './channel/config/earlier-lists.ts'
export { endpointsOf, hasAllLists, isAddress, listsIn, type NodeLists, withEarlierLists } from './channel/config/listed-nodes.ts'
export { groupNameOf, mspIdsIn } from './channel/config/msp-ids.ts'
export { keyFingerprint, privateKeyFingerprint } from './channel/config/raft-consenters.ts'
export { tlsAuthoritiesOf } from './channel/config/tls-authorities.ts'
export { fewestSignatures } from './channel/policy/fewest-signatures.ts'
export { computeConfigUpdate } from './channel/update/compute-update.ts'
export { forced, isForced } from './channel/update/force.ts'
export { hasPrecondition } from './channel/update/precondition.ts'
export { configUpdateEnvelope, type HeaderSeed, signConfigUpdate, signedEnvelope } from './channel/update/sign-update.ts'
export type { CommitOutcome, EventsCall, PreparedTransaction, ProposalCall, StatusCall, SubmitCall } from './client/connection.ts'
export { encodeProposal, type ProposalFields } from './client/encode-proposal.ts'
export { checkNames, DEFAULT_TIMEOUTS } from './client/options.ts'
export type { BroadcastEndpoint, ConsenterNodes } from './client/orderers/broadcast-endpoint.ts'
export { QUEUED } from './client/orderers/broadcast-endpoint.ts'
export { QuorumBroadcaster, type QuorumTarget } from './client/orderers/quorum-broadcaster.ts'
export { preparedTransaction } from './client/prepared-transaction.ts'
export { resolveModule } from './compose/plugins/builtin-plugins.ts'
export { pluginSpecifiers } from './compose/plugins/find-plugin.ts'
export { loadPlugins } from './compose/plugins/load-plugins.ts'
export type { LoadedService, NetworkPlugins } from './compose/plugins/network-plugins.ts'
export { projectType } from './compose/plugins/project-type.ts'
export { Cancellation } from './concurrency/cancellation.ts'
export { type Deadline, Deadlines, type Expiring, within } from './concurrency/deadlines.ts'
export { nodesOnChannel } from './config/channel-nodes.ts'
export { checkShape, type Problem, pathText } from './config/check-shape.ts'
export { readCollectionsFile } from './config/collections.ts'
export { DEFAULTS } from './config/defaults.ts'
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
} from './config/definition.ts'
export { editorSchema, type SchemaPlugin } from './config/editor-schema.ts'
export type { FabricChannelConfig } from './config/fabric-channel.ts'
export { advertisedHosts, serviceHosts } from './config/listeners.ts'
export { readConfigFile } from './config/load-file.ts'
export { resolveConfig } from './config/resolve-config.ts'
export type { Schema } from './config/schema-parts.ts'
export { variablesIn } from './config/variables.ts'
export type { CollectionRecord } from './flow/commit/collection-history.ts'
export { type ChaincodePackage, parseChaincodePackage } from './flow/lifecycle/packages/chaincode-package.ts'
export { configuredPackageId } from './flow/lifecycle/packages/configured-package.ts'
export {
  STATE_CHAINCODE,
  type StateRecord,
  type StateRequest,
  type StateResponse,
} from './flow/lifecycle/system-chaincode/state-chaincode.ts'
export { isForkedNamespace } from './flow/snapshot/fork.ts'
export type { StateEntry } from './flow/snapshot/format.ts'
export type { SnapshotReader, SnapshotSource } from './flow/snapshot/snapshot-reader.ts'
export { describeMissing, missingInAny, type UpdatePreview } from './inspect/update-preview.ts'
export { captureNode, type NodeCapture } from './ledger-tools/backup/capture-node.ts'
export { type BackedUpChannel, type BackupFile, type BackupInfo, isBackupPath } from './ledger-tools/backup/contents.ts'
export { BackupError } from './ledger-tools/backup/errors.ts'
export { type RecoverOptions, type RecoveryPlan, recoverChannel } from './ledger-tools/backup/recover-channel.ts'
export { type RestoreReport, restoreNode } from './ledger-tools/backup/restore-node.ts'
export { retryFatalBlock } from './ledger-tools/backup/retry-block.ts'
export type { SetAside } from './ledger-tools/backup/set-aside.ts'
export {
  type CheckedChain,
  checkChain,
  type ImportedLedger,
  type ImportLedgersOptions,
  importLedgers,
  type LedgerSource,
} from './ledger-tools/import/import-ledger.ts'
export { RebuildError } from './ledger-tools/rebuild/errors.ts'
export type { RebuildProgress, RebuiltChannel } from './ledger-tools/rebuild/rebuild-channel.ts'
export { type RebuildOptions, type RebuildReport, rebuildState } from './ledger-tools/rebuild/rebuild-state.ts'
export { storedConfigBlock } from './ledger-tools/stored-config.ts'
export { verifyPeer } from './ledger-tools/verify/verify-peer.ts'
export { formatAddress, isLoopbackAddress, isWildcardAddress, parseAddress } from './model/address.ts'
export { type ErrorEntry, errorCatalog } from './model/errors.ts'
export { hasPrivateKey } from './model/pem.ts'
export { applicationOrganizationOf, genesisNodesOf, ordererOrganizationOf } from './network/bundle-definitions.ts'
export { channelAddresses, listedNodes } from './network/channel-definition.ts'
export { listMspMembers } from './network/consortium/adopt-msp-folder.ts'
export { checkServable } from './network/consortium/check-fabric-channel.ts'
export { summarizeCertificate, validateConfigBlock } from './network/consortium/config-block.ts'
export { describeOrderers } from './network/consortium/describe-orderers.ts'
export type { NetworkCertificates, RenewableCertificate } from './network/network-certificates.ts'
export { blockSignerProblems, withOrderersAsBlockSigners } from './network/review-block-signers.ts'
export { openStoredCas, readTlsRoot, type StoredCa } from './network/stored-ca.ts'
export { commonNameOf, type LedgerNode, nodesOf } from './node/channel-nodes.ts'
export type { OrdererApi } from './node/orderer/orderer-api.ts'
export type { DiscoveredOrganization, Discovery } from './node/peer/discovery/discovery.ts'
export type { EndorsementDescriptor, KnownPeer } from './node/peer/discovery/endorsers.ts'
export type { PeerAdministration } from './node/peer/endorser-options.ts'
export type { PeerApi, ReadResource, SnapshotAdministration } from './node/peer/peer-api.ts'
export type { PeerServiceHost } from './node/peer/service-plugins/service.ts'
export type { PeerState, PublicEndpoint } from './node/peer-state.ts'
export { pkiIdOf, signedPeerState } from './node/peer-state.ts'
export type { Bridge, BridgeHost, ForeignNode, PushedWriteSet, SharedChannel, WriteSetDigest } from './node/rpc/bridge.ts'
export { assessChannel } from './node/status/assess-channel.ts'
export type {
  ChannelObservation,
  EndorsementForecast,
  ForecastPeer,
  GatewayObservation,
  ObservedNode,
} from './node/status/channel-status.ts'
export { knownProblem } from './node/status/node-progress.ts'
export { consenterStep } from './node/status/recovery-advice.ts'
export { maintenanceRemedy } from './node/status/remedies.ts'
export { commandStep, describeAdvice, whileStopped } from './node/status/remedy-steps.ts'
export { readTlsPair } from './pki/adopted-folder.ts'
export { coversHost } from './pki/adopted-nodes.ts'
export { checkBundles } from './pki/bundle.ts'
export type { AuthorityEnvironment, AuthorityOptions, AuthorityRecord } from './pki/ca/certification.ts'
export type { MspDefinition, NodeOus } from './pki/ca/msp-definition.ts'
export { type LocalMsp, readMspFolder, replaceMspIdentity, writeMspFolder } from './pki/ca/msp-folder.ts'
export { type ClientTls, openClientTls } from './pki/client-tls.ts'
export { isP256 } from './pki/cluster-key.ts'
export type { Member } from './pki/identities.ts'
export { memberPath, type OrganizationKind, organizationPath } from './pki/organization-path.ts'
export { type RenewedPair, readRenewed, writeRenewed } from './pki/renewed-keys.ts'
export { storeJoined } from './pki/stored-genesis.ts'
export { createSharedAuthority, newTlsAuthority, openTlsAuthority, type TlsAuthority } from './pki/tls-authority.ts'
export { DataFolder } from './storage/data-folder.ts'
