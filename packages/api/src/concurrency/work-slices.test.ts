import { expect, it } from 'vitest'
import type { Steps } from '../model/steps.ts'
import { inSlices, WorkSlices } from './work-slices.ts'

function* work(steps: number, end: () => string): Steps<string> {
  for (let i = 0; i < steps; i++) yield 1
  return end()
}

it('returns the result of short work synchronously', () => {
  expect(inSlices(work(1_000, () => 'done'))).toBe('done')
})

it('lets the event loop run during long work, also if it comes in short pieces', async () => {
  let hasRun = false
  setImmediate(() => (hasRun = true))
  const slices = new WorkSlices()
  let result = ''
  for (let i = 0; i < 100; i++) result = await slices.run(work(1_000, () => `${hasRun}`))
  expect(result).toBe('true')
})

it('rejects with an error that follows a pause', async () => {
  const fail = (): never => {
    throw new Error('late')
  }
  await expect(inSlices(work(100_000, fail))).rejects.toThrow('late')
})
