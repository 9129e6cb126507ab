import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { type Block, type TxRwSet, TxValidationCode } from '@heddle/api/ledger'
import { HeaderType } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { BlockState } from '@heddle/core/internal/validate/block-state'
import { findConflict } from '@heddle/core/internal/validate/mvcc'
import { RangeBudget } from '@heddle/core/internal/validate/range-queries'
import { replay } from '@heddle/core/internal/validate/replay'
import { UpdateBatch } from '@heddle/core/internal/validate/update-batch'
import { applyWrites } from '@heddle/core/internal/validate/write-rules'
import { flagsOf } from './stored-results.ts'

const { VALID, MVCC_READ_CONFLICT, PHANTOM_READ_CONFLICT } = TxValidationCode
const DECIDED_BY_READS: readonly number[] = [VALID, MVCC_READ_CONFLICT, PHANTOM_READ_CONFLICT]

/**
 * Like `replay`, but checks the reads again, which needs no signature. This shows damage to a key that has been overwritten since. Returns
 * undefined if a stored code does not follow from the reads; only a validation can then tell.
 */
export async function replayCheckingReads(block: Block, state: StateReader): Promise<UpdateBatch | undefined> {
  const flags = flagsOf(block)
  const slices = new WorkSlices()
  const rwsets = new Map<number, TxRwSet>()
  for (const [index, code] of flags.entries()) {
    if (!DECIDED_BY_READS.includes(code)) continue
    const view = block.envelope(index)
    if (view.type === HeaderType.CONFIG) return replay(block, state)
    rwsets.set(index, await slices.run(view.transaction.actions[0]!.rwsetInSteps()))
  }
  const valid = [...rwsets].flatMap(([index, rwset]) => (flags[index] === VALID ? rwset : []))
  const before = new BlockState(state)
  await before.loadWritten(valid)
  await before.loadRead([...rwsets.values()])
  await before.loadRetained(valid)
  const [updates, ranges] = [new UpdateBatch(), RangeBudget.ofBlock()]
  for (const [txNumber, rwset] of rwsets) {
    if (((await findConflict(rwset, before, updates, ranges))?.code ?? VALID) !== flags[txNumber]) return undefined
    if (flags[txNumber] === VALID) await slices.run(applyWrites(rwset, { blockNumber: block.number, txNumber }, before, updates))
  }
  return updates
}
