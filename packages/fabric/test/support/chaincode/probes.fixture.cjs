'use strict'
// Probes of everything that chaincode can observe of its stub. Each result is described with its types and property
// order, and without what differs between transactions, so that two runtimes can be compared as text.

function describe(value) {
  if (value === undefined) return 'undefined'
  if (value instanceof Uint8Array)
    return `${Buffer.isBuffer(value) ? 'Buffer' : 'Uint8Array'} ${Buffer.from(value).toString('hex')}`
  if (value instanceof Map) return { Map: [...value].map(describe) }
  if (Array.isArray(value)) return value.map(describe)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, describe(each)]))
}

function typeOf(value) {
  if (value instanceof Uint8Array) return Buffer.isBuffer(value) ? 'Buffer' : 'Uint8Array'
  return typeof value === 'object' && value !== null && 'low' in value ? 'Long' : typeof value
}

const types = (object) => Object.entries(object).map(([name, value]) => `${name}: ${typeOf(value)}`)

// Shims before 2.5 decode with protobufjs, where `nanos` is not an own property if the time is a whole second.
const timestampTypes = ({ seconds, nanos }) => types({ seconds, nanos })

async function all(query) {
  const found = []
  for await (const { key, value } of query) found.push([key, value])
  return found
}

/** Returns 'refused' for a failure. The text of an error is a probe of its own. */
const outcome = async (call) => {
  try {
    return await call()
  } catch {
    return 'refused'
  }
}

const FIELDS = ['txId', 'channel_id', 'txTimestamp', 'creator', 'args', 'transientMap', 'signedProposal', 'binding']

const probes = {
  async seed(stub) {
    const written = []
    for (const key of ['a', 'b', 'c', stub.createCompositeKey('pair', ['x', 'ü'])])
      written.push(await stub.putState(key, Buffer.from('{"n":1}')))
    await Promise.all(Array.from({ length: 250 }, (_, i) => stub.putState(`many${1000 + i}`, Buffer.from([i]))))
    await stub.putPrivateData('secrets', 'p', Buffer.from('hidden'))
    stub.setEvent('seeded', Buffer.from('event'))
    return written
  },
  arguments: (stub) => [stub.getArgs(), stub.getStringArgs(), stub.getFunctionAndParameters(), stub.getChannelID()],
  fields: (stub) => [FIELDS.map((name) => typeof stub[name]), stub.txId === stub.getTxID(), stub.binding === stub.getBinding()],
  creator: (stub) => [types(stub.getCreator()), stub.getCreator().mspid, stub.getMspID()],
  timestamp: (stub) => timestampTypes(stub.getTxTimestamp()),
  transient: (stub) => stub.getTransient().get('secret'),
  proposal(stub) {
    const { header, payload } = stub.getSignedProposal().proposal
    const channel = header.channelHeader
    return channel?.getTxId === undefined
      ? [Object.keys(header), typeOf(payload.input)]
      : [
          channel.getTxId() === stub.getTxID(),
          channel.getEpoch(),
          typeOf(payload.getInput_asU8()),
          payload.getTransientmapMap().has('secret'),
        ]
  },
  state: async (stub) => [await stub.getState('a'), await stub.getState('absent')],
  textValue: (stub) => stub.putState('text', 'grüße'),
  deletion: (stub) => stub.deleteState('absent'),
  range: (stub) => all(stub.getStateByRange('a', 'c')),
  longRange: async (stub) => (await all(stub.getStateByRange('many', 'manz'))).length,
  async iterator(stub) {
    const iterator = await stub.getStateByRange('a', 'b')
    const steps = [await iterator.next(), await iterator.next()]
    await iterator.close()
    return steps
  },
  async page(stub) {
    const { iterator, metadata } = await stub.getStateByRangeWithPagination('a', 'd', 2, '')
    return [(await iterator.next()).value.key, metadata]
  },
  compositeKeys: async (stub) =>
    (await all(stub.getStateByPartialCompositeKey('pair', ['x']))).map(([key]) => stub.splitCompositeKey(key)),
  richQuery: (stub) => all(stub.getQueryResult('{"selector":{"n":1}}')),
  async history(stub) {
    for await (const change of stub.getHistoryForKey('a')) return [types(change), timestampTypes(change.timestamp)]
  },
  keyPolicy: (stub) => stub.getStateValidationParameter('a'),
  privateData: async (stub) => [
    await stub.getPrivateData('secrets', 'p'),
    await stub.getPrivateData('secrets', 'absent'),
    await stub.getPrivateDataHash('secrets', 'p'),
    await all(stub.getPrivateDataByRange('secrets', 'a', 'z')),
  ],
  async call(stub) {
    const { status, message, payload } = await stub.invokeChaincode('echo', ['ok', 'hello'], '')
    return [status, message, payload]
  },
  failedCall: (stub) => outcome(async () => (await stub.invokeChaincode('echo', ['fail'], '')).status),
  refusals: async (stub) => [
    await outcome(() => stub.putState('', Buffer.from('v'))),
    await outcome(() => stub.getPrivateData('unknown', 'p')),
    await outcome(() => stub.createCompositeKey('', [])),
    await outcome(() => stub.getStateByRange('\u0000a', '')),
  ],
  errorText: (stub) => stub.getPrivateData('unknown', 'p').catch(({ message }) => message.replace(stub.getTxID(), 'TX')),
  missingValue: (stub) => outcome(() => stub.putState('a', undefined)),
  async wrapped(stub) {
    const forms = [new Proxy(stub, {}), Object.create(stub), Object.assign(Object.create(Object.getPrototypeOf(stub)), stub)]
    return Promise.all(forms.map(async (form) => [await form.getState('a'), form.getTxID() === stub.getTxID(), form.getArgs()]))
  },
  /** Makes two writes without awaiting them. */
  unawaited(stub) {
    for (const key of ['u1', 'u2']) stub.putState(key, Buffer.from('v'))
  },
  unawaitedWrites: (stub) => stub.getState('u2'),
}

exports.names = Object.keys(probes)
exports.run = async (stub, name) => JSON.stringify([describe(await probes[name](stub))])
