import { expect, it } from 'vitest'
import { remainingTime } from './progress.ts'

it('estimates the time that remains from the speed of the current stage', () => {
  const remaining = remainingTime()
  expect([remaining(0.5, 0), remaining(0.6, 1000), remaining(0.75, 10_000)]).toEqual(['', '', ', about 10 s left'])
  expect([remaining(0, 20_000), remaining(1 / 64, 30_000)]).toEqual(['', ', about 11 min left'])
})
