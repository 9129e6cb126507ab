import { errorFamily } from '@heddle/api'
import type { BlockStore } from '@heddle/api/block-store'

/** Errors in taking or reading a ledger snapshot. */
export class SnapshotError extends errorFamily('SnapshotError', {
  SNAPSHOT_UNREADABLE: {
    duty: 'fix-input',
    meaning: 'The folder is not a snapshot, or one of its files is missing or cannot be read.',
  },
  SNAPSHOT_DAMAGED: {
    duty: 'fix-input',
    meaning:
      "A file of the snapshot does not match its hash or is malformed. Copy the snapshot again, or take another. If it is in a peer's folder `base`, replace those files with an intact snapshot of the same block, or restore the peer.",
  },
  SNAPSHOT_FOREIGN: {
    duty: 'fix-input',
    meaning: 'The snapshot belongs to another channel or network, or does not have the expected hash.',
  },
  SNAPSHOT_BAD_REQUEST: {
    duty: 'fix-input',
    meaning:
      'The block is in the past or not in the ledger, the snapshot or request exists already or does not exist, or the output folder is not empty.',
  },
  SNAPSHOT_BUSY: {
    duty: 'retry',
    meaning:
      'The peer is joining a channel by another snapshot, too many snapshots wait to be written, or a service has yet to handle the blocks that would be pruned.',
  },
  SNAPSHOT_LEDGER_INVALID: {
    duty: 'tell-operator',
    meaning: 'The ledger fails verification, so no snapshot is exported from it. Use the ledger of another peer.',
  },
  SNAPSHOT_UNSUPPORTED: {
    duty: 'tell-operator',
    meaning:
      'The block store plugin lacks `startAt` or `transactionIds`, which snapshots need, or the state was written by a release without snapshots and must be rebuilt.',
  },
}) {}

/** @throws SnapshotError SNAPSHOT_UNSUPPORTED */
export function assertSupportsSnapshots(blocks: BlockStore): void {
  if (blocks.startAt === undefined || blocks.transactionIds === undefined)
    throw new SnapshotError('SNAPSHOT_UNSUPPORTED', "the peer's block store plugin does not support snapshots")
}
