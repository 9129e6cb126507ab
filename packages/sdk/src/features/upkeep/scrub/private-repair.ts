import { inSlices } from '@heddle/api/internal/concurrency/work-slices'
import type { Block } from '@heddle/api/ledger'
import type { PeerLedger } from '@heddle/core/internal/commit/peer-ledger'
import { hashedWriteSets } from '@heddle/core/internal/private-data/block-writes'
import type { CollectionName } from '@heddle/core/internal/private-data/index-layout'
import { distinctWrites, EXPIRE, eraseEntry, indexPut, missingEntry } from '@heddle/core/internal/private-data/index-layout'
import { BlockWrites } from '@heddle/core/internal/private-data/write-set'
import { auditBlock, auditStored, prunedWrites } from './private-audit.ts'

/**
 * Checks the private data of a committed block. What the store has lost is put back from the state, or recorded as missing.
 *
 * @returns whether anything was lost
 * @throws ScrubError SCRUB_STORE_DAMAGED
 */
export function repairPrivateData({ privateData }: PeerLedger, block: Block): Promise<boolean> {
  return privateData.exclusively(async ({ store, state, amend }) => {
    const held = new BlockWrites(await store.get(block.number))
    const sets = hashedWriteSets(block).filter(({ isValid }) => isValid)
    if (sets.length === 0) return false
    const view = await state.snapshot()
    const lost = await auditBlock(view, view.height!.blockNumber, block.number, sets, held).finally(() => view.release())
    if (lost.length === 0) return false
    // A purge since the view was taken is erased only after this task.
    for (const { ref, write } of lost) if (write !== undefined) held.add(ref, [[ref.keyHash, write]])
    await store.put(block.number, held.encode())
    const missing = lost.flatMap(({ ref, hash, write }) =>
      write === undefined ? indexPut(missingEntry.key(ref), ref, hash) : [],
    )
    await amend(async () => inSlices(distinctWrites(missing)))
    return true
  })
}

/** Makes sure that erasure reaches every stored write. Yields for each block whether the state had lost an entry for that. */
export async function* repairErasure({ privateData, height }: PeerLedger): AsyncIterable<boolean> {
  for (const number of (await privateData.store.blockNumbers()).filter((each) => each < height)) {
    yield await privateData.exclusively(async ({ store, state }) => {
      const sets = await store.get(number)
      const view = await state.snapshot()
      const { lost, due } = await auditStored(view, view.height!.blockNumber, number, sets).finally(() => view.release())
      const writes = [...lost, ...due.map((ref) => indexPut(eraseEntry.key(number, ref), ref, EXPIRE))]
      if (writes.length > 0) await privateData.addEntries(writes)
      return lost.length > 0
    })
  }
}

/** Like `repairPrivateData`, for the current values of some keys whose blocks are pruned. A rebuild of the state needs them in the store. */
export function repairPrunedValues(
  { privateData }: PeerLedger,
  name: CollectionName,
  keys: readonly string[],
  lastPruned: number,
): Promise<boolean> {
  return privateData.exclusively(async ({ store, state }) => {
    const view = await state.snapshot()
    const writes = await prunedWrites(view, name, keys, lastPruned).finally(() => view.release())
    let isLost = false
    for (const [blockNumber, ofBlock] of Map.groupBy(writes, ({ ref }) => ref.blockNumber)) {
      const held = new BlockWrites(await store.get(blockNumber))
      const lost = ofBlock.filter(({ ref }) => held.get(ref)?.has(ref.keyHash) !== true)
      for (const { ref, write } of lost) held.add(ref, [[ref.keyHash, write]])
      if (lost.length > 0) await store.put(blockNumber, held.encode())
      isLost ||= lost.length > 0
    }
    return isLost
  })
}
