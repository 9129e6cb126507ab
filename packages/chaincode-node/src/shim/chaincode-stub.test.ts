import { hashedKey, hashedNamespace, implicitCollection } from '@heddle/api/internal/model/namespace'
import { describe, expect, it } from 'vitest'
import { object, signedProposal, type TestPeer, testPeer } from '../../../core/test/support/endorse/endorsement.fixture.ts'
import type { ChaincodeStub } from './chaincode-stub.ts'
import { createCompositeKey, splitCompositeKey } from './composite-key.ts'
import { KeyEndorsementPolicy } from './key-endorsement-policy.ts'

/** Runs a function as a chaincode and returns its result. */
async function run<T>(
  act: (stub: ChaincodeStub) => T | Promise<T>,
  state: Record<string, string> = {},
  parts = {},
  namespace = 'cc',
): Promise<T> {
  const peer: TestPeer = testPeer()
  let result: T | undefined
  let thrown: unknown
  await peer.define(
    'cc',
    object(async (stub: ChaincodeStub) => {
      try {
        result = await act(stub)
      } catch (error) {
        thrown = error
      }
    }),
  )
  if (Object.keys(state).length > 0) peer.put(namespace, state)
  await peer.endorser.processProposal(signedProposal({ args: ['fn', 'a', 'b'], ...parts }))
  if (thrown !== undefined) throw thrown
  return result as T
}

describe('proposal data', () => {
  it('returns the arguments as strings, buffers, or function and parameters', async () => {
    expect(await run((stub) => stub.getArgs())).toEqual(['fn', 'a', 'b'])
    expect(await run((stub) => stub.getBufferArgs().map(String))).toEqual(['fn', 'a', 'b'])
    expect(await run((stub) => stub.getFunctionAndParameters())).toEqual({ fcn: 'fn', params: ['a', 'b'] })
    expect(await run((stub) => stub.getFunctionAndParameters(), {}, { args: [] })).toEqual({ fcn: '', params: [] })
  })

  it('returns the timestamp, creator, channel, transient data and binding', async () => {
    const { seconds, nanos } = await run((stub) => stub.getTxTimestamp())
    expect([seconds.toNumber(), seconds.low, nanos]).toEqual([1_700_000_000, 1_700_000_000, 123_456_789])
    expect((await run((stub) => stub.getDateTimestamp())).getTime()).toBe(1_700_000_000_123)
    expect(await run((stub) => stub.getCreator().mspid)).toBe('Org1MSP')
    expect(await run((stub) => Buffer.from(stub.getCreator().idBytes).toString())).toBe('client')
    expect(await run((stub) => stub.getChannelID())).toBe('ch')
    expect(await run((stub) => stub.getTxID())).toMatch(/^[0-9a-f]{64}$/)
    expect(await run((stub) => stub.getBinding())).toMatch(/^[0-9a-f]{64}$/)
    expect(String((await run((stub) => stub.getTransient(), {}, { transient: { t: Buffer.from('secret') } })).get('t'))).toBe(
      'secret',
    )
    expect((await run((stub) => stub.getSignedProposal())).proposal.header.channelHeader.channelId).toBe('ch')
    expect(await run((stub) => stub.getMspID())).toBe('Org1MSP')
  })
})

