import type { BlockStore } from '@heddle/api/block-store'
import type { SnapshotReader } from '../snapshot/snapshot-reader.ts'
import { intactBlock } from './block-repair.ts'

/**
 * Prunes the base snapshot's own block if that is damaged. It cannot be repaired, because only the state before it could confirm its validation
 * codes. A peer that has joined by the snapshot lacks it too. No commit may be in flight.
 */
export async function dropDamagedBaseBlock(
  blocks: BlockStore,
  base: SnapshotReader | undefined,
  found: (finding: string) => Promise<void>,
): Promise<void> {
  if (base === undefined || base.info.block !== blocks.first) return
  const { block, blockHash } = base.info
  if (block >= blocks.height || (await intactBlock(blocks, block)) !== undefined) return
  await found(`block ${block} was damaged, and is pruned, because the base snapshot stands in for it`)
  await blocks.startAt!({ first: block + 1, previousHash: Buffer.from(blockHash, 'hex') }, () => base.transactionIds())
}
