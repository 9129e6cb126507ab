import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { expect, it } from 'vitest'
import { collect } from '../../../test/support/network/snapshot.fixture.ts'
import { openStoredSnapshot } from './snapshot-files.ts'
import { writeSnapshot } from './snapshot-writer.ts'

it.each([
  [10, 2],
  [100_001, 3],
])('orders %i usual transaction IDs and those of 127 other lengths in %i passes', async (count, expectedPasses) => {
  const usual = Array.from({ length: count }, (_, i) => `${i}`.padStart(64, '0'))
  const odd = Array.from({ length: 128 }, (_, i) => 'x'.repeat(i + 1)).filter(({ length }) => length !== 64)
  const disk = memoryDisk()
  let passes = 0
  async function* entries() {
    yield { namespace: 'cc', key: 'k', value: Uint8Array.of(1), metadata: undefined, version: { blockNumber: 1, txNumber: 0 } }
  }
  await writeSnapshot(disk, 'snapshot', {
    ...{ channel: 'main', block: 1, blockHash: '0'.repeat(64), previousBlockHash: '', commitHash: '' },
    entries: entries(),
    transactionIds() {
      passes++
      return [usual, odd]
    },
  })
  const written = await collect((await openStoredSnapshot(disk, 'snapshot')).transactionIds())
  expect(written.flat().join()).toBe([...odd.slice(0, 63), ...usual, ...odd.slice(63)].join())
  expect(passes).toBe(expectedPasses)
})
