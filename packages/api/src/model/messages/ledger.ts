// Messages of common/ledger.proto.
import { bytes, embed, uint64 } from '../protobuf/field.ts'
import { type Infer, message } from '../protobuf/message.ts'

/** The snapshot that a peer's chain starts after. */
export const BootstrappingSnapshotInfo = message('common.BootstrappingSnapshotInfo', {
  lastBlockInSnapshot: uint64(1),
})
export type BootstrappingSnapshotInfo = Infer<typeof BootstrappingSnapshotInfo>

/** Height and last two hashes of a chain. */
export const BlockchainInfo = message('common.BlockchainInfo', {
  height: uint64(1),
  currentBlockHash: bytes(2),
  previousBlockHash: bytes(3),
  bootstrappingSnapshotInfo: embed(4, BootstrappingSnapshotInfo),
})
export type BlockchainInfo = Infer<typeof BlockchainInfo>
