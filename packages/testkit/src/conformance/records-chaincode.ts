// The chaincode of the network rules. It has no run-time imports, so that a runtime can load it in any thread or process.

import type { ChaincodeStub } from '@heddle/chaincode-node'

/** `record KEY VALUE` writes a key, or deletes it if the value is empty. `records` returns all entries as JSON, and `peer` the peer's MSP ID. */
export default {
  async invoke(stub: ChaincodeStub): Promise<string> {
    const [name, key = '', value = ''] = stub.getStringArgs()
    if (name === 'record') {
      // The read makes concurrent writes of one key conflict.
      await stub.getState(key)
      await (value === '' ? stub.deleteState(key) : stub.putState(key, Buffer.from(value)))
      return ''
    }
    if (name === 'peer') return stub.getMspID()
    const entries: string[][] = []
    for await (const entry of stub.getStateByRange('', '')) entries.push([entry.key, Buffer.from(entry.value).toString()])
    return JSON.stringify(entries)
  },
}
