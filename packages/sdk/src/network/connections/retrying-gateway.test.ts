import type { Clock } from '@heddle/api/utilities'
import type { GatewayConnection } from '@heddle/client/internal/gateway/connection'
import { SubmitError } from '@heddle/client/internal/gateway/errors'
import { expect, it } from 'vitest'
import { RetryingGateway } from './retrying-gateway.ts'

/** Returns a clock that advances as soon as a timer is set. */
function autoAdvancingClock(): Clock {
  let time = 0
  return {
    now: () => time,
    monotonic: () => time,
    setTimer: (delay, task) => {
      const timer = setImmediate(() => {
        time += delay
        task()
      })
      return { cancel: () => clearImmediate(timer) }
    },
  }
}

const never = new AbortController().signal

type Code = 'SUBMIT_UNAVAILABLE' | 'OUTCOME_UNKNOWN' | 'SUBMIT_REFUSED'

/** Submits through a gateway that fails with these errors in order and then succeeds. */
function submit(...failures: [Code, string][]) {
  const connection: Partial<GatewayConnection> = {
    async submit() {
      const [code, why] = failures.shift() ?? []
      if (code !== undefined) throw new SubmitError(code, `${why}`, { details: [{ node: 'one', code: why! }] as never })
    },
  }
  const call = { channel: 'main', transactionId: 'a', payload: new Uint8Array(0), signature: new Uint8Array(0) }
  return new RetryingGateway(connection as GatewayConnection, autoAdvancingClock(), never).submit(call, undefined)
}

it('resubmits until a restarting orderer is back', async () => {
  await submit(
    ['OUTCOME_UNKNOWN', 'TRANSPORT_CLOSED'],
    ['SUBMIT_UNAVAILABLE', 'TRANSPORT_UNREACHABLE'],
    ['SUBMIT_UNAVAILABLE', 'TRANSPORT_NO_SERVICE'],
    ['SUBMIT_UNAVAILABLE', 'NODE_STOPPED'],
    ['SUBMIT_UNAVAILABLE', 'ORDER_UNAVAILABLE'],
  )
})

it('stops retrying if the orderer does not come back', async () => {
  const gone: [Code, string][] = Array.from({ length: 100 }, () => ['SUBMIT_UNAVAILABLE', 'TRANSPORT_UNREACHABLE'])
  await expect(submit(...gone)).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE' })
  await expect(submit(['OUTCOME_UNKNOWN', 'TRANSPORT_CLOSED'], ...gone)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
})

it('reports SUBMIT_UNAVAILABLE before a short client timeout expires', async () => {
  const clock = autoAdvancingClock()
  const gone = async () => {
    throw new SubmitError('SUBMIT_UNAVAILABLE', 'gone', { details: [{ node: 'one', code: 'NODE_STOPPED' }] as never })
  }
  const call = { channel: 'main', transactionId: 'a', payload: new Uint8Array(0), signature: new Uint8Array(0) }
  const submitted = new RetryingGateway({ submit: gone } as never, clock, never, 1000).submit(call, undefined)
  await expect(submitted).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE' })
  expect(clock.monotonic()).toBeLessThan(1000)
})

it('stops retrying when the network stops', async () => {
  const [clock, ended] = [autoAdvancingClock(), new AbortController()]
  const unavailable = async () => {
    throw new SubmitError('SUBMIT_UNAVAILABLE', 'none is there', { details: [] })
  }
  const call = { channel: 'main', transactionId: 'a', payload: new Uint8Array(0), signature: new Uint8Array(0) }
  const submitted = new RetryingGateway({ submit: unavailable } as never, clock, ended.signal).submit(call, undefined)
  ended.abort()
  await expect(submitted).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE' })
  expect(clock.monotonic()).toBe(0)
})

it('keeps OUTCOME_UNKNOWN if a later attempt is rejected', async () => {
  const refused: [Code, string] = ['SUBMIT_REFUSED', 'ORDER_IDENTITY_EXPIRED']
  await expect(submit(['OUTCOME_UNKNOWN', 'TRANSPORT_CLOSED'], refused)).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
  await expect(submit(['SUBMIT_UNAVAILABLE', 'TRANSPORT_UNREACHABLE'], refused)).rejects.toMatchObject({ code: 'SUBMIT_REFUSED' })
})

it('does not retry if a running orderer is not accepting transactions', async () => {
  await expect(submit(['SUBMIT_UNAVAILABLE', 'ORDER_MAINTENANCE'])).rejects.toMatchObject({ code: 'SUBMIT_UNAVAILABLE' })
})
