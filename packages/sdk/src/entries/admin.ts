// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk/admin`: what operators use to found, join and update channels, to back up, restore, recover and verify nodes, and to verify receipts.

import './version-check.ts'

export { ChannelError, ConfigUpdateError, PolicyError } from '@heddle/api/internal/channel/errors'
export { parseSignaturePolicy, signaturePolicyToString } from '@heddle/core/internal/channel/policy/policy-text'
export { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
export { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
/** Changes to a decoded channel configuration, for `channel.update`. */
export * as configEdits from '../channel-config/edit-config.ts'
export type { RecoveryPlan } from '../features/recovery/recover-channel.ts'
export { recoverChannel } from '../features/recovery/recover-channel.ts'
export { SnapshotError } from '../features/snapshots/errors.ts'
export { backUpNode, checkBackup, restoreNode } from '../features/upkeep/backup/backup.ts'
export type { BackupInfo } from '../features/upkeep/backup/contents.ts'
export { retryFatalBlock } from '../features/upkeep/backup/retry-block.ts'
export { correctLedger } from '../features/upkeep/rebuild/correct-ledger.ts'
export { RebuildError } from '../features/upkeep/rebuild/errors.ts'
export { rebuildState } from '../features/upkeep/rebuild/rebuild-state.ts'
export { exportSnapshot } from '../features/upkeep/verify/export-snapshot.ts'
export type { VerifyReport } from '../features/upkeep/verify/report.ts'
export { verifyFolder } from '../features/upkeep/verify/verify-folder.ts'
export { verifyPeer } from '../features/upkeep/verify/verify-peer.ts'
export { type PreparedUpdate, type PrepareUpdateOptions, prepareUpdate } from '../governance/prepare-update.ts'
export { BackupError } from '../ledger-tools/backup-error.ts'
export { VerifyError } from '../ledger-tools/offline/errors.ts'
export { type ReceiptTrust, receiptTrust } from '../ledger-tools/receipts/trust.ts'
export { type VerifiedReceipt, verifyReceipt } from '../ledger-tools/receipts/verify-receipt.ts'
export { adoptMspFolder } from '../network/consortium/adopt-msp-folder.ts'
export { inspectConfigBlock } from '../network/consortium/config-block.ts'
export { exportBundle } from '../network/consortium/export-bundle.ts'
export { foundChannel } from '../network/consortium/found-channel.ts'
export { joinChannel } from '../network/consortium/join-channel.ts'
export { nodeListEdit } from '../network/consortium/node-list-edit.ts'
export { parseBundle, readBundle } from '../pki/bundle.ts'
