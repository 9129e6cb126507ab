import type { ChaincodeStub } from 'fabric-shim'

/** The collection of Org1 and Org2. A write to it is endorsed only if another peer has stored the value. */
export const COLLECTION = 'shared'

/** The functions of the chaincode that the mixed networks and the recordings use. */
export const records: Record<string, (stub: ChaincodeStub, ...args: string[]) => Promise<Uint8Array | undefined>> = {
  async put(stub, key = '', value = '') {
    await stub.putState(key, Buffer.from(value))
    const secret = stub.getTransient().get('secret')
    if (secret !== undefined) await stub.putPrivateData(COLLECTION, key, secret)
    stub.setEvent('put', Buffer.from(key))
    return undefined
  },
  async add(stub, key = '') {
    await stub.putState(key, Buffer.from(`${Number(Buffer.from(await stub.getState(key)).toString()) + 1}`))
    return undefined
  },
  async fill(stub, prefix = '', count = '') {
    for (let i = 0; i < Number(count); i++) await stub.putState(`${prefix}${i}`, Buffer.from('x'))
    return undefined
  },
  /** Reads a range, or only its start. */
  async count(stub, prefix = '', limit = 'Infinity') {
    let count = 0
    for await (const _ of stub.getStateByRange(prefix, `${prefix}~`)) if (++count >= Number(limit)) break
    await stub.putState('count', Buffer.from(`${count}`))
    return Buffer.from(`${count}`)
  },
  async protect(stub, key = '', policy = '') {
    await stub.setStateValidationParameter(key, Buffer.from(policy, 'base64'))
    return undefined
  },
  async purge(stub, key = '') {
    await stub.purgePrivateData(COLLECTION, key)
    return undefined
  },
  get: (stub, key = '') => stub.getState(key),
  async reveal(stub, ...keys) {
    const values = []
    for (const key of keys) values.push(Buffer.from(await stub.getPrivateData(COLLECTION, key)).toString())
    return Buffer.from(values.join())
  },
}
