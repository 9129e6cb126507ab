// A channel cannot open if its last block, or one that the start must read, is damaged. Its blocks are then repaired with nothing else open.

import type { Block } from '@heddle/api/ledger'
import type { SnapshotReader } from '../snapshot/snapshot-reader.ts'
import { replay } from '../validate/replay.ts'
import { dropDamagedBaseBlock } from './base-block.ts'
import { BlockRepair, type BlockRepairDeps, describeRepair, type Run } from './block-repair.ts'
import { ReferenceState, type ScratchState } from './reference-state.ts'
import type { ScrubRecord } from './scrub-record.ts'
import { withValidatedResults } from './stored-results.ts'

export interface ClosedRepairDeps extends BlockRepairDeps {
  readonly record: ScrubRecord
  /** What a peer needs to validate the blocks. */
  readonly peer?: { readonly base: () => Promise<SnapshotReader | undefined>; readonly scratch: ScratchState }
}

/**
 * Repairs all damaged blocks of a store from `openDamaged`.
 *
 * @throws ScrubError SCRUB_BLOCK_NOT_REPAIRED; the call can be repeated
 */
export async function repairClosed(deps: ClosedRepairDeps, signal: AbortSignal): Promise<void> {
  const { channel, blocks, provider, record, peer } = deps
  const repairs = new BlockRepair(deps)
  let reference: ReferenceState | undefined

  async function complete(run: Run): Promise<readonly Block[]> {
    if (peer === undefined) return run.blocks
    const base = await peer.base()
    if (reference === undefined) {
      await record.update({ position: undefined })
      await peer.scratch.remove()
      if (base !== undefined)
        await blocks.startAt!({ first: blocks.first!, previousHash: new Uint8Array(0) }, () => base.transactionIds())
      reference = new ReferenceState(await peer.scratch.open(), { ledger: { channel, blocks }, provider, base })
      await reference.open(async () => signal.throwIfAborted())
    }
    while (reference.height < run.blocks[0]!.number) {
      signal.throwIfAborted()
      const block = (await blocks.get(reference.height))!
      await reference.commit(block, await replay(block, reference.state))
    }
    return withValidatedResults({ blocks, height: blocks.height, base: base?.info, commitHash: undefined }, run, reference)
  }

  try {
    await dropDamagedBaseBlock(blocks, await peer?.base(), (finding) => record.addFinding(finding))
    for (let damage = blocks.damage; damage !== undefined; damage = blocks.damage) {
      const repaired = await repairs.repair(damage.block, signal, complete)
      if (repaired.length > 0) await record.addFinding(describeRepair(repaired))
    }
  } finally {
    await reference?.state.close()
    if (reference !== undefined) await peer!.scratch.remove()
  }
}
