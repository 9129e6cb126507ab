import { afterAll, describe, expect, it } from 'vitest'
import { rwsetOf, type TestPeer, testPeer } from '../../../core/test/support/endorse/endorsement.fixture.ts'
import { SystemClock } from '../../test/support/chaincode/worker/system-clock.fixture.ts'
import { WorkerRuntime } from '../runtimes/worker/worker-runtime.ts'

const runtime = new WorkerRuntime('Org1MSP', new SystemClock(), { memoryLimit: 256 })
afterAll(() => runtime.stop())

async function peerWith(file: string, options: Parameters<typeof testPeer>[0] = {}): Promise<TestPeer> {
  const peer = testPeer(options)
  await peer.define('cc', { kind: 'module', url: new URL(file, import.meta.url).href })
  return peer
}

describe('a chaincode written for fabric-shim', () => {
  it('runs unmodified', async () => {
    const response = await (await peerWith('../../test/support/shim/shim-chaincode.fixture.cjs')).invoke({
      args: ['put', 'a', '1'],
    })
    expect(rwsetOf(response).cc?.writes).toMatchObject([{ key: 'a' }])
    expect(String(Buffer.from(response.response!.payload))).toBe('done')
  })

  it('is captured from shim.start if its module exports nothing', async () => {
    for (const options of [{}, {}, { runtime, clock: new SystemClock() }]) {
      const peer = await peerWith('../../test/support/shim/started-chaincode.fixture.cjs', options)
      expect((await peer.invoke({ args: ['put', 'a', '1'] })).response?.status).toBe(200)
    }
  })

  it('may pass an Error to shim.error, and must return a response', async () => {
    const peer = await peerWith('../../test/support/shim/shim-chaincode.fixture.cjs')
    expect((await peer.invoke({ args: ['fails'] })).response).toMatchObject({ status: 500, message: 'no letter without a bank' })
    const forgotten = await peer.invoke({ args: ['forgets'] })
    expect(forgotten.response).toMatchObject({ status: 500, message: expect.stringContaining('has not called success or error') })
    expect(forgotten.endorsement).toBeUndefined()
  })

  it.each([
    ['throws', 'thrown'],
    ['badPayload', 'the payload of a response must be a Buffer'],
    ['badEvent', 'the event of the transaction cannot be encoded'],
  ])('fails at once where fabric-shim would never answer: %s', async (name, message) => {
    const peer = await peerWith('../../test/support/shim/shim-chaincode.fixture.cjs')
    expect((await peer.invoke({ args: [name] })).response).toMatchObject({
      status: 500,
      message: expect.stringContaining(message),
    })
  })

  it('does not swallow errors outside of an invocation with its logger', async () => {
    const peer = await peerWith('../../test/support/shim/shim-chaincode.fixture.cjs', { runtime, clock: new SystemClock() })
    await expect(peer.invoke({ args: ['throwsOutside'] })).rejects.toMatchObject({ code: 'CHAINCODE_CRASHED' })
  })
})
