import { PULL } from '@heddle/core/internal/private-data/distribution/protocol'
import { type ChaincodeStub, createNetwork, defineChaincode, type Network, Tokens } from '@heddle/sdk'
import { listState, privateNamespace, queryState } from '@heddle/sdk/inspect'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

const NOT_AVAILABLE = 'private data matching public hash version is not available'

async function keysOf(results: AsyncIterable<{ key: string }>): Promise<string> {
  const names = []
  for await (const { key } of results) names.push(key.split('\0')[2])
  return names.join()
}
const keyOf = (stub: ChaincodeStub, name: string) => stub.createCompositeKey('item', [name])
const get = async (stub: ChaincodeStub, collection: string, name: string) =>
  String(await stub.getPrivateData(collection, keyOf(stub, name)))
const list = (stub: ChaincodeStub, collection: string) => keysOf(stub.getPrivateDataByPartialCompositeKey(collection, 'item', []))

const chaincode = defineChaincode({
  put: (stub, collection, name) => stub.putPrivateData(collection, keyOf(stub, name), stub.getTransient().get('value')!),
  remove: (stub, collection, name) => stub.deletePrivateData(collection, keyOf(stub, name)),
  purge: (stub, collection, name) => stub.purgePrivateData(collection, keyOf(stub, name)),
  renew: (stub, collection, name) => stub.setPrivateDataValidationParameter(collection, keyOf(stub, name), new Uint8Array(0)),
  tick: (stub) => stub.putState('tick', stub.getTxID()),
  get,
  list,
  range: (stub, collection) => keysOf(stub.getPrivateDataByRange(collection, '', '')),
  query: (stub, collection) => keysOf(stub.getPrivateDataQueryResult(collection, '{"selector":{}}')),
  listOrNothing: (stub, collection) => list(stub, collection).catch(() => 'nothing'),
  getOrNothing: (stub, collection, name) => get(stub, collection, name).catch(() => 'nothing'),
  getOrOwnError: (stub, collection, name) => get(stub, collection, name).catch(() => Promise.reject(new Error('no such item'))),
  async getAtHome(stub, collection, name) {
    if (stub.getMspID() !== stub.getCreator().mspid) throw new Error('ask your own peer')
    return get(stub, collection, name)
  },
  async publish(stub, collection, name) {
    await stub.putState(name, await get(stub, collection, name).catch(() => Promise.reject(new Error('no such item'))))
  },
  async listThroughCall(stub, collection) {
    await stub.invokeChaincode('vault', ['list', collection], '')
    return 'nothing'
  },
})

const policy = "OR('Org1MSP.member', 'Org3MSP.member')"
const NAMES = ['gap', 'sibling', 'removed', 'purged', 'stale', 'late', 'empty']
const open = { policy, requiredPeerCount: 0, maxPeerCount: 0, memberOnlyRead: false, memberOnlyWrite: false }
const collections = [...NAMES.map((name) => ({ ...open, name })), { ...open, name: 'brief', blockToLive: 2 }]
const endorsement = "OR('Org1MSP.peer', 'Org2MSP.peer', 'Org3MSP.peer')"

let network: Network
/** The peers that can fetch no private values. */
const cutOff = new Set<string>()

// Org3 writes, the two peers of Org1 miss its values, and Org2 is outside the collections.
beforeAll(async () => {
  network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 2 }, 'Org2', 'Org3'],
    chaincodes: { vault: { chaincode, endorsement, collections }, front: { chaincode, endorsement } },
    requireTwoPrivateCopies: false,
    log: { level: 'silent' },
    overrides: {
      node(container, { name }) {
        container.wrap(Tokens.Transport, (transport) => ({
          request: (route, ...rest) =>
            route.service === PULL && cutOff.has(name) ? Promise.reject(new Error('cut off')) : transport.request(route, ...rest),
        }))
      },
    },
  })
  cutOff.add('peer0.org1').add('peer1.org1')
  await write('put', 'gap', 'a')
})
afterAll(() => network.stop())

