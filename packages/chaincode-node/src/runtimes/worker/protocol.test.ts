import { expect, it } from 'vitest'
import { markStarted, mayHaveStarted, PROGRESS_BYTES } from './protocol.ts'

it('tells which invocations have started out of order, and forgets none', () => {
  const progress = new Int32Array(new SharedArrayBuffer(PROGRESS_BYTES))
  for (const id of [1, 4099, 5, 3]) markStarted(progress, id)
  expect([1, 2, 3, 4, 5, 4097, 4099].filter((id) => mayHaveStarted(progress, id))).toEqual([1, 3, 5, 4099])
})