describe('the stub as an ordinary object', () => {
  // biome-ignore lint/suspicious/noExplicitAny: JavaScript contracts use fields that have no declaration.
  type Untyped = any
  const bindAll = (stub: Untyped): Untyped => {
    const prototype = Object.getPrototypeOf(stub)
    for (const name of Object.getOwnPropertyNames(prototype))
      if (typeof prototype[name] === 'function' && typeof stub[name] === 'function') stub[name] = stub[name].bind(stub)
    return { ...stub }
  }

  it.each<[string, (stub: ChaincodeStub) => ChaincodeStub]>([
    ['proxied', (stub) => new Proxy(stub, {})],
    ['used as a prototype', (stub) => Object.create(stub)],
    ['copied', (stub) => Object.assign(Object.create(Object.getPrototypeOf(stub)), stub)],
    ['frozen', (stub) => Object.freeze(stub) as ChaincodeStub],
    ['bound and spread', bindAll],
  ])('works when it is %s', async (_, change) => {
    const seen = await run(
      async (original) => {
        const stub = change(original)
        return [String(await stub.getState('a')), stub.getArgs(), stub.getCreator().mspid, stub.txId === stub.getTxID()]
      },
      { a: '1' },
    )
    expect(seen).toEqual(['1', ['fn', 'a', 'b'], 'Org1MSP', true])
  })

  it("has fabric-shim's fields, which may be assigned", async () => {
    const seen = await run((stub: Untyped) => {
      const before = [stub.channel_id, stub.args, stub.creator.mspid, stub.txTimestamp.getSeconds()]
      stub.args = ['other']
      return [...before, stub.args]
    })
    expect(seen).toEqual(['ch', ['fn', 'a', 'b'], 'Org1MSP', 1_700_000_000, ['other']])
  })

  it("throws when fabric-shim's internals are used", async () => {
    await expect(run((stub: Untyped) => stub.handler.handleGetState)).rejects.toThrow('internal to fabric-shim')
  })
})

describe('state', () => {
  it('an absent key reads as an empty buffer', async () => {
    const value = await run((stub) => stub.getState('none'))
    expect(Buffer.isBuffer(value) && value.length === 0).toBe(true)
  })

  it('reads several keys in their order', async () => {
    expect((await run((stub) => stub.getMultipleStates(['b', 'none', 'a']), { a: '1', b: '2' })).map(String)).toEqual([
      '2',
      '',
      '1',
    ])
  })

  it('modifying a buffer after a read or write has no effect', async () => {
    const again = await run(
      async (stub) => {
        const value = await stub.getState('a')
        value.fill(0)
        return (await stub.getState('a')).toString()
      },
      { a: '1' },
    )
    expect(again).toBe('1')
  })

  it('a write resolves to an empty buffer as in fabric-shim, because contracts may return it as their response', async () => {
    const writes = await run((stub) =>
      Promise.all([stub.putState('a', '1'), stub.deleteState('b'), stub.setStateValidationParameter('a', Buffer.alloc(0))]),
    )
    for (const written of writes) expect(JSON.stringify(written)).toBe('{"type":"Buffer","data":[]}')
  })

  it.each<[string, (stub: ChaincodeStub) => unknown]>([
    ['a key that is not a string', (stub) => stub.getState(7 as never)],
    ['a value that is not bytes', (stub) => stub.putState('a', { a: 1 } as never)],
    ['a list of keys that is not an array', (stub) => stub.getMultipleStates('a' as never)],
    ['a list of private keys that is not an array', (stub) => stub.getMultiplePrivateData('c', undefined as never)],
    ['a page size that is not a number', (stub) => stub.getStateByRangeWithPagination('', '', 'two' as never)],
  ])('%s is rejected', async (_name, act) => {
    await expect(run(act)).rejects.toMatchObject({ code: 'CHAINCODE_BAD_ARGUMENT' })
  })

  it('null counts as absent for a policy, an event payload and a channel, as in fabric-shim', async () => {
    const written = run(async (stub) => {
      stub.setEvent('e', null)
      await stub.setStateValidationParameter('a', null)
    })
    await expect(written).resolves.toBeUndefined()
    await expect(run((stub) => stub.invokeChaincode('none', [], null))).rejects.toMatchObject({ code: 'CHAINCODE_NOT_DEFINED' })
  })

  it('an unawaited rejection does not reach the process', async () => {
    let unhandled = 0
    const count = (): void => void unhandled++
    process.on('unhandledRejection', count)
    try {
      await run((stub) => void stub.getState(7 as never))
      await run((stub) => void stub.getStateByRange('\u0000', ''))
      await new Promise(setImmediate)
    } finally {
      process.off('unhandledRejection', count)
    }
    expect(unhandled).toBe(0)
  })
})

