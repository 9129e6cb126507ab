import type { BlockAndPrivateData } from '@heddle/client'
import { createGateway } from '@heddle/client/host'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it } from 'vitest'

const chaincode = defineChaincode({
  async put(stub, ...collections) {
    for (const each of collections) await stub.putPrivateData(each, 'key', stub.getTransient().get('value')!)
  },
})
const SELLER = "OR('SellerMSP.member')"
const BOTH = "OR('SellerMSP.member', 'BuyerMSP.member')"
const IMPLICIT = '_implicit_org_SellerMSP'
const BEFORE = [
  { name: 'closing', policy: SELLER, memberOnlyRead: false },
  { name: 'joined', policy: SELLER, memberOnlyRead: true },
  { name: 'left', policy: BOTH, memberOnlyRead: true, requiredPeerCount: 1 },
  { name: 'leftOpen', policy: BOTH, memberOnlyRead: false },
]
const AFTER = [
  { name: 'closing', policy: SELLER, memberOnlyRead: true },
  { name: 'joined', policy: BOTH, memberOnlyRead: true },
  { name: 'left', policy: SELLER, memberOnlyRead: true },
  { name: 'leftOpen', policy: SELLER, memberOnlyRead: false },
]
const ALL = [IMPLICIT, ...BEFORE.map(({ name }) => name)]
const endorsement = "OR('SellerMSP.peer')"

let network: Network
/** A stream of a client of Buyer from Seller's peer, which was opened before the upgrade and has two blocks left to read. */
let openStream: AsyncIterator<{ privateData: readonly { collection: string }[] }>
let firstBlock: number
let streamedBefore: string[]

const put = () =>
  network
    .gateway('Seller')
    .contract('trade')
    .submit('put', ...ALL, { transient: { value: 'secret' } })
const streamOf = (organization: string) =>
  createGateway(network.peer('peer0.seller').host.gateway, network.organization(organization).identity('client'))
    .channel('main')
    .blockAndPrivateDataEvents({ startBlock: firstBlock })
    [Symbol.asyncIterator]()

async function nextCollections(stream: typeof openStream): Promise<string[]> {
  const { value } = await stream.next()
  return value.privateData.map(({ collection }: { collection: string }) => collection).sort()
}

beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Seller', 'Buyer', 'Carrier'],
    chaincodes: { trade: { chaincode, endorsement, collections: BEFORE } },
  })
  const channel = network.channel('main')
  firstBlock = channel.height
  await put()
  await put()
  await channel.synchronize()
  openStream = streamOf('Buyer')
  streamedBefore = await nextCollections(openStream)
  await channel.deploy('trade', { chaincode, endorsement, collections: AFTER })
  await channel.synchronize()
})
afterAll(async () => {
  await openStream.return?.()
  await network.stop()
})

it('a stream that is already open follows the new definition, also for earlier blocks', async () => {
  expect(streamedBefore).toEqual(['closing', 'left', 'leftOpen'])
  expect(await nextCollections(openStream)).toEqual(['joined'])
})

it('a stream names the collections that it leaves out', async () => {
  const stream = streamOf('Buyer')
  const { privateData, missing } = (await stream.next()).value as BlockAndPrivateData
  await stream.return?.()
  expect(missing).toContainEqual({ txNumber: 0, chaincode: 'trade', collection: 'left' })
  expect([...privateData, ...missing].map(({ collection }) => collection).sort()).toEqual(ALL.toSorted())
})

it.each([
  ['Seller', ALL],
  ['Buyer', ['joined']],
  ['Carrier', ['leftOpen']],
])('a new stream of a client of %s has the collections %j', async (organization, collections) => {
  const stream = streamOf(organization)
  expect(await nextCollections(stream)).toEqual(collections)
  await stream.return?.()
})

it('the peer of a removed organization does not show its administrator the values that it keeps', async () => {
  const get = (organization: string, request: object) =>
    network
      .gateway(organization, { as: 'admin' })
      .contract('_state')
      .evaluate('get', JSON.stringify({ channel: 'main', argument: 'key', ...request }))
  expect(Buffer.from(await get('Seller', { chaincode: 'trade', collection: 'left' })).toString()).toContain(btoa('secret'))
  await expect(get('Buyer', { chaincode: 'trade', collection: 'left' })).rejects.toThrow('PRIVATE_DATA_ACCESS_DENIED')
  await expect(get('Buyer', { chaincode: 'trade$$pleft' })).rejects.toThrow('CHAINCODE_BAD_ARGUMENT')
})