const vault = (organization: string) => network.gateway(organization).contract('vault')
const at = (organization: string) => ({ endorsingOrganizations: [`${organization}MSP`] })
const text = async (result: Promise<Uint8Array>) => Buffer.from(await result).toString()
const valuesOf = (peer: string) => network.peer(peer).host.channels.get('main')!.state
const refused = (code: string) => ({
  code,
  message: expect.stringContaining(NOT_AVAILABLE),
  data: { details: expect.arrayContaining([expect.objectContaining({ code: 'PRIVATE_DATA_UNAVAILABLE' })]) },
})
const UNAVAILABLE = refused('EVALUATE_UNAVAILABLE')

async function write(fcn: string, collection = '', name = '', value = '{"v":1}'): Promise<void> {
  await vault('Org3').submit(fcn, collection, name, { transient: { value }, ...at('Org3') })
  await network.channel('main').synchronize()
}

/** A start begins a round of reconciliation at once. */
async function reconnect(peer: string): Promise<void> {
  cutOff.delete(peer)
  await network.peer(peer).stop()
  await network.peer(peer).start()
}

describe('a peer that lacks a value', () => {
  it.each(['get', 'list', 'range', 'query', 'listOrNothing', 'getOrNothing', 'getOrOwnError'])('refuses %s', async (fcn) => {
    await expect(vault('Org1').evaluate(fcn, 'gap', 'a', at('Org1'))).rejects.toMatchObject(UNAVAILABLE)
    await expect(vault('Org1').submit(fcn, 'gap', 'a', at('Org1'))).rejects.toMatchObject(refused('ENDORSE_UNAVAILABLE'))
  })

  it('refuses although a calling chaincode ignores the failure', async () => {
    const front = network.gateway('Org1').contract('front')
    await expect(front.evaluate('listThroughCall', 'gap', at('Org1'))).rejects.toMatchObject(UNAVAILABLE)
  })

  it('still knows that another key is absent', async () => {
    expect(await text(vault('Org1').evaluate('get', 'gap', 'b', at('Org1')))).toBe('')
  })

  it("refuses its administrator and its services' reads", async () => {
    const request = JSON.stringify({ channel: 'main', chaincode: 'vault', collection: 'gap', argument: '\0item\0a\0' })
    const admin = network.gateway('Org1', { as: 'admin' }).contract('_state')
    for (const fcn of ['get', 'list']) await expect(admin.evaluate(fcn, request, at('Org1'))).rejects.toThrow(NOT_AVAILABLE)
    const namespace = privateNamespace('vault', 'gap')
    const reads = (peer: string) => [
      valuesOf(peer).get(namespace, '\0item\0a\0'),
      valuesOf(peer).getMany(namespace, ['absent', '\0item\0a\0']),
      listState(valuesOf(peer), namespace),
      queryState(valuesOf(peer), namespace, '{"selector":{}}'),
    ]
    const rejected = { status: 'rejected', reason: { code: 'PRIVATE_DATA_UNAVAILABLE' } }
    expect(await Promise.allSettled(reads('peer0.org1'))).toMatchObject(Array(4).fill(rejected))
    const [entry, entries] = [{ value: expect.anything() }, [{ key: '\0item\0a\0' }]]
    expect(await Promise.all(reads('peer0.org3'))).toMatchObject([entry, [undefined, entry], { entries }, { entries }])
  })
})

describe('a peer outside a collection', () => {
  it('refuses a range, unless the collection is empty', async () => {
    await expect(vault('Org2').evaluate('listOrNothing', 'gap', at('Org2'))).rejects.toMatchObject(UNAVAILABLE)
    expect(await text(vault('Org2').evaluate('list', 'empty', at('Org2')))).toBe('')
  })

  it("lets a chaincode handle a missing value, except in a member's query", async () => {
    expect(await text(vault('Org2').evaluate('getOrNothing', 'gap', 'a'))).toBe('nothing')
    await expect(vault('Org1').evaluate('getOrNothing', 'gap', 'a', at('Org2'))).rejects.toMatchObject(UNAVAILABLE)
  })
})

