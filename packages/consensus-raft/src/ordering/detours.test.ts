import { expect, it } from 'vitest'
import { Detours } from './detours.ts'

it('keeps envelopes behind the backlog of a silent link for one more election timeout', () => {
  const detours = new Detours({ heartbeat: 100, electionTimeout: 600 }, () => [2, 3])
  detours.route(2, 0)
  expect(detours.route(2, 300).via).toBe(3)
  expect(detours.bulkRelay(2, 300, () => false)).toBe(3)
  expect(detours.bulkRelay(2, 899, () => true)).toBeUndefined()
  expect(detours.bulkRelay(2, 900, () => true)).toBe(3)
})
