import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { RejectionLog } from './rejection-log.ts'

it('logs each distinct rejection immediately, and a repeated one once a minute', () => {
  const clock = manualClock()
  const log = new RejectionLog(clock)
  expect(log.due('peer0 WRONG_NAME')).toBe(0)
  expect(log.due('peer1 WRONG_NAME')).toBe(0)
  for (let second = 0; second < 58; second += 2) {
    clock.advance(2000)
    expect(log.due('peer0 WRONG_NAME')).toBeUndefined()
  }
  clock.advance(2000)
  expect(log.due('peer0 WRONG_NAME')).toBe(29)
  expect(log.due('peer0 WRONG_NAME')).toBeUndefined()
})
