import type { ChaincodeStub } from '@heddle/sdk'

async function count(results: AsyncIterable<unknown>): Promise<string> {
  let found = 0
  for await (const _ of results) found++
  return String(found)
}

/** `put`, `get`, `hash` and `purge` take a collection and a key; the value of `put` is transient. `count` takes a collection, and `tick` makes a block. */
export default {
  async invoke(stub: ChaincodeStub): Promise<Uint8Array | undefined> {
    const { fcn, params } = stub.getFunctionAndParameters()
    const [collection = '', key = ''] = params
    if (fcn === 'get') return stub.getPrivateData(collection, key)
    if (fcn === 'count') return Buffer.from(await count(stub.getPrivateDataByRange(collection, '', '')))
    if (fcn === 'hash') return stub.getPrivateDataHash(collection, key)
    if (fcn === 'put') await stub.putPrivateData(collection, key, stub.getTransient().get('value')!)
    else if (fcn === 'purge') await stub.purgePrivateData(collection, key)
    else await stub.putState('tick', Buffer.from(stub.getTxID()))
    return undefined
  },
}
