// Both releases load this file, so it imports only types.
import type { ChaincodeStub } from '@heddle/sdk'

/**
 * `put` takes a collection and a key. It writes the transaction's ID to the public state, and the transient `secret` to the collection.
 * It reads nothing, so only its ID keeps a second copy from being valid. `list` returns a collection, or without one the public state.
 */
export default {
  async invoke(stub: ChaincodeStub): Promise<Uint8Array | undefined> {
    const { fcn, params } = stub.getFunctionAndParameters()
    const [collection, key = ''] = params
    if (fcn === 'put') {
      await stub.putState(key, Buffer.from(stub.getTxID()))
      await stub.putPrivateData(collection!, key, stub.getTransient().get('secret')!)
      return undefined
    }
    const entries: Record<string, string> = {}
    const range = collection === undefined ? stub.getStateByRange('', '') : stub.getPrivateDataByRange(collection, '', '')
    for await (const { key, value } of range) entries[key] = Buffer.from(value).toString()
    return Buffer.from(JSON.stringify(entries))
  },
}