describe('the gateway', () => {
  it.each([
    ['list', 'a'],
    ['listOrNothing', 'a'],
    ['query', 'a'],
    ['getOrNothing', '{"v":1}'],
    ['getOrOwnError', '{"v":1}'],
  ])("evaluates %s at another member's peer", async (fcn, expected) => {
    expect(await text(vault('Org1').evaluate(fcn, 'gap', 'a'))).toBe(expected)
  })

  it("endorses at another member's peer", async () => {
    await vault('Org1').submit('publish', 'gap', 'a')
    await network.channel('main').synchronize()
    expect(Buffer.from((await valuesOf('peer0.org2').get('vault', 'a'))!.value).toString()).toBe('{"v":1}')
  })

  it('keeps transient data in the organization, unless the caller names others', async () => {
    const transient = { secret: 's' }
    await expect(vault('Org1').evaluate('list', 'gap', { transient })).rejects.toThrow('name the organizations')
    await expect(vault('Org1').submit('publish', 'gap', 'a', { transient })).rejects.toMatchObject(refused('ENDORSE_UNAVAILABLE'))
    const endorsingOrganizations = ['Org1MSP', 'Org3MSP']
    expect(await text(vault('Org1').evaluate('list', 'gap', { transient, endorsingOrganizations }))).toBe('a')
  })

  it("names the cause if the other member's chaincode refuses, and asks no peer outside the collection", async () => {
    for (const call of [vault('Org1').evaluate, vault('Org1').submit]) {
      const error = await call.call(vault('Org1'), 'getAtHome', 'gap', 'a').catch((cause) => cause)
      expect(error.message).toMatch(new RegExp(`ask your own peer.*${NOT_AVAILABLE}`))
      expect(error.data.details).toMatchObject([{ node: 'peer0.org3' }])
    }
  })

  it("prefers its own organization's other peer", async () => {
    cutOff.delete('peer1.org1')
    await write('put', 'sibling', 'a')
    cutOff.add('peer1.org1')
    for (let turn = 0; turn < 4; turn++)
      expect(await text(vault('Org1').evaluate('list', 'sibling', { transient: { secret: 's' } }))).toBe('a')
  })
})

describe('only a live key counts', () => {
  const listed = (collection: string, peer = 'peer0.org1') => listState(valuesOf(peer), privateNamespace('vault', collection))
  const isRefused = (collection: string) => expect(listed(collection)).rejects.toThrow(NOT_AVAILABLE)
  const writeAtHome = async (collection: string) => {
    cutOff.delete('peer0.org1')
    await vault('Org1').submit('put', collection, 'a', { transient: { value: 'own' }, ...at('Org1') })
    await network.channel('main').synchronize()
    cutOff.add('peer0.org1')
  }

  it.each([
    ['removed', 'remove'],
    ['purged', 'purge'],
  ])('not one that was %s, even if the peer missed that too', async (collection, fcn) => {
    await write('put', collection, 'a')
    await isRefused(collection)
    await write(fcn, collection, 'a')
    expect((await listed(collection)).entries).toEqual([])
  })

  it('not one that has expired, but one that a write of its policy has renewed', async () => {
    await write('put', 'brief', 'a')
    await write('tick')
    await write('renew', 'brief', 'a')
    for (let block = 0; block < 3; block++) {
      await isRefused('brief')
      await write('tick')
    }
    expect((await listed('brief')).entries).toEqual([])
  })

  it('one that a snapshot has only the hash of, until it is reconciled', async () => {
    await write('put', 'late', 'a')
    await write('put', 'late', 'b')
    cutOff.add('peer1.org3')
    const snapshot = await network.peer('peer0.org3').snapshots('main').create()
    await network.organization('Org3').addPeer('peer1.org3', { snapshot })
    await expect(listed('late', 'peer1.org3')).rejects.toThrow('lacks 2 values')
    await vault('Org3').submit('remove', 'late', 'b', at('Org3'))
    await network.channel('main').synchronize()
    await expect(listed('late', 'peer1.org3')).rejects.toThrow('lacks one value')
    await reconnect('peer1.org3')
    expect((await vi.waitFor(() => listed('late', 'peer1.org3'), { timeout: 30_000 })).entries).toHaveLength(1)
  })

  it('one whose overwrite the peer has missed, until it is reconciled', async () => {
    await writeAtHome('stale')
    await write('put', 'stale', 'a', 'new')
    await isRefused('stale')
    await reconnect('peer0.org1')
    const { entries } = await vi.waitFor(() => listed('stale'), { timeout: 30_000 })
    expect(entries.map(({ value }) => Buffer.from(value).toString())).toEqual(['new'])
  })
})
