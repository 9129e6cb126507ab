import type { ChaincodeStub } from '@heddle/sdk'

/** `fill BYTES` returns that many bytes, and `put BYTES` stores and emits them. Any other function does nothing. */
export default {
  async invoke(stub: ChaincodeStub): Promise<Uint8Array | undefined> {
    const { fcn, params } = stub.getFunctionAndParameters()
    if (fcn !== 'fill' && fcn !== 'put') return undefined
    const value = Buffer.alloc(Number(params[0]), 'a')
    if (fcn === 'fill') return value
    await stub.putState(stub.getTxID(), value)
    stub.setEvent('put', value)
    return undefined
  },
}
