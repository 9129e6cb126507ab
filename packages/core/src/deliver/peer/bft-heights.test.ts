import type { DeliverEndpoint } from '@heddle/api/dissemination'
import { manualClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { OrdererHeightTracker } from './orderer-height-tracker.ts'

/** Tracks orderers that claim the given heights, for a peer with 10 blocks. The first four are the consenters. */
function setUp(claims: readonly (number | 'silent')[]) {
  const orderers = claims.map(
    (claim, i): DeliverEndpoint => ({
      name: `orderer${i}`,
      async *deliver() {},
      height: () => (claim === 'silent' ? new Promise(() => {}) : claim),
    }),
  )
  const consenters = { names: new Set(orderers.slice(0, 4).map(({ name }) => name)), faults: 1, quorum: 3 }
  const channel = { isBft: true }
  const tracker = new OrdererHeightTracker({
    orderers: () => orderers,
    consenters: () => (channel.isBft ? consenters : undefined),
    committed: () => 10,
    clock: manualClock(),
  })
  return { tracker, channel }
}

describe("the orderers' height on a BFT channel", () => {
  it.each<[string, (number | 'silent')[], boolean, number | undefined]>([
    ['is not raised by one consenter', [1e9, 10, 10, 10], true, undefined],
    ['is not raised by a consenter and followers', [1e9, 10, 10, 10, 1e9, 1e9], true, undefined],
    ['is not lowered by one consenter', [0, 500, 500, 'silent'], false, 500],
    ['is unknown while a low claim could be the deciding one', [0, 500, 'silent', 'silent'], false, undefined],
    ['ignores a claim that is not a height', [500, Number.NaN, 10, 10], true, undefined],
  ])('%s', (_, claims, isCaughtUp, catchUpTarget) => {
    const { tracker } = setUp(claims)
    expect([tracker.isCaughtUp, tracker.catchUpTarget]).toEqual([isCaughtUp, catchUpTarget])
  })

  it('drops a false height when the channel becomes a BFT channel', () => {
    const { tracker, channel } = setUp([1e9, 10, 10, 10])
    channel.isBft = false
    expect(tracker.catchUpTarget).toBe(1e9)
    channel.isBft = true
    tracker.configured()
    expect([tracker.isCaughtUp, tracker.catchUpTarget]).toEqual([true, undefined])
  })
})
