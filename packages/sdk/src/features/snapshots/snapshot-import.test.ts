import { seededRandom } from '@heddle/api/utilities'
import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { PrivateFileStore } from '@heddle/storage/internal/private-data/private-file-store'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { expect, it, vi } from 'vitest'
import { PrivateSnapshotImport } from './snapshot-import.ts'

it("reads only the stored blocks up to the snapshot's, however high a number it claims", async () => {
  const store = new PrivateFileStore(memoryDisk(), 'private', seededRandom(1))
  for (const blockNumber of [2 ** 47 + 1, 2 ** 47, 300, 7])
    await store.put(blockNumber, [{ txNumber: 0, namespace: 'cc', collection: 'c', rwset: new Uint8Array(0) }])
  const read: number[] = []
  vi.spyOn(store, 'get').mockImplementation(async (blockNumber) => {
    if (read.push(blockNumber) > 1_000) throw new Error('it visits every block number')
    return []
  })
  await new PrivateSnapshotImport(new MemoryStateDB(), store).storedWrites(2 ** 47).next()
  expect(read).toEqual([7, 300, 2 ** 47])
})
