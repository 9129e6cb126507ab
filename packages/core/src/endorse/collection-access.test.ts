import type { ChaincodeStub } from '@heddle/chaincode-node'
import { expect, it } from 'vitest'
import { fakeConfig, object, type TestPeerOptions, testPeer } from '../../test/support/endorse/endorsement.fixture.ts'

const OWN = '_implicit_org_Org1MSP'

async function invoke(act: (stub: ChaincodeStub) => unknown, options: TestPeerOptions = {}, isInit = false) {
  const peer = testPeer(options)
  await peer.define('cc', object({ invoke: act, init: act }), { initRequired: isInit })
  const { response } = await peer.invoke({ isInit })
  return { message: response!.message, distributed: peer.distributed.length }
}

it('rejects private data in Init', async () => {
  const { message } = await invoke((stub) => stub.getPrivateDataHash(OWN, 'k'), {}, true)
  expect(message).toContain('not allowed in chaincode Init()')
})

it('rejects a purge on a channel without the capability V2_5', async () => {
  const config = { ...fakeConfig(['Org1MSP']), capabilities: { channel: new Set(['V2_0']), application: new Set(['V2_0']) } }
  expect((await invoke((stub) => stub.purgePrivateData(OWN, 'k'), { config })).message).toContain('V2_5 or later is required')
})

it('distributes nothing for a transaction that fails', async () => {
  const failing = (stub: ChaincodeStub) => stub.putPrivateData(OWN, 'k', 'v').then(() => Promise.reject(new Error('no')))
  expect(await invoke(failing)).toEqual({ message: 'no', distributed: 0 })
})

it('includes a private write that the chaincode did not await, on an asynchronous store too', async () => {
  const watched: TestPeerOptions['watched'] = (channel) => ({
    ...channel,
    async view() {
      const snapshot = await channel.view()
      return {
        height: snapshot.height,
        get: (namespace, key) => snapshot.get(namespace, key),
        getMany: (namespace, keys) => new Promise(setImmediate).then(() => snapshot.getMany(namespace, keys)),
        range: (namespace, start, end) => snapshot.range(namespace, start, end),
        release: () => snapshot.release(),
      }
    },
  })
  expect(await invoke((stub) => void stub.putPrivateData(OWN, 'k', 'v'), { watched })).toEqual({ message: '', distributed: 1 })
})
