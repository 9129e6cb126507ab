// The declarations use Node's types, which TypeScript 6 and later do not load by default.
/// <reference types="node" preserve="true" />

// `@heddle/sdk/admin`: what operators use to found, join and update channels, to back up, restore, recover and verify nodes, and to verify receipts.

import './version-check.ts'

export { ChannelError, ConfigUpdateError, PolicyError } from '@heddle/api/internal/channel/errors'
export { parseSignaturePolicy, signaturePolicyToString } from '@heddle/core/internal/channel/policy/policy-text'
/** Changes to a decoded channel configuration, for `channel.update`. */
export * as configEdits from '@heddle/core/internal/channel/update/edit-config'
export { SnapshotError } from '@heddle/core/internal/flow/snapshot/errors'
export { ConsortiumError } from '@heddle/core/internal/node/consortium-errors'
export { mspConfig } from '@heddle/identity-x509/internal/ca/msp-definition'
export { type PreparedUpdate, type PrepareUpdateOptions, prepareUpdate } from '../governance/prepare-update.ts'
export { backUpNode, checkBackup, restoreNode } from '../ledger-tools/backup/backup.ts'
export type { BackupInfo } from '../ledger-tools/backup/contents.ts'
export { BackupError } from '../ledger-tools/backup/errors.ts'
export type { RecoveryPlan } from '../ledger-tools/backup/recover-channel.ts'
export { recoverChannel } from '../ledger-tools/backup/recover-channel.ts'
export { retryFatalBlock } from '../ledger-tools/backup/retry-block.ts'
export { VerifyError } from '../ledger-tools/offline/errors.ts'
export { correctLedger } from '../ledger-tools/rebuild/correct-ledger.ts'
export { RebuildError } from '../ledger-tools/rebuild/errors.ts'
export { rebuildState } from '../ledger-tools/rebuild/rebuild-state.ts'
export { type ReceiptTrust, receiptTrust } from '../ledger-tools/receipts/trust.ts'
export { type VerifiedReceipt, verifyReceipt } from '../ledger-tools/receipts/verify-receipt.ts'
export { exportSnapshot } from '../ledger-tools/verify/export-snapshot.ts'
export type { VerifyReport } from '../ledger-tools/verify/report.ts'
export { verifyFolder } from '../ledger-tools/verify/verify-folder.ts'
export { verifyPeer } from '../ledger-tools/verify/verify-peer.ts'
export { adoptMspFolder } from '../network/consortium/adopt-msp-folder.ts'
export { inspectConfigBlock } from '../network/consortium/config-block.ts'
export { exportBundle } from '../network/consortium/export-bundle.ts'
export { foundChannel } from '../network/consortium/found-channel.ts'
export { joinChannel } from '../network/consortium/join-channel.ts'
export { nodeListEdit } from '../network/consortium/node-list-edit.ts'
export { parseBundle, readBundle } from '../pki/bundle.ts'
