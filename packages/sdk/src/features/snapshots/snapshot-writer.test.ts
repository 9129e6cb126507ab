import { memoryDisk } from '@heddle/storage/internal/disk/memory-disk'
import { expect, it } from 'vitest'
import { collect } from '../../../test/support/network/snapshot.fixture.ts'
import { openStoredSnapshot } from './snapshot-files.ts'
import { snapshotHash, writeSnapshot } from './snapshot-writer.ts'

it.each([
  [10, 0, 0, 1],
  [10, 0, 64, 2],
  [10, 63, 64, 2],
  [100_001, 63, 64, 3],
])('orders %i usual transaction IDs, %i shorter and %i longer ones in %i passes', async (count, below, above, expectedPasses) => {
  const usual = Array.from({ length: count }, (_, i) => `${i}`.padStart(64, '0'))
  const shorter = Array.from({ length: below }, (_, i) => 'x'.repeat(1 + i))
  const longer = Array.from({ length: above }, (_, i) => 'x'.repeat(65 + i))
  const disk = memoryDisk()
  let passes = 0
  async function* entries() {
    yield { namespace: 'cc', key: 'k', value: Uint8Array.of(1), metadata: undefined, version: { blockNumber: 1, txNumber: 0 } }
  }
  const content = {
    ...{ channel: 'main', block: 1, blockHash: '0'.repeat(64), previousBlockHash: '', commitHash: '' },
    entries: entries(),
    transactionIds() {
      passes++
      return [usual, shorter, longer]
    },
  }
  const { hash } = await writeSnapshot(disk, 'snapshot', content)
  const written = await collect((await openStoredSnapshot(disk, 'snapshot')).transactionIds())
  expect(written.flat().join()).toBe([...shorter, ...usual, ...longer].join())
  expect(passes).toBe(expectedPasses)
  expect(await snapshotHash({ ...content, entries: entries() }, () => {})).toBe(hash)
})
