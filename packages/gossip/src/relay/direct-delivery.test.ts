import type { Clock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { DirectDelivery, shortPeerId } from './direct-delivery.ts'

const LEADER = '12D3KooW-leader00'
const OTHERS = ['12D3KooW-other001', '12D3KooW-other002']

/** Uses timers that the test fires explicitly. */
function setUp(mesh: readonly string[] = [LEADER, ...OTHERS], manual = false) {
  const timers = new Set<() => void>()
  const clock: Clock = {
    manual,
    now: () => 0,
    monotonic: () => 0,
    setTimer(_milliseconds, task) {
      timers.add(task)
      return { cancel: () => void timers.delete(task) }
    },
  }
  const reach = new DirectDelivery({ clock, mesh: () => mesh, wait: 100 })
  const elapse = (): void => {
    for (const task of [...timers]) task()
  }
  return { reach, timers, elapse }
}

const reached = [...OTHERS, '12D3KooW-this-one'].map(shortPeerId)

it('does not forward a block that all neighbors confirm', async () => {
  const { reach, timers } = setUp()
  const answer = reach.isConfirmed(LEADER, 7, 100, reached)
  for (const peer of OTHERS) reach.onVerifiedHeight(peer, 8)
  expect(timers.size).toBe(0)
  expect(await answer).toBe(true)
  expect(await reach.isConfirmed(LEADER, 6, 100, reached)).toBe(true)
})

it('forwards a block that one neighbor does not confirm', async () => {
  const { reach, elapse } = setUp()
  const answer = reach.isConfirmed(LEADER, 7, 100, reached)
  reach.onVerifiedHeight(OTHERS[0]!, 8)
  reach.onVerifiedHeight(OTHERS[1]!, 7)
  elapse()
  expect(await answer).toBe(false)
})

it('forgets the height of a neighbor that left', async () => {
  const { reach, elapse } = setUp()
  for (const peer of OTHERS) reach.onVerifiedHeight(peer, 8)
  reach.removePeer(OTHERS[1]!)
  const answer = reach.isConfirmed(LEADER, 7, 100, reached)
  elapse()
  expect(await answer).toBe(false)
})

it.each([
  ['a mesh peer that the origin did not reach', setUp([LEADER, ...OTHERS, '12D3KooW-outsider']), reached],
  ['an empty recipient list', setUp(), []],
  ['a manual clock', setUp(undefined, true), reached],
])('does not wait, given %s', async (_what, { reach, timers }, names) => {
  expect(await reach.isConfirmed(LEADER, 7, 100, names)).toBe(false)
  expect(timers.size).toBe(0)
})

it('bounds the waiting blocks and bytes, and releases them on stop', async () => {
  const { reach, timers } = setUp()
  const waiting = Array.from({ length: 64 }, (_, i) => reach.isConfirmed(LEADER, i, 100, reached))
  expect(await reach.isConfirmed(LEADER, 64, 100, reached)).toBe(false)
  reach.stop()
  await Promise.all(waiting)
  expect(timers.size).toBe(0)
  const large = reach.isConfirmed(LEADER, 65, 30 << 20, reached)
  expect(await reach.isConfirmed(LEADER, 66, 3 << 20, reached)).toBe(false)
  reach.stop()
  await large
})
