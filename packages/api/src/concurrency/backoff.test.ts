import { expect, it } from 'vitest'
import { backoffDelay, withJitter } from './backoff.ts'

it('doubles the delay up to the maximum, however many retries there are', () => {
  expect([0, 1, 2, 3, 5000].map((retry) => backoffDelay(retry, 50, 300))).toEqual([50, 100, 200, 300, 300])
  expect(backoffDelay(5000, 0, 300)).toBe(0)
})

it('jitters a delay between half and all of its length', () => {
  expect([0, 0.5, 1].map((draw) => withJitter(100, { float: () => draw }))).toEqual([50, 75, 100])
})
