'use strict'
const shim = require('fabric-shim')

/** A chaincode written for fabric-shim, without contracts. */
module.exports = class Chaincode {
  async Init() {
    return shim.success()
  }

  async Invoke(stub) {
    const { fcn, params } = stub.getFunctionAndParameters()
    return this[fcn](stub, ...params)
  }

  async put(stub, key, value) {
    await stub.putState(key, Buffer.from(value))
    return shim.success(Buffer.from('done'))
  }

  async fails() {
    return shim.error(new Error('no letter without a bank'))
  }

  async throws() {
    throw new Error('thrown')
  }

  async badPayload() {
    return shim.success({ not: 'bytes' })
  }

  async badEvent(stub) {
    stub.setEvent('event', '{"not": "bytes"}')
    return shim.success()
  }

  async forgets(stub) {
    await stub.putState('a', Buffer.from('1'))
  }

  async throwsOutside(stub) {
    await stub.getState('a')
    setTimeout(() => {
      throw new Error('outside an invocation')
    })
    return new Promise(() => {})
  }
}
