import type { StateDB } from '@heddle/api'
import type { PrivateDataStore } from '@heddle/api/internal/ports/private-data'
import type { StateWrite } from '@heddle/api/state-db'
import { historyWrite } from '@heddle/core/internal/commit/collection-history'
import { PrivateExpiry } from '@heddle/core/internal/commit/private-expiry'
import { lastBlockWrite } from '@heddle/core/internal/commit/state-writer'
import { PrivateSnapshotImport } from './snapshot-import.ts'
import type { SnapshotReader } from './snapshot-reader.ts'

const DELETIONS_PER_BATCH = 4096

/**
 * Replaces the content of a state database with a snapshot. Every batch has the snapshot's block as its save point, and only the last
 * records that block's hash. A restore that was interrupted is therefore recognized and repeated.
 *
 * @param state open, and not beyond the snapshot's block
 * @param progress called with the number of keys written so far, and awaited; it may throw to abort
 * @param privateStore the peer's private write sets; without it, the state gets only the hashes of private data
 * @throws SnapshotError
 */
export async function restoreState(
  snapshot: SnapshotReader,
  state: StateDB,
  progress?: (keys: number) => unknown,
  privateStore?: PrivateDataStore,
): Promise<void> {
  const { block, blockHash } = snapshot.info
  const before = await state.savePoint()
  let batches = before?.blockNumber === block ? before.txNumber + 1 : 0
  let keys = 0
  const commit = async (writes: readonly StateWrite[]): Promise<void> => {
    await state.commit(writes, { blockNumber: block, txNumber: batches++ })
    await progress?.(keys)
  }
  if (before !== undefined) {
    let deletions: StateWrite[] = []
    for await (const entry of state.entries()) {
      if (deletions.push({ ...entry, value: undefined, metadata: undefined }) < DELETIONS_PER_BATCH) continue
      await commit(deletions)
      deletions = []
    }
    await commit(deletions)
  }
  for await (const entries of snapshot.publicState()) {
    keys += entries.length
    await commit(entries)
  }
  // The expiry depends on the chaincode definitions, which are part of the public state.
  const expiry = new PrivateExpiry(state)
  const privateData = privateStore && new PrivateSnapshotImport(state, privateStore)
  for await (const hashes of snapshot.privateHashes()) {
    keys += hashes.length
    await commit([...hashes, ...(await expiry.schedule(hashes)), ...((await privateData?.gapWrites(hashes)) ?? [])])
  }
  for await (const writes of privateData?.storedWrites(block) ?? []) await commit(writes)
  for await (const record of snapshot.collectionHistory()) await commit([historyWrite(record)])
  await commit([lastBlockWrite(Buffer.from(blockHash, 'hex'), { blockNumber: block, txNumber: 0 })])
}
