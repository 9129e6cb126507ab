import { expect, it } from 'vitest'
import { Mutex } from './mutex.ts'

it('runs tasks one at a time in call order, and continues after a failure', async () => {
  const mutex = new Mutex()
  const gate = Promise.withResolvers<void>()
  const started: string[] = []
  const first = mutex.run(() => {
    started.push('first')
    return gate.promise
  })
  const second = mutex.run(() => started.push('second'))
  expect(started).toEqual([])
  await new Promise(setImmediate)
  expect(started).toEqual(['first'])
  gate.reject(new Error('failed'))
  await mutex.idle()
  expect(started).toEqual(['first', 'second'])
  await expect(first).rejects.toThrow('failed')
  expect(await second).toBe(2)
})
