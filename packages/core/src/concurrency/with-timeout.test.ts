import { getEventListeners, once } from 'node:events'
import { manualClock } from '@heddle/api/internal/environment/clock'
import { expect, it } from 'vitest'
import { withTimeout } from './with-timeout.ts'

const untilAborted = async (signal: AbortSignal): Promise<unknown> => {
  if (!signal.aborted) await once(signal, 'abort')
  return signal.reason
}

it('aborts the work when the time is over, and not before', async () => {
  const clock = manualClock()
  let given: AbortSignal | undefined
  const running = withTimeout(clock, 100, (signal) => {
    given = signal
    return untilAborted(signal)
  })
  clock.advance(99)
  expect(given?.aborted).toBe(false)
  clock.advance(1)
  expect(await running).toMatchObject({ name: 'AbortError' })
})

it.each(['before', 'during'])("passes on the reason of a caller's signal that aborts %s the work", async (when) => {
  const caller = new AbortController()
  if (when === 'before') caller.abort('stopped')
  const running = withTimeout(manualClock(), 100, untilAborted, { signal: caller.signal })
  caller.abort('stopped')
  expect(await running).toBe('stopped')
})

it('leaves no timer and no listener after the work has failed', async () => {
  const clock = manualClock()
  const { signal } = new AbortController()
  let given: AbortSignal | undefined
  const work = async (bounded: AbortSignal) => {
    given = bounded
    throw new Error('failed')
  }
  await expect(withTimeout(clock, 100, work, { signal })).rejects.toThrow('failed')
  clock.advance(100)
  expect(given?.aborted).toBe(false)
  expect(getEventListeners(signal, 'abort')).toEqual([])
})
