import type { ChaincodeStub } from '@heddle/sdk'

/** All results are views of this, because the memory that a chaincode allocates is not the node's fault. */
const ZEROS = Buffer.alloc(48 * 2 ** 20)

/**
 * `fill N` returns N bytes, `put N` stores and emits them, `hide N` stores them as private data, `get N` returns the stored ones, and
 * `history N` reads their versions. Any other function does nothing.
 */
export default {
  async invoke(stub: ChaincodeStub): Promise<Uint8Array | undefined> {
    const { fcn, params } = stub.getFunctionAndParameters()
    const [size = ''] = params
    if (fcn === 'get') return stub.getState(size)
    if (fcn === 'fill') return ZEROS.subarray(0, Number(size))
    if (fcn === 'history') for await (const _ of stub.getHistoryForKey(size));
    if (fcn === 'hide') await stub.putPrivateData('shared', size, ZEROS.subarray(0, Number(size)))
    if (fcn === 'put') {
      const value = ZEROS.subarray(0, Number(size))
      await stub.putState(size, value)
      stub.setEvent('put', value)
    }
    return undefined
  },
}
