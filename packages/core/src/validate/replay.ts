import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { Block, TxRwSet } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import { BlockMetadataIndex, HeaderType } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { BlockState } from './block-state.ts'
import { writeChannelConfig } from './config-state.ts'
import { UpdateBatch } from './update-batch.ts'
import { applyWrites } from './write-rules.ts'

/**
 * Computes the updates of a stored block from its stored validation flags, without validating it again.
 *
 * @param state the state after the previous block
 */
export async function replay(block: Block, state: StateReader): Promise<UpdateBatch> {
  const flags = block.metadataAt(BlockMetadataIndex.TRANSACTIONS_FILTER)
  const endorsed = new Map<number, TxRwSet>()
  const updates = new UpdateBatch()
  const slices = new WorkSlices()
  for (let index = 0; index < block.data.length; index++) {
    // A genesis block may have no flags; it counts as valid.
    if ((flags[index] ?? TxValidationCode.VALID) !== TxValidationCode.VALID) continue
    const view = block.envelope(index)
    if (view.type === HeaderType.CONFIG) writeChannelConfig(view.data, { blockNumber: block.number, txNumber: index }, updates)
    else endorsed.set(index, await slices.run(view.transaction.actions[0]!.rwsetInSteps()))
  }
  const before = new BlockState(state)
  await before.loadWritten(endorsed.values())
  await before.loadRetained(endorsed.values())
  for (const [index, rwset] of endorsed)
    await slices.run(applyWrites(rwset, { blockNumber: block.number, txNumber: index }, before, updates))
  return updates
}
