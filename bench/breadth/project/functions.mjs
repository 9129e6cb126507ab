// The functions of the plain chaincode. They use only what Fabric's stub has too, so that both kinds of peer run the same code.

const text = (value) => Buffer.from(String(value))
const range = (count) => Array.from({ length: Number(count) }, (_, i) => i)
export const keyOf = (prefix, i) => `${prefix}${String(i).padStart(6, '0')}`

async function count(results, limit = Number.POSITIVE_INFINITY) {
  let found = 0
  for await (const _ of results) if (++found >= Number(limit)) break
  return text(found)
}

/** Writes what a table with three indexes has to. */
async function insert(stub, asset) {
  const key = stub.createCompositeKey('assets', [asset.id])
  if ((await stub.getState(key)).length > 0) throw new Error(`${asset.id} exists`)
  await stub.putState(key, text(JSON.stringify(asset)))
  for (const field of ['owner', 'status', 'cents'])
    await stub.putState(stub.createCompositeKey(field, [String(asset[field]), asset.id]), text(0))
}

async function read(stub, id) {
  return JSON.parse(await stub.getState(stub.createCompositeKey('assets', [id])))
}

export const records = {
  async put(stub, key, value) {
    await stub.putState(key, text(value))
    stub.setEvent('put', text(key))
    return text(key)
  },
  async update(stub, key, value) {
    await stub.getState(key)
    await stub.putState(key, text(value))
    return text(key)
  },
  get: (stub, key) => stub.getState(key),
  async putMany(stub, prefix, length) {
    for (const i of range(length)) await stub.putState(keyOf(prefix, i), text(keyOf(prefix, i).repeat(4)))
    return text(length)
  },
  async putPrivate(stub, prefix, length) {
    for (const i of range(length)) await stub.putPrivateData('shared', keyOf(prefix, i), text(keyOf(prefix, i).repeat(4)))
    return text(length)
  },
  async getMany(stub, prefix, length) {
    let found = 0
    for (const i of range(length)) if ((await stub.getState(keyOf(prefix, i))).length > 0) found++
    return text(found)
  },
  async getPrivate(stub, prefix, length) {
    let found = 0
    for (const i of range(length)) if ((await stub.getPrivateData('shared', keyOf(prefix, i))).length > 0) found++
    return text(found)
  },
  async putDocuments(stub, json) {
    for (const each of JSON.parse(json))
      await stub.putState(stub.createCompositeKey('lots', [each.id]), text(JSON.stringify(each)))
  },
  range: (stub, prefix, limit) => count(stub.getStateByRange(prefix, `${prefix}~`), limit),
  history: (stub, key) => count(stub.getHistoryForKey(key)),
  find: (stub, query) => count(stub.getQueryResult(query)),

  // The twins of the typed contract's functions.
  async insert(stub, json) {
    for (const asset of JSON.parse(json)) await insert(stub, asset)
    return text(JSON.parse(json).length)
  },
  async read(stub, json) {
    const assets = []
    for (const id of JSON.parse(json)) assets.push(await read(stub, id))
    return text(assets.length)
  },
  async ofOwner(stub, json) {
    const ids = []
    for await (const { key } of stub.getStateByPartialCompositeKey('owner', [JSON.parse(json)]))
      ids.push(stub.splitCompositeKey(key).attributes[1])
    return text((await Promise.all(ids.map((id) => read(stub, id)))).length)
  },
  async list(stub) {
    const assets = []
    for await (const { value } of stub.getStateByPartialCompositeKey('assets', [])) assets.push(JSON.parse(value))
    return text(assets.length)
  },
  async hide(stub) {
    const assets = JSON.parse(stub.getTransient().get('assets'))
    for (const asset of assets) await stub.putPrivateData('shared', asset.id, text(JSON.stringify(asset)))
    return text(assets.length)
  },
  async add(stub, length) {
    for (const i of range(length)) await stub.putState(stub.createCompositeKey('views', [`${i}`, stub.getTxID()]), text(1))
    return text(length)
  },
  async call(stub, json) {
    for (const id of JSON.parse(json)) await stub.invokeChaincode('typed', ['read', JSON.stringify([id])], '')
    return text(JSON.parse(json).length)
  },
}