describe('queries', () => {
  const state = { a: '1', b: '2', c: '3', [createCompositeKey('t', ['x'])]: '4', [createCompositeKey('t', ['y', 'z'])]: '5' }

  it('a range with an empty start excludes composite keys', async () => {
    const keys = await run(async (stub) => {
      const found: string[] = []
      for await (const { key } of stub.getStateByRange('', '')) found.push(key)
      return found
    }, state)
    expect(keys).toEqual(['a', 'b', 'c'])
  })

  it('a simple bound that starts with U+0000 is rejected', async () => {
    for (const [start, end] of [
      ['\u0000a', ''],
      ['', '\u0000'],
    ]) {
      await expect(run((stub) => stub.getStateByRange(start!, end!))).rejects.toMatchObject({ code: 'CHAINCODE_BAD_KEY' })
    }
  })

  it('results come from next() until done, and close() frees the query', async () => {
    const seen = await run(async (stub) => {
      const iterator = await stub.getStateByRange('a', 'c')
      const first = await iterator.next()
      const second = await iterator.next()
      const end = await iterator.next()
      await iterator.close()
      return [first.value?.key, String(second.value?.value), end.done]
    }, state)
    expect(seen).toEqual(['a', '2', true])
  })

  it('a partial composite key matches keys with more attributes', async () => {
    const keys = await run(async (stub) => {
      const found: string[][] = []
      for await (const { key } of stub.getStateByPartialCompositeKey('t', [])) found.push(stub.splitCompositeKey(key).attributes)
      return found
    }, state)
    expect(keys).toEqual([['x'], ['y', 'z']])
  })

  it('a page comes with its count and bookmark', async () => {
    const { metadata, key } = await run(async (stub) => {
      const result = await stub.getStateByRangeWithPagination('a', '', 2)
      return { metadata: result.metadata, key: (await result.iterator.next()).value?.key }
    }, state)
    expect([metadata, key]).toEqual([{ bookmark: 'c', fetchedRecordsCount: 2 }, 'a'])
  })

  it('a page size may be a string of digits, such as a transaction argument', async () => {
    const count = await run(async (stub) => {
      const { metadata } = await stub.getStateByRangeWithPagination('a', '', '2' as never)
      return metadata.fetchedRecordsCount
    }, state)
    expect(count).toBe(2)
  })

  it('a range longer than a batch is read to its end', async () => {
    const many = Object.fromEntries(Array.from({ length: 321 }, (_, i) => [`k${String(i).padStart(3, '0')}`, 'v']))
    const count = await run(async (stub) => {
      let found = 0
      for await (const _ of stub.getStateByRange('k', 'l')) found++
      return found
    }, many)
    expect(count).toBe(321)
  })
})

it('results have the same JSON as in fabric-shim, which another endorser may use', async () => {
  const [time, page] = await run(
    async (stub) => [stub.getTxTimestamp(), (await stub.getStateByRangeWithPagination('', '', 1)).metadata],
    { a: '1', b: '2' },
  )
  expect(JSON.stringify(time)).toBe('{"nanos":123456789,"seconds":{"low":1700000000,"high":0,"unsigned":true}}')
  expect(JSON.stringify(page)).toBe('{"bookmark":"b","fetchedRecordsCount":1}')
})

describe('composite keys', () => {
  it('are U+0000, type, U+0000, and each attribute with U+0000', () => {
    expect(createCompositeKey('t', ['a', 'b'])).toBe('\u0000t\u0000a\u0000b\u0000')
    expect(splitCompositeKey('\u0000t\u0000a\u0000b\u0000')).toEqual({ objectType: 't', attributes: ['a', 'b'] })
    expect(splitCompositeKey('simple')).toEqual({ objectType: null, attributes: [] })
    expect(splitCompositeKey('\u0000t')).toEqual({ objectType: 't', attributes: [] })
  })

  it.each([
    ['', ['a']],
    ['t', ['']],
    ['t\u0000', []],
    ['t', ['\u{10ffff}']],
    ['t', ['\ud800']],
    ['t', [7 as never]],
  ])('reject components that are empty, malformed, or contain U+0000 or U+10FFFF: %j %j', (type, attributes) => {
    expect(() => createCompositeKey(type, attributes)).toThrow(expect.objectContaining({ code: 'CHAINCODE_BAD_KEY' }))
  })
})

