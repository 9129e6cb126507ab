// `@heddle/core/testing`: what conformance suites and simulators build nodes from. It has no stability guarantee.

export { type KnownNode, MspAdmission, type MspAdmissionDeps } from './adapters/admission/msp-admission.ts'
export { BlockFileStore } from './adapters/block-store/block-file-store.ts'
export type { BlockIndex, IndexEntry } from './adapters/block-store/block-index.ts'
export { fileDisk } from './adapters/disk/file-disk.ts'
export { type MemoryDisk, memoryDisk } from './adapters/disk/memory-disk.ts'
export { DeliverDissemination } from './adapters/dissemination/deliver-dissemination.ts'
export { manualClock, systemClock } from './adapters/environment/clock.ts'
export { InProcessHub } from './adapters/environment/in-process-transport.ts'
export { MemoryMetrics } from './adapters/environment/metrics.ts'
export { noMetrics } from './adapters/environment/metrics-decorators.ts'
export { seededRandom } from './adapters/environment/random.ts'
export { silentLogger } from './adapters/environment/silent-logger.ts'
export { MemoryHistory } from './adapters/history/memory-history.ts'
export { X509IdentityProvider } from './adapters/identity/x509-identity-provider.ts'
export { explainLeaderMessage } from './adapters/leader-protocol/explain-message.ts'
export { InlineSignaturePool } from './adapters/signature-pool/inline-signature-pool.ts'
export { createSignaturePool } from './adapters/signature-pool/threaded-signature-pool.ts'
export { MemoryStateDB } from './adapters/state-db/memory/memory-state-db.ts'
export type { ChannelConfig } from './channel/config/channel-config.ts'
export { channelConfigFrom, channelConfigFromBlock } from './channel/config/load-config.ts'
export { setConsensusMetadata } from './channel/genesis/consensus-metadata.ts'
export type { BatchLimits, ChannelDefinition } from './channel/genesis/definition.ts'
export { genesisBlock } from './channel/genesis/genesis-block.ts'
export { computeConfigUpdate } from './channel/update/compute-update.ts'
export { applyConfigUpdate } from './channel/update/config-transaction.ts'
export {
  addConsenter,
  removeConsenter,
  setBatchSize,
  setConsensusType,
  setConsenterIdentity,
  setConsenterMapping,
  setMaintenance,
} from './channel/update/edit-config.ts'
export { readConsenterMapping } from './channel/update/edit-consenters.ts'
export { configEnvelope, configUpdateEnvelope, signConfigUpdate } from './channel/update/sign-update.ts'
export { QuorumBroadcaster } from './client/orderers/quorum-broadcaster.ts'
export { localNodes } from './compose/nodes/local-nodes.ts'
export { openOrdererChannel, openPeerChannel } from './compose/standalone.ts'
export type { OrderingHost } from './flow/order/ordering-host.ts'
export { pemBlock } from './model/pem.ts'
export { MAX_COMBINED_PRINCIPAL_DEPTH, MAX_COMBINED_PRINCIPALS, MAX_IDENTITY_BYTES } from './model/protocol-limits.ts'
export { OrdererHeightTracker } from './node/peer/orderer-height-tracker.ts'
export type { PeerChannel } from './node/peer/peer-channel.ts'
export { Broadcaster, serveEnvelopes } from './node/rpc/broadcaster.ts'
export { RemoteOrderer } from './node/rpc/orderer-over-transport.ts'
export { DiskError } from './ports/disk-errors.ts'
export type { Membership } from './ports/identity.ts'
