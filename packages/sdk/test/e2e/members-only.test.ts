import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'

async function valuesOf(results: AsyncIterable<{ value: Uint8Array }>): Promise<string> {
  let values = ''
  for await (const { value } of results) values += Buffer.from(value).toString()
  return values
}

const chaincode = defineChaincode({
  put: (stub, collection) => stub.putPrivateData(collection, 'k', stub.getTransient().get('value')!),
  delete: (stub, collection) => stub.deletePrivateData(collection, 'k'),
  purge: (stub, collection) => stub.purgePrivateData(collection, 'k'),
  get: (stub, collection) => stub.getPrivateData(collection, 'k'),
  multiple: async (stub, collection) => (await stub.getMultiplePrivateData(collection, ['k']))[0],
  range: (stub, collection) => valuesOf(stub.getPrivateDataByRange(collection, '', '')),
  query: (stub, collection) => valuesOf(stub.getPrivateDataQueryResult(collection, '{"selector":{}}')),
  hash: (stub, collection) => stub.getPrivateDataHash(collection, 'k'),
  policy: (stub, collection) => stub.getPrivateDataValidationParameter(collection, 'k'),
  async check(stub, collection) {
    await stub.putState('has', Buffer.from(String((await stub.getPrivateData(collection, 'k')).length > 0)))
  },
  async through(stub, callee, collection) {
    const { status, message, payload } = await stub.invokeChaincode(callee, ['get', collection], '')
    if (status >= 400) throw new Error(message)
    return payload
  },
})

const SECRET = '{"cents":312500}'
const IMPLICIT = '_implicit_org_FarmMSP'
const READS = ['get', 'multiple', 'range', 'query']
const prices = { name: 'prices', policy: "OR('FarmMSP.member')" }
const vault = { chaincode, endorsement: "OR('FarmMSP.peer', 'RivalMSP.peer')" }
const atFarm = { endorsingOrganizations: ['FarmMSP'] }

/** Calls a chaincode as an organization's client, on the farm's peer. */
function client(network: Network, organization: string, name = 'vault') {
  const contract = network.gateway(organization).contract(name)
  return {
    read: async (fcn: string, ...args: string[]) => Buffer.from(await contract.evaluate(fcn, ...args, atFarm)).toString(),
    write: (fcn: string, collection: string) => contract.submit(fcn, collection, { ...atFarm, transient: { value: SECRET } }),
  }
}

describe('a client of another organization', () => {
  let network: Network
  beforeAll(async () => {
    const collections = [prices, { ...prices, name: 'open', memberOnlyRead: false, memberOnlyWrite: false }]
    network = await createNetwork({
      organizations: [
        { name: 'Farm', sharedImplicitCollections: ['auction'] },
        { name: 'Rival', sharedImplicitCollections: ['vault'] },
      ],
      chaincodes: { vault: { ...vault, collections }, auction: vault },
      log: { level: 'error' },
    })
    for (const collection of ['prices', 'open', IMPLICIT]) await client(network, 'Farm').write('put', collection)
    await client(network, 'Farm', 'auction').write('put', IMPLICIT)
  })
  afterAll(() => network.stop())

  it.each(READS)('cannot %s values, unless the collection is open or its owner shares it with that chaincode', async (read) => {
    const rival = client(network, 'Rival')
    await expect(rival.read(read, 'prices')).rejects.toThrow('does not have read access')
    await expect(rival.read(read, IMPLICIT)).rejects.toThrow(
      'FarmMSP can allow that by listing vault under sharedImplicitCollections',
    )
    expect(await rival.read(read, 'open')).toBe(SECRET)
    expect(await client(network, 'Rival', 'auction').read(read, IMPLICIT)).toBe(SECRET)
    for (const collection of ['prices', IMPLICIT]) expect(await client(network, 'Farm').read(read, collection)).toBe(SECRET)
  })

  it('cannot read an implicit collection through a chaincode that shares its own', async () => {
    await expect(client(network, 'Rival', 'auction').read('through', 'vault', IMPLICIT)).rejects.toThrow('listing vault under')
  })

  it.each(['put', 'delete', 'purge'])('cannot %s a record', async (write) => {
    await expect(client(network, 'Rival').write(write, 'prices')).rejects.toThrow('does not have write access')
  })

  it('reads what the blocks show anyway, and writes to an open or implicit collection', async () => {
    const rival = client(network, 'Rival')
    for (const collection of ['open', IMPLICIT]) await rival.write('put', collection)
    for (const collection of ['prices', IMPLICIT]) expect(await rival.read('hash', collection)).not.toBe('')
    expect(await rival.read('policy', IMPLICIT)).toBe('')
  })
})

it('replays a read of an implicit collection that its owner no longer shares, and keeps committed collections open', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-members-only-'))
  const warnings: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((message) => void warnings.push(String(message)))
  onTestFinished(() => {
    spy.mockRestore()
    return rm(folder, { recursive: true })
  })
  const start = (collection: typeof prices, sharedImplicitCollections: string[]) =>
    createNetwork({
      organizations: [{ name: 'Farm', sharedImplicitCollections }, 'Rival'],
      storage: { folder },
      chaincodes: { vault: { ...vault, collections: [collection] } },
    })
  let transactionId: string
  {
    const open = { ...prices, memberOnlyRead: false, memberOnlyWrite: false }
    await using network = await start(open, ['vault'])
    await client(network, 'Farm').write('put', IMPLICIT)
    const commit = await network.gateway('Rival').contract('vault').submitAsync('check', IMPLICIT, atFarm)
    transactionId = (await commit.getStatus()).transactionId
    expect(warnings).toEqual([])
  }

  await using network = await start(prices, [])
  const rival = client(network, 'Rival')
  await expect(rival.read('get', IMPLICIT)).rejects.toThrow('does not have read access')
  expect(await network.channel('main').replay(transactionId, { peer: 'peer0.farm' })).toMatchObject({
    response: { status: 200 },
    differences: [],
  })
  expect(warnings).toEqual([
    expect.stringContaining('prices of chaincode vault was committed without memberOnlyRead and memberOnlyWrite'),
  ])

  await network.channel('main').deploy('vault', { collections: [prices, { ...prices, name: 'terms' }] })
  await rival.write('put', 'prices')
  expect(await rival.read('get', 'prices')).toBe(SECRET)
  await expect(rival.write('put', 'terms')).rejects.toThrow('does not have write access')
  await expect(rival.read('get', 'terms')).rejects.toThrow('does not have read access')
})
