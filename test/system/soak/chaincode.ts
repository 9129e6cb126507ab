import type { ChaincodeStub } from '@heddle/sdk'

const PAGE_SIZE = 10

/** Assets with an owner and a private price. Every public write emits an event. */
export default {
  async invoke(stub: ChaincodeStub): Promise<Uint8Array | undefined> {
    const { fcn, params } = stub.getFunctionAndParameters()
    const [id = '', owner = ''] = params
    if (fcn === 'read') return stub.getState(id)
    if (fcn === 'price') return stub.getPrivateData('prices', id)
    if (fcn === 'owned') {
      const query = JSON.stringify({ selector: { owner }, sort: [{ owner: 'desc' }, { since: 'desc' }] })
      const keys: string[] = []
      for await (const { key } of stub.getQueryResultWithPagination(query, PAGE_SIZE)) keys.push(key)
      return Buffer.from(keys.join())
    }
    if (fcn === 'quote') await stub.putPrivateData('prices', id, stub.getTransient().get('price')!)
    else {
      // The read makes concurrent writes to one asset conflict.
      await stub.getState(id)
      const asset = { owner, since: stub.getDateTimestamp().getTime(), notes: stub.getTxID().repeat(3) }
      await stub.putState(id, Buffer.from(JSON.stringify(asset)))
      stub.setEvent('assigned', Buffer.from(id))
    }
    return undefined
  },
}
