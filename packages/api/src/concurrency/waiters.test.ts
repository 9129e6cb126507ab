import { getEventListeners } from 'node:events'
import { expect, it } from 'vitest'
import { Waiters } from './waiters.ts'

it('wakes everyone who waits, and leaves no listener on the signal', async () => {
  const waiters = new Waiters()
  const { signal } = new AbortController()
  const waits = [waiters.wait(), waiters.wait(signal)]
  waiters.wakeAll()
  await Promise.all(waits)
  expect([waiters.size, getEventListeners(signal, 'abort')]).toEqual([0, []])
})

it('forgets only the waiter whose signal aborts', async () => {
  const waiters = new Waiters()
  const leaving = new AbortController()
  const wait = waiters.wait(leaving.signal)
  waiters.add(() => {})
  leaving.abort()
  await wait
  expect(waiters.size).toBe(1)
})

it('keeps a waiter that is added during a wake-up for the next one', () => {
  const waiters = new Waiters()
  let calls = 0
  const again = (): void => {
    calls++
    waiters.add(again)
  }
  waiters.add(again)
  waiters.wakeAll()
  expect([calls, waiters.size]).toEqual([1, 1])
})
