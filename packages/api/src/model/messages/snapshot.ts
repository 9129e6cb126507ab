// Messages of peer/snapshot.proto.
import { bytes, embed, repeated, string, uint64 } from '../protobuf/field.ts'
import { type Infer, message } from '../protobuf/message.ts'
import { SignatureHeader } from './common.ts'

/** A request to take or cancel a snapshot. Block number 0 means the last committed block. */
export const SnapshotRequest = message('protos.SnapshotRequest', {
  signatureHeader: embed(1, SignatureHeader),
  channelId: string(2),
  blockNumber: uint64(3),
})
export type SnapshotRequest = Infer<typeof SnapshotRequest>

/** A serialized SnapshotRequest with its signature. A query is a request without a block number. */
export const SignedSnapshotRequest = message('protos.SignedSnapshotRequest', {
  request: bytes(1),
  signature: bytes(2),
})
export type SignedSnapshotRequest = Infer<typeof SignedSnapshotRequest>

export const QueryPendingSnapshotsResponse = message('protos.QueryPendingSnapshotsResponse', {
  blockNumbers: repeated(uint64(1)),
})
export type QueryPendingSnapshotsResponse = Infer<typeof QueryPendingSnapshotsResponse>
