import { Cancellation } from '@heddle/sdk/host'
import { expect, it } from 'vitest'
import { SharedSignals } from './shared-signals.ts'

it('aborts the work of a canceled call, but never that of a call that still waits', async () => {
  const signals = new SharedSignals()
  const start = () => {
    const cancellation = new Cancellation()
    const { promise, resolve } = Promise.withResolvers<void>()
    let signal!: AbortSignal
    const done = signals.run(cancellation, (given) => {
      signal = given
      return promise
    })
    return { cancellation, signal, resolve, done }
  }
  const [canceled, waiting] = [start(), start()]
  canceled.cancellation.cancel('gone')
  const later = start()
  expect(waiting.signal.aborted).toBe(false)
  waiting.resolve()
  await waiting.done
  expect([canceled.signal.aborted, later.signal.aborted]).toEqual([true, false])
})
