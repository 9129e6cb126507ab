import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { BlockFollower, type BlockFollowerDeps } from './block-follower.ts'

test('heights that are reported during a pull do not queue further pulls', async () => {
  const pulls: { to: number; fail: (error: Error) => void }[] = []
  const host = {
    members: [],
    tip: { number: 0 },
    environment: { clock: { monotonic: () => 0 }, logger: { debug() {} } },
    pull: (_from: number, to: number) => new Promise((_, fail) => pulls.push({ to, fail })),
  }
  const follower = new BlockFollower({ host, timers: { set() {} }, interval: () => 1 } as unknown as BlockFollowerDeps)
  follower.follow()
  for (let height = 10; height < 100; height++) follower.handleHeight(height)
  pulls[0]!.fail(new Error('no orderer has the blocks'))
  await setImmediate()
  follower.handleHeight(5)
  expect(pulls.map(({ to }) => to)).toEqual([9, 4])
})