it('every private data call rejects an empty or unknown collection', async () => {
  const calls: ((stub: ChaincodeStub, collection: string) => Promise<unknown>)[] = [
    (stub, c) => stub.getPrivateData(c, 'k'),
    (stub, c) => stub.getPrivateDataHash(c, 'k'),
    (stub, c) => stub.getMultiplePrivateData(c, ['k']),
    (stub, c) => stub.putPrivateData(c, 'k', 'v'),
    (stub, c) => stub.deletePrivateData(c, 'k'),
    (stub, c) => stub.purgePrivateData(c, 'k'),
    (stub, c) => stub.setPrivateDataValidationParameter(c, 'k', Buffer.alloc(0)),
    (stub, c) => stub.getPrivateDataValidationParameter(c, 'k'),
    (stub, c) => stub.getPrivateDataByRange(c, 'a', 'b'),
    (stub, c) => stub.getPrivateDataByPartialCompositeKey(c, 't', []),
    (stub, c) => stub.getPrivateDataQueryResult(c, '{"selector":{}}'),
  ]
  for (const call of calls) {
    await expect(run((stub) => call(stub, ''))).rejects.toMatchObject({ code: 'CHAINCODE_BAD_ARGUMENT' })
    for (const unknown of ['c', implicitCollection('Org9MSP')])
      await expect(run((stub) => call(stub, unknown))).rejects.toMatchObject({ code: 'PRIVATE_DATA_UNKNOWN_COLLECTION' })
    await run((stub) => call(stub, implicitCollection('Org1MSP')))
  }
})

it('an absent private key reads as empty, and a hash without its value is an error', async () => {
  const collection = implicitCollection('Org1MSP')
  expect(await run((stub) => stub.getPrivateData(collection, 'k'))).toEqual(Buffer.alloc(0))
  expect(await run((stub) => stub.getMultiplePrivateData(collection, ['k', 'l']))).toEqual([Buffer.alloc(0), Buffer.alloc(0)])
  const written = (stub: ChaincodeStub) => stub.getPrivateData(collection, 'k')
  const hashes = { [hashedKey('k')]: 'hash' }
  await expect(run(written, hashes, {}, hashedNamespace('cc', collection))).rejects.toMatchObject({
    code: 'PRIVATE_DATA_UNAVAILABLE',
  })
})

it('a key endorsement policy reads back what it was built from', () => {
  const policy = new KeyEndorsementPolicy()
  policy.addOrgs('PEER', 'Org1MSP', 'Org2MSP')
  policy.addOrgs('MEMBER', 'Org3MSP')
  policy.delOrgs('Org2MSP')
  const again = new KeyEndorsementPolicy(policy.getPolicy())
  expect(again.listOrgs()).toEqual(['Org1MSP', 'Org3MSP'])
  expect(again.getPolicy()).toEqual(policy.getPolicy())
  expect(() => policy.addOrgs('OWNER', 'Org1MSP')).toThrow(expect.objectContaining({ code: 'CHAINCODE_BAD_ARGUMENT' }))
})

it('has every public method of fabric-shim', async () => {
  const { createRequire } = await import('node:module')
  const Theirs = createRequire(import.meta.url)('fabric-shim/lib/stub.js') as new () => object
  const methods = Object.getOwnPropertyNames(Theirs.prototype as object).filter(
    (name) => name !== 'constructor' && !name.startsWith('_'),
  )
  const missing = await run((stub) =>
    methods.filter((name) => typeof (stub as unknown as Record<string, unknown>)[name] !== 'function'),
  )
  expect(missing).toEqual([])
  expect(methods.length).toBeGreaterThan(30)
})
