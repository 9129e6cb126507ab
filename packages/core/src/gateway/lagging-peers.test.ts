import { Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import { ManualClock } from '@heddle/api/internal/environment/clock'
import { expect, it } from 'vitest'
import { laggingLast, untilOvertaken, upToDateFirst } from './lagging-peers.ts'

const OVERTAKE_CHECK_INTERVAL_MS = 1_000

it('abandons a peer that a later peer overtakes, but never the last one', async () => {
  const clock = new ManualClock()
  const deadlines = new Deadlines(clock, OVERTAKE_CHECK_INTERVAL_MS)
  const [first, last] = [
    { mspId: 'Org1MSP', committed: 5 },
    { mspId: 'Org1MSP', committed: 5 },
  ]
  const peers = [first, last]
  const canceled: number[] = []
  for (const [index, peer] of peers.entries())
    void untilOvertaken(
      peer,
      peers,
      () => deadlines,
      undefined,
      (cancellation) => new Promise(() => cancellation?.notify(() => canceled.push(index))),
    )
  // Each is briefly ahead of the other, as happens when peers commit blocks continuously.
  first.committed++
  clock.advance(OVERTAKE_CHECK_INTERVAL_MS)
  expect(canceled).toEqual([])
  last.committed += 2
  clock.advance(OVERTAKE_CHECK_INTERVAL_MS)
  expect(canceled).toEqual([0])
})

it('moves lagging peers to the end and otherwise keeps the order', () => {
  const heights = { a: 7, b: 9, c: undefined, d: 8, e: 9 } as const
  const order = (tolerance: number) =>
    laggingLast(['a', 'b', 'c', 'd', 'e'] as const, (name) => heights[name], tolerance).join('')
  expect(order(0)).toBe('bcead')
  expect(order(1)).toBe('bcdea')
  expect(order(2)).toBe('abcde')
})

it('prefers local peers, even if a remote one claims to be ahead', () => {
  const order = (...peers: readonly [height: number | undefined, isHeightLive: boolean][]) =>
    upToDateFirst([...peers.keys()], (index) => ({ height: peers[index]![0], isHeightLive: peers[index]![1] })).join('')
  expect(order([undefined, false], [7, true])).toBe('10')
  expect(order([6, false], [7, true], [7, false])).toBe('120')
  expect(order([8, false], [7, true], [undefined, false])).toBe('102')
  expect(order([undefined, false], [6, true], [7, true])).toBe('210')
  // If all are remote, their last reported heights are ignored and the round-robin order is kept.
  expect(order([6, false], [8, false], [undefined, false])).toBe('012')
})
