import { Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import { manualClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { EndorseError, SubmitError } from './errors.ts'
import { Semaphore } from './semaphore.ts'

const clock = manualClock()
const options = {
  deadlines: new Deadlines(clock, 1_000),
  signal: undefined,
  timeoutError: () => new EndorseError('ENDORSE_TIMEOUT', 'late', {}),
}

/** Work that finishes when the test settles it. */
function work(semaphore: Semaphore) {
  expect(semaphore.tryAcquire()).toBe(true)
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  return { done: semaphore.releaseAfter(promise), resolve, reject }
}

it('rejects a caller with GATEWAY_OVERLOADED when the queue is full', async () => {
  const semaphore = new Semaphore(1, 2)
  const first = work(semaphore)
  expect(semaphore.tryAcquire()).toBe(false)
  const waiting = [semaphore.acquire(options), semaphore.acquire(options)]
  await expect(semaphore.acquire(options)).rejects.toMatchObject({
    code: 'GATEWAY_OVERLOADED',
    duty: 'retry',
    data: { limit: 2 },
  })
  first.resolve()
  await waiting[0]
  const third = semaphore.acquire(options)
  await semaphore.releaseAfter(Promise.resolve())
  await waiting[1]
  await semaphore.releaseAfter(Promise.resolve())
  await third
  await semaphore.releaseAfter(Promise.resolve())
  expect(semaphore.tryAcquire()).toBe(true)
})

it('keeps waiting while other calls get responses, including rejections, and times out otherwise', async () => {
  const semaphore = new Semaphore(2)
  const answered = work(semaphore)
  const hanging = work(semaphore)
  const first = semaphore.acquire(options)
  const second = semaphore.acquire(options).catch((error: EndorseError) => error.code)
  clock.advance(900)
  answered.reject(new EndorseError('ENDORSE_REFUSED', 'no', {}))
  await expect(answered.done).rejects.toThrow('no')
  await first
  clock.advance(900)
  // A call that gets no response does not count as progress.
  hanging.reject(new EndorseError('ENDORSE_TIMEOUT', 'late', {}))
  const third = semaphore.acquire(options).catch((error: EndorseError) => error.code)
  await expect(hanging.done).rejects.toThrow('late')
  expect(await second).toBeUndefined()
  clock.advance(1_000)
  expect(await third).toBe('ENDORSE_TIMEOUT')
})

it('does not count SUBMIT_UNAVAILABLE as progress, so queued calls do not each wait for their own failure', async () => {
  const semaphore = new Semaphore(1)
  const first = work(semaphore)
  const second = semaphore.acquire(options)
  const third = semaphore.acquire(options).catch((error: EndorseError) => error.code)
  clock.advance(600)
  first.reject(new SubmitError('SUBMIT_UNAVAILABLE', 'no orderer is available', { details: [] }))
  await expect(first.done).rejects.toThrow('no orderer')
  await second
  clock.advance(600)
  expect(await third).toBe('ENDORSE_TIMEOUT')
})
