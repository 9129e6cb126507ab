import { setImmediate } from 'node:timers/promises'
import type { ChaincodeInstance } from '@heddle/api'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { expect, it } from 'vitest'
import { InstalledChaincode } from './installed-chaincode.ts'

it('closes code that finishes loading after close, and ignores a failure to close it', async () => {
  const loading = Promise.withResolvers<ChaincodeInstance>()
  const chaincode = new InstalledChaincode(() => loading.promise)
  const prepared = chaincode.prepare()
  await chaincode.close()
  const closed = Promise.withResolvers<void>()
  loading.resolve({
    invoke: () => Promise.reject(new Error('it has ended')),
    close: () => {
      closed.resolve()
      return Promise.reject(new Error('its process is gone'))
    },
  })
  await prepared
  // An unhandled rejection, which would crash the peer, fails the test.
  await expect(closed.promise).resolves.toBeUndefined()
})

it('unloads code only after the invocation in flight, and loads it again for the next', async () => {
  const events: string[] = []
  const response = Promise.withResolvers<ChaincodeResponse>()
  const chaincode = new InstalledChaincode(async () => {
    events.push('load')
    return { invoke: () => response.promise, close: async () => void events.push('close') }
  })
  const invoke = () => chaincode.invoke({} as never, {} as never, new AbortController().signal)
  await chaincode.prepare()
  const first = invoke()
  const unloaded = chaincode.unload()
  await setImmediate()
  expect(events).toEqual(['load'])
  response.resolve({ status: 200, message: '', payload: new Uint8Array() })
  await Promise.all([first, unloaded])
  await invoke()
  expect(events).toEqual(['load', 'close', 'load'])
})

it('is not ready from a failed load until the next one succeeds, and then says what its code says', async () => {
  const code = { notReadyReason: undefined as string | undefined, invoke: () => expect.unreachable(), close: async () => {} }
  let loads = 0
  const chaincode = new InstalledChaincode(async () => (loads++ === 0 ? Promise.reject(new Error('no toolchain')) : code))
  expect(chaincode.notReadyReason).toBeUndefined()
  await expect(chaincode.prepare()).rejects.toThrow()
  expect([chaincode.notReadyReason, loads]).toEqual(['no toolchain', 1])
  await chaincode.prepare()
  expect(chaincode.notReadyReason).toBeUndefined()
  code.notReadyReason = 'its server is down'
  expect(chaincode.notReadyReason).toBe('its server is down')
})
