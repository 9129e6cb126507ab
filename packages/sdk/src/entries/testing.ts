// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk/testing` is internal. It has what the testkit's conformance suites and simulators build nodes from.

export { setConsensusMetadata } from '@heddle/api/internal/channel/consensus-metadata'
export { pemBlock } from '@heddle/api/internal/model/pem'
export {
  MAX_COMBINED_PRINCIPAL_DEPTH,
  MAX_COMBINED_PRINCIPALS,
  MAX_IDENTITY_BYTES,
} from '@heddle/api/internal/model/protocol-limits'
export { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
export { kitFormats } from '@heddle/consensus-kit/internal/kit-formats'
export { verifyBlockAfter } from '@heddle/core/internal/channel/block/block-acceptance'
export type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
export { channelConfigFrom, channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
export type { BatchLimits } from '@heddle/core/internal/channel/genesis/definition'
export { genesisBlock } from '@heddle/core/internal/channel/genesis/genesis-block'
export { computeConfigUpdate } from '@heddle/core/internal/channel/update/compute-update'
export { applyConfigUpdate } from '@heddle/core/internal/channel/update/config-transaction'
export { readConsenterMapping } from '@heddle/core/internal/channel/update/edit-consenters'
export { configEnvelope, configUpdateEnvelope, signConfigUpdate } from '@heddle/core/internal/channel/update/sign-update'
export { DeliverDissemination } from '@heddle/core/internal/deliver/peer/deliver-dissemination'
export { OrdererHeightTracker } from '@heddle/core/internal/deliver/peer/orderer-height-tracker'
export { QuorumBroadcaster } from '@heddle/core/internal/gateway/broadcast/quorum-broadcaster'
export type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
export type { OrderingHost } from '@heddle/core/internal/order/ordering-host'
export { type KnownNode, MspAdmission, type MspAdmissionDeps } from '@heddle/identity-x509/internal/admission/msp-admission'
export { InlineSignaturePool } from '@heddle/identity-x509/internal/signature-pool/inline-signature-pool'
export { createSignaturePool } from '@heddle/identity-x509/internal/signature-pool/threaded-signature-pool'
export { BlockFileStore } from '@heddle/storage/internal/block-store/block-file-store'
export type { BlockIndex, IndexEntry } from '@heddle/storage/internal/block-store/block-index'
export { fileDisk } from '@heddle/storage/internal/disk/file-disk'
export type { MemoryDisk } from '@heddle/storage/internal/disk/memory-disk'
export { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
export { MemoryHistory } from '@heddle/storage/internal/history/memory-history'
export { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
export {
  addConsenter,
  removeConsenter,
  setBatchSize,
  setConsensusType,
  setConsenterIdentity,
  setConsenterMapping,
  setMaintenance,
} from '../channel-config/edit-config.ts'
export { openOrdererChannel, openPeerChannel } from '../compose/standalone.ts'
export { localNodes } from '../nodes/local-nodes.ts'
export { MemoryMetrics } from '../observability/metrics.ts'
export { Broadcaster, serveEnvelopes } from '../rpc/broadcaster.ts'
export { RemoteOrderer } from '../rpc/orderer-over-transport.ts'
