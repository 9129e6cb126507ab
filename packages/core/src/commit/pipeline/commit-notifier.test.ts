import { expect, it } from 'vitest'
import type { ValidatedBlock } from '../../validate/validated-block.ts'
import { CommitNotifier } from './commit-notifier.ts'

const blockWith = (number: number, ids: readonly string[]): ValidatedBlock =>
  ({
    block: { number },
    flags: new Uint8Array(ids.length),
    conflicts: new Map(),
    txId: (i: number) => ids[i]!,
  }) as unknown as ValidatedBlock

it('retains a bounded number of unclaimed outcomes and does not count them as open', async () => {
  const notifier = new CommitNotifier()
  const awaited = Array.from({ length: 3 }, (_, i) => {
    notifier.expect(`awaited ${i}`)
    return notifier.outcome(`awaited ${i}`)!.wait()
  })
  for (let block = 0; block < 300; block++) {
    const ids = Array.from({ length: 100 }, (_, i) => `${block}-${i}`)
    for (const id of ids) notifier.expect(id)
    expect(notifier.open).toBe(3 + ids.length)
    notifier.committed(blockWith(block, ids))
    expect(notifier.open).toBe(3)
  }
  expect(notifier.size).toBeGreaterThan(5_000)
  expect(notifier.size).toBeLessThanOrEqual(10_003)
  expect(notifier.outcome('0-0')).toBeUndefined()
  expect(await notifier.outcome('299-7')?.wait()).toMatchObject({ blockNumber: 299, txNumber: 7 })
  notifier.committed(blockWith(300, ['awaited 0', 'awaited 1', 'awaited 2']))
  expect(await Promise.all(awaited)).toHaveLength(3)
})
