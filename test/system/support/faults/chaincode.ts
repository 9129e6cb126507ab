import type { ChaincodeStub } from '@heddle/sdk'

/**
 * `get` takes a key. `put` takes a key and a value, emits the key as an event, and returns its transaction's ID. It reads nothing, so nothing
 * conflicts, and only its ID keeps a second copy from being valid.
 */
export default {
  async invoke(stub: ChaincodeStub): Promise<Uint8Array | undefined> {
    const { fcn, params } = stub.getFunctionAndParameters()
    const [key = '', value = ''] = params
    if (fcn === 'get') return stub.getState(key)
    await stub.putState(key, Buffer.from(value))
    stub.setEvent('put', Buffer.from(key))
    return Buffer.from(stub.getTxID())
  },
}
