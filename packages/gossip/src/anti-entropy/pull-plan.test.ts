import { seededRandom } from '@heddle/api/utilities'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { type Pull, PullPlan } from './pull-plan.ts'

const LIMITS = { parallel: 3, perSource: 2, blocks: 10, bytes: 1 << 20, windows: 4, backoffMs: 100 }
const plan = (seed = 'plan'): PullPlan => new PullPlan(LIMITS, seededRandom(seed))
const spans = (pulls: readonly Pull[]): string[] => pulls.map(({ from, count }) => `${from}+${count}`)

it('requests different windows from several neighbors concurrently', () => {
  const pulls = plan()
  for (const peer of ['a', 'b', 'c', 'd']) pulls.setHeight(peer, 100)
  const due = pulls.due(0, 0)
  expect(spans(due)).toEqual(['0+10', '10+10', '20+10'])
  expect(new Set(due.map(({ source }) => source)).size).toBe(3)
  expect(pulls.due(0, 0)).toEqual([])
})

it('pipelines requests to one neighbor', () => {
  const pulls = plan()
  pulls.setHeight('a', 100)
  expect(spans(pulls.due(0, 0))).toEqual(['0+10', '10+10'])
})

it('stays within a bounded number of windows ahead of the chain', () => {
  const pulls = plan()
  for (const peer of ['a', 'b', 'c']) pulls.setHeight(peer, 1_000)
  for (let round = 0; round < 10; round++) for (const pull of pulls.due(0, 0)) pulls.recordResponse(pull, pull.count)
  expect(pulls.waiting).toBe(40)
  expect(pulls.due(0, 0)).toEqual([])
  expect(spans(pulls.due(40, 0))).toEqual(['40+10', '50+10', '60+10'])
})

it('requests the blocks that a response omitted again', () => {
  const pulls = plan()
  pulls.setHeight('a', 20)
  const [first] = pulls.due(0, 0)
  pulls.recordResponse(first!, 4)
  expect(spans(pulls.due(4, 0))).toEqual(['4+4'])
})

/** Catches up from a neighbor that answers faster than the chain advances. `fitting` is the number of blocks per response. */
function catchUpSlowly(height: number, fitting: (from: number) => number) {
  const pulls = plan()
  pulls.setHeight('a', height)
  let [requests, mostWaiting] = [0, 0]
  for (let next = 0; next < height; next++) {
    for (let due = pulls.due(next, 0); due.length > 0; due = pulls.due(next, 0))
      for (const pull of due) {
        requests++
        pulls.recordResponse(pull, Math.min(pull.count, fitting(pull.from)))
      }
    mostWaiting = Math.max(mostWaiting, pulls.waiting)
  }
  return { requests, mostWaiting }
}

it('requests whole windows, although the chain advances one block at a time', () => {
  expect(catchUpSlowly(3_000, () => LIMITS.blocks)).toEqual({ requests: 300, mostWaiting: 40 })
})

it('buffers fewer blocks if few fit in a response', () => {
  expect(catchUpSlowly(300, () => 1).mostWaiting).toBeLessThanOrEqual(2 * LIMITS.windows)
})

it('returns to whole windows after a run of large blocks', () => {
  expect(catchUpSlowly(3_000, (from) => (from < 20 ? 1 : LIMITS.blocks)).requests).toBeLessThan(330)
})

it('requests a postponed block and its successors once it is the next block', () => {
  const pulls = plan()
  for (const peer of ['a', 'b', 'c']) pulls.setHeight(peer, 100)
  const [first, second, third] = pulls.due(0, 0)
  pulls.postpone(second!)
  pulls.recordResponse(third!, 10)
  expect(pulls.due(0, 0)).toEqual([])
  pulls.recordResponse(first!, 10)
  expect(spans(pulls.due(5, 0))).toEqual([])
  expect(spans(pulls.due(10, 0))).toEqual(['10+10', '30+10', '40+10'])
})

it('backs off exponentially from a failing neighbor and uses another', () => {
  const pulls = plan()
  pulls.setHeight('a', 10)
  const [first] = pulls.due(0, 0)
  pulls.recordFailure(first!, 0)
  expect(pulls.due(0, 1)).toEqual([])
  expect(pulls.wakeAt(1)).toBeLessThanOrEqual(100)
  pulls.setHeight('b', 10)
  expect(pulls.due(0, 1).map(({ source }) => source)).toEqual(['b'])
})

it('tracks advertised heights, and needs two neighbors to corroborate one', () => {
  const pulls = plan()
  expect(pulls.bestHeight(0)).toBe(0)
  pulls.setHeight('a', 1_000)
  expect(pulls.corroboratedHeight(0)).toBe(1_000)
  pulls.setHeight('b', 7)
  expect([pulls.bestHeight(0), pulls.corroboratedHeight(0)]).toEqual([1_000, 7])
  pulls.removePeer('a')
  expect(pulls.bestHeight(0)).toBe(7)
})

it('eventually gets every block despite omissions and failures', () => {
  fc.assert(
    fc.property(fc.array(fc.nat(14), { minLength: 1, maxLength: 60 }), fc.integer({ min: 1, max: 200 }), (outcomes, height) => {
      const pulls = plan(`${height}`)
      for (const peer of ['a', 'b']) pulls.setHeight(peer, height)
      const have = new Set<number>()
      let next = 0
      let step = 0
      for (let now = 0; next < height; now += 1_000_000) {
        expect(step).toBeLessThan(10_000)
        for (const pull of pulls.due(next, now)) {
          const outcome = step < outcomes.length ? outcomes[step]! : 10
          step++
          const got = Math.min(outcome, pull.count)
          if (got === 0) pulls.recordFailure(pull, now)
          else {
            pulls.recordResponse(pull, got)
            for (let i = 0; i < got; i++) have.add(pull.from + i)
          }
        }
        while (have.has(next)) next++
      }
      expect(pulls.due(next, 1e12)).toEqual([])
    }),
  )
})

it('asks further parties for a block that stays in flight, at growing intervals', () => {
  const pulls = plan()
  for (const peer of ['a', 'b', 'c', 'd', 'e']) pulls.setHeight(peer, 1)
  const asked = pulls.due(0, 0).map(({ source }) => source)
  const seconds: number[] = []
  for (let second = 0; second < 120; second++)
    for (const { source } of pulls.backups(0, second * 1_000, 0)) {
      asked.push(source)
      seconds.push(second)
    }
  expect(seconds).toEqual([2, 10, 42])
  expect(new Set(asked).size).toBe(4)
})
