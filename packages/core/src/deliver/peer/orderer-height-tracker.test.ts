import type { DeliverEndpoint } from '@heddle/api/dissemination'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { expect, it } from 'vitest'
import { OrdererHeightTracker } from './orderer-height-tracker.ts'

function setup(initial: readonly (DeliverEndpoint['height'] | undefined)[]) {
  const clock = new ManualClock()
  const state = { committed: 0, heights: initial, clock }
  const height = new OrdererHeightTracker({
    orderers: () =>
      state.heights.map((each, i) => ({ name: `orderer${i}`, deliver: () => undefined as never, ...(each && { height: each }) })),
    committed: () => state.committed,
    clock,
  })
  return { bench: state, height }
}

it('reports a peer that lacks over 100 blocks as far behind until it reaches its target', () => {
  const { bench: state, height } = setup([() => 90, () => 1_000])
  height.poll()
  const seen: (number | undefined)[] = []
  for (const committed of [0, 899, 900, 999, 1_000, 950]) {
    state.committed = committed
    seen.push(height.catchUpTarget)
  }
  expect(seen).toEqual([1_000, 1_000, 1_000, 1_000, undefined, undefined])
})

it('keeps its state while all orderers are unreachable', async () => {
  const { bench: state, height } = setup([() => 500])
  state.committed = 500
  height.poll()
  state.heights = [() => Promise.reject(new Error('away'))]
  state.committed = 600
  height.committed()
  await new Promise(setImmediate)
  expect([height.isCaughtUp, height.catchUpTarget]).toEqual([true, undefined])
})

it('polls again after 100 blocks and detects that the peer has fallen behind', () => {
  const { bench: state, height } = setup([() => 500])
  state.committed = 500
  height.poll()
  state.heights = [() => 9_000]
  state.clock.advance(60_000)
  state.committed = 599
  height.committed()
  expect(height.catchUpTarget).toBeUndefined()
  state.committed = 600
  height.committed()
  expect(height.catchUpTarget).toBe(9_000)
})

it('does not report a peer as far behind if it can catch up within seconds', () => {
  const { bench: state, height } = setup([() => 100 + state.committed + 50])
  height.poll()
  const seen: boolean[] = []
  // Small blocks that take ten milliseconds each.
  for (let i = 0; i < 500; i++) {
    state.clock.advance(10)
    state.committed++
    height.committed()
    seen.push(height.catchUpTarget !== undefined)
  }
  expect(seen.lastIndexOf(true)).toBeLessThan(200)
})

it('is not caught up until an orderer responds, and cancels and repeats a poll that hangs', async () => {
  const polls: AbortSignal[] = []
  const hangs = (signal: AbortSignal): Promise<number> => {
    polls.push(signal)
    return new Promise(() => {})
  }
  const { bench: state, height } = setup([hangs])
  expect([height.isCaughtUp, height.isCaughtUp, polls.length]).toEqual([false, false, 1])
  state.clock.advance(2_000)
  expect(height.isCaughtUp).toBe(false)
  expect(polls.map(({ aborted }) => aborted)).toEqual([true, false])
  state.clock.advance(2_000)
  state.heights = [async () => 0]
  expect(height.isCaughtUp).toBe(false)
  await new Promise(setImmediate)
  expect(height.isCaughtUp).toBe(true)
  height.stop()
})

it('does not poll on every call while all orderers are down', async () => {
  let polls = 0
  const down = () => {
    polls++
    return Promise.reject(new Error('down'))
  }
  const { bench: state, height } = setup([down])
  for (let i = 0; i < 10; i++) {
    expect([height.isCaughtUp, height.catchUpTarget]).toEqual([false, undefined])
    await new Promise(setImmediate)
  }
  expect(polls).toBe(1)
  state.clock.advance(2_000)
  state.heights = [() => 200]
  expect(height.catchUpTarget).toBe(200)
})

it('counts as caught up if no orderer can report a height', () => {
  expect(setup([undefined]).height.isCaughtUp).toBe(true)
  expect(setup([]).height.isCaughtUp).toBe(false)
})

it('keeps the highest reported height while blocks arrive, even after its orderer goes down', async () => {
  const { bench: state, height } = setup([() => 10_000, () => 500, () => 400])
  state.committed = 500
  expect(height.catchUpTarget).toBe(10_000)
  state.heights = [() => Promise.reject(new Error('down')), () => 500, () => 400]
  for (let i = 0; i < 5; i++) {
    state.committed++
    height.committed()
    state.clock.advance(20_000)
    expect([height.isCaughtUp, height.catchUpTarget]).toEqual([false, 10_000])
    await new Promise(setImmediate)
  }
})

it.each([
  ['corrects it', [() => 500, () => 500]],
  ['is down', [() => 500, () => Promise.reject(new Error('down'))]],
  ['has left the channel', [() => 500]],
])('discards a wrong height on an idle channel once its orderer %s', async (_, later) => {
  const { bench: state, height } = setup([() => 500, () => 1e12])
  state.committed = 500
  expect(height.catchUpTarget).toBe(1e12)
  state.heights = later
  state.clock.advance(30_000)
  void height.catchUpTarget
  await new Promise(setImmediate)
  state.clock.advance(2_000)
  expect([height.isCaughtUp, height.catchUpTarget]).toEqual([true, undefined])
})
