import { defineChaincode } from '@heddle/chaincode-node/internal/shim/chaincode'
import { KeyEndorsementPolicy } from '@heddle/chaincode-node/internal/shim/key-endorsement-policy'

/** The chaincode `kv` of the recorded network, reconstructed from its transactions. */
export const kv = defineChaincode({
  put: (stub, key, value) => stub.putState(key!, value!),
  del: (stub, key) => stub.deleteState(key!),
  get: (stub, key) => stub.getState(key!),
  async event(stub, name, key, value) {
    await stub.putState(key!, value!)
    stub.setEvent(name!, value!)
  },
  comp: (stub, type, a, b, value) => stub.putState(stub.createCompositeKey(type!, [a!, b!]), value!),
  async multi(stub, ...pairs) {
    for (let i = 0; i < pairs.length; i += 2) await stub.putState(pairs[i]!, pairs[i + 1]!)
  },
  async rmw(stub, key, value) {
    const before = await stub.getState(key!)
    await stub.putState(key!, value!)
    return before
  },
  range: (stub, start, end, limit, key, value) =>
    count(stub.getStateByRange(start!, end!), Number(limit), (n) => stub.putState(key!, `${value}:${n}`)),
  rangepart: (stub, start, end, limit, key, value) =>
    count(stub.getStateByRange(start!, end!), Number(limit), (n) => stub.putState(key!, `${value}:${n}`)),
  complist: (stub, type, key) => count(stub.getStateByPartialCompositeKey(type!, []), 0, (n) => stub.putState(key!, String(n))),
  setvp(stub, key, mspId) {
    const policy = new KeyEndorsementPolicy()
    policy.addOrgs('PEER', mspId!)
    return stub.setStateValidationParameter(key!, policy.getPolicy())
  },
  clearvp: (stub, key) => stub.setStateValidationParameter(key!, new Uint8Array(0)),
  call: (stub, name, ...args) => stub.invokeChaincode(name!, args).then(({ payload }) => payload),
  async pvthash(stub, collection, key, target) {
    const hash = await stub.getPrivateDataHash(collection!, key!)
    await stub.putState(target!, hash.toString('hex'))
    return hash
  },
})

async function count(results: AsyncIterable<unknown>, limit: number, then: (count: number) => Promise<void>): Promise<void> {
  let found = 0
  for await (const _ of results) if (++found === limit) break
  await then(found)
}
