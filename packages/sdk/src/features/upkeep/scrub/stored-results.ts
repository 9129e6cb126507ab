// A peer stores two things with a block that no orderer signs: the validation codes and the commit hash.

import { Block } from '@heddle/api/ledger'
import { BlockMetadataIndex } from '@heddle/api/model'
import { commitHash, commitHashIn } from '@heddle/core/internal/commit/commit-hash'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import type { UpdateBatch } from '@heddle/core/internal/validate/update-batch'

/** The result of a block. */
export interface BlockOutcome {
  readonly flags: Uint8Array
  readonly updates: UpdateBatch
}

export const flagsOf = (block: Block): Uint8Array => block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)

/** Returns the commit hash that a block gets after another, as in `PeerLedger.commit`. */
export async function hashAfter(previous: Uint8Array, block: Block, { flags, updates }: BlockOutcome): Promise<Uint8Array> {
  return block.number === 1 || previous.length > 0 ? commitHash(flags, updates, previous) : previous
}

/** @param previous the block before, or else the base snapshot. The genesis block has neither. */
export function hashBefore(previous: Block | SnapshotInfo | undefined): Uint8Array {
  return previous instanceof Block ? commitHashIn(previous) : Buffer.from(previous?.commitHash ?? '', 'hex')
}
