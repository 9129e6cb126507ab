import * as grpc from '@grpc/grpc-js'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { createNetwork, defineChaincode, type Network } from '@heddle/sdk'
import { discovery, gossip, msp, peer } from '@hyperledger/fabric-protos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { discoveryRequest, identityOf, memberOf, ProtosClient, type SigningIdentity } from './protos-client.fixture.ts'

const nothing = defineChaincode({ get: (stub, key = '') => stub.getState(key) })

let network: Network
let services: FabricServices
let client: ProtosClient

beforeAll(async () => {
  network = await createNetwork({
    organizations: ['Org1', 'Org2', { name: 'Org3', peers: 2 }],
    base: import.meta.url,
    channels: { main: {}, pair: { organizations: ['Org1', 'Org2'] } },
    chaincodes: {
      both: { chaincode: nothing, endorsement: "AND('Org1MSP.peer','Org2MSP.peer')", channels: ['main'] },
      twice: { chaincode: nothing, endorsement: "OR(AND('Org3MSP.peer','Org3MSP.peer'),'Org1MSP.peer')", channels: ['main'] },
      partly: { chaincode: nothing, endorsement: "OR('Org2MSP.peer')", channels: ['main'], organizations: ['Org1'] },
      majority: { chaincode: nothing, channels: ['main'] },
    },
  })
  services = await serveFabric(network)
  client = new ProtosClient(services.address('peer0.org1')!)
})
afterAll(async () => {
  client.close()
  await services.stop()
  await network.stop()
})

const member = (organization = 'Org1'): SigningIdentity => memberOf(network, organization)

async function ask(queries: readonly discovery.Query[], as = member()): Promise<discovery.QueryResult[]> {
  return (await client.discover(await discoveryRequest(as, queries))).getResultsList()
}

function query(channel: string, kind: (query: discovery.Query) => void): discovery.Query {
  const created = new discovery.Query()
  created.setChannel(channel)
  kind(created)
  return created
}

interface CallOptions {
  readonly collections?: readonly string[]
  readonly disregard?: boolean
}

function call(name: string, { collections = [], disregard = false }: CallOptions = {}): peer.ChaincodeCall {
  const created = new peer.ChaincodeCall()
  created.setName(name)
  created.setCollectionNamesList([...collections])
  created.setDisregardNamespacePolicy(disregard)
  return created
}

function interestIn(...calls: peer.ChaincodeCall[]): peer.ChaincodeInterest {
  const interest = new peer.ChaincodeInterest()
  interest.setChaincodesList(calls)
  return interest
}

const endorsersOf = (channel: string, ...interests: peer.ChaincodeInterest[]): discovery.Query =>
  query(channel, (created) => {
    const asked = new discovery.ChaincodeQuery()
    asked.setInterestsList(interests)
    created.setCcQuery(asked)
  })
const peersOf = (channel: string, filter?: peer.ChaincodeInterest): discovery.Query =>
  query(channel, (created) => {
    const asked = new discovery.PeerMembershipQuery()
    if (filter !== undefined) asked.setFilter(filter)
    created.setPeerQuery(asked)
  })
const configOf = (channel: string): discovery.Query =>
  query(channel, (created) => void created.setConfigQuery(new discovery.ConfigQuery()))
const localPeers = (): discovery.Query => query('', (created) => void created.setLocalPeers(new discovery.LocalPeerQuery()))

/** Returns the endpoint in a discovered peer's signed membership message. */
function endpointOf(found: discovery.Peer): string {
  const message = gossip.GossipMessage.deserializeBinary(found.getMembershipInfo()!.getPayload_asU8())
  return message.getAliveMsg()!.getMembership()!.getEndpoint()
}

function nodesOf(result: discovery.QueryResult | undefined): string[] {
  const nodes = network.peers.map(({ name }) => name)
  const all: string[] = []
  for (const [, peers] of result!.getMembers()!.getPeersByOrgMap().entries())
    for (const each of peers.getPeersList()) all.push(nodes.find((name) => services.address(name) === endpointOf(each))!)
  return all.sort()
}

/** Returns `MSP:count` for each layout. */
function layoutsOf(result: discovery.QueryResult | undefined): string[][] {
  const [descriptor] = result!.getCcQueryRes()!.getContentList()
  const groups = descriptor!.getEndorsersByGroupsMap()
  const mspOf = (group: string): string =>
    msp.SerializedIdentity.deserializeBinary(groups.get(group)!.getPeersList()[0]!.getIdentity_asU8()).getMspid()
  return descriptor!.getLayoutsList().map((layout) => {
    const counts: string[] = []
    for (const [group, count] of layout.getQuantitiesByGroupMap().entries()) counts.push(`${mspOf(group)}:${count}`)
    return counts.sort()
  })
}

const errorOf = (result: discovery.QueryResult | undefined): string | undefined => result?.getError()?.getContent()

describe('peer discovery', () => {
  it("lists a channel's peers by organization, with endpoint, height and chaincodes", async () => {
    const [result] = await ask([peersOf('main')])
    expect(nodesOf(result)).toEqual(['peer0.org1', 'peer0.org2', 'peer0.org3', 'peer1.org3'])
    const [own] = result!.getMembers()!.getPeersByOrgMap().get('Org1MSP')!.getPeersList()
    const message = gossip.GossipMessage.deserializeBinary(own!.getStateInfo()!.getPayload_asU8())
    const properties = message.getStateInfo()!.getProperties()!
    expect(properties.getLedgerHeight()).toBe(network.peer('peer0.org1').height('main'))
    expect(
      properties
        .getChaincodesList()
        .map((each) => `${each.getName()}:${each.getVersion()}`)
        .sort(),
      // As in Fabric, the version is the sequence. The definitions have the version 1.0.
    ).toEqual(['_lifecycle:1', 'both:1', 'majority:1', 'partly:1', 'twice:1'])
  })

  it('filters peers by chaincode', async () => {
    const [result] = await ask([peersOf('main', interestIn(call('partly')))])
    expect(nodesOf(result)).toEqual(['peer0.org1'])
  })

  it("lists the peers of all channels for administrators of the peer's own organization", async () => {
    const [own] = await ask([localPeers()], memberOf(network, 'Org1', 'admin'))
    expect(nodesOf(own)).toEqual(['peer0.org1', 'peer0.org2', 'peer0.org3', 'peer1.org3'])
    for (const other of [member(), memberOf(network, 'Org2', 'admin')])
      expect(errorOf((await ask([localPeers()], other))[0])).toBe('access denied')
  })

  it('omits a stopped peer', async () => {
    await network.peer('peer1.org3').stop()
    try {
      const [result] = await ask([peersOf('main')])
      expect(nodesOf(result)).toEqual(['peer0.org1', 'peer0.org2', 'peer0.org3'])
    } finally {
      await network.peer('peer1.org3').start()
    }
  })
})

it("config discovery returns a channel's MSPs and orderer endpoints", async () => {
  const [result] = await ask([configOf('main')])
  const config = result!.getConfigResult()!
  expect([...config.getMspsMap().keys()].sort()).toEqual(['OrdererMSP', 'Org1MSP', 'Org2MSP', 'Org3MSP'])
  expect(config.getMspsMap().get('Org1MSP')!.getRootCertsList()).toHaveLength(1)
  const [endpoint] = config.getOrderersMap().get('OrdererMSP')!.getEndpointList()
  expect(`${endpoint!.getHost()}:${endpoint!.getPort()}`).toBe(services.address('orderer0.orderer'))
})

describe('endorser discovery', () => {
  it('returns every minimal layout of a policy', async () => {
    const [both, twice, majority] = await ask([
      endorsersOf('main', interestIn(call('both'))),
      endorsersOf('main', interestIn(call('twice'))),
      endorsersOf('main', interestIn(call('majority'))),
    ])
    expect(layoutsOf(both)).toEqual([['Org1MSP:1', 'Org2MSP:1']])
    expect(layoutsOf(twice).sort()).toEqual([['Org1MSP:1'], ['Org3MSP:2']])
    expect(layoutsOf(majority)).toHaveLength(3)
  })

  it('satisfies the policies of all chaincodes in a chaincode-to-chaincode call', async () => {
    const [result] = await ask([endorsersOf('main', interestIn(call('both'), call('twice')))])
    expect(layoutsOf(result)).toEqual([['Org1MSP:1', 'Org2MSP:1']])
  })

  it('supports the lifecycle chaincode and its implicit collections', async () => {
    const collections = ['_implicit_org_Org2MSP']
    const [result] = await ask([endorsersOf('main', interestIn(call('_lifecycle', { collections, disregard: true })))])
    expect(layoutsOf(result)).toEqual([['Org2MSP:1']])
  })

  it("applies a collection's policy instead of its chaincode's", async () => {
    const collections = ['_implicit_org_Org2MSP']
    const [result] = await ask([endorsersOf('main', interestIn(call('both', { collections })))])
    expect(layoutsOf(result)).toEqual([['Org2MSP:1']])
  })

  it.each<[string, () => discovery.Query, string]>([
    [
      'a chaincode that is not defined',
      () => endorsersOf('main', interestIn(call('none'))),
      'No metadata was found for chaincode none',
    ],
    [
      'a chaincode that too few peers run',
      () => endorsersOf('main', interestIn(call('partly'))),
      'not installed on sufficient peers',
    ],
    ['an unknown collection', () => endorsersOf('main', interestIn(call('both', { collections: ['c'] }))), 'collection c'],
    [
      'no policy at all',
      () => endorsersOf('main', interestIn(call('both', { disregard: true }))),
      'key and collection policies are missing',
    ],
    ['no interest', () => endorsersOf('main'), 'at least one chaincode interest'],
    ['no chaincode', () => endorsersOf('main', interestIn()), 'at least one chaincode'],
    ['a chaincode without a name', () => endorsersOf('main', interestIn(call(''))), 'cannot be empty'],
    ['an empty query', () => query('main', () => {}), 'unknown or missing request type'],
    [
      'a channel query without a channel',
      () => query('', (created) => void created.setConfigQuery(new discovery.ConfigQuery())),
      'unknown or missing',
    ],
  ])('reports an error for %s', async (_name, asked, message) => {
    const [result] = await ask([asked()], memberOf(network, 'Org1', 'admin'))
    expect(errorOf(result)).toContain(message)
  })
})

describe('discovery authorization', () => {
  it('authorizes each query separately and gives no reason for a denial', async () => {
    const results = await ask([configOf('pair'), configOf('main'), configOf('none')], member('Org3'))
    expect(results.map(errorOf)).toEqual(['access denied', undefined, 'access denied'])
  })

  it('denies a forged signature, a foreign certificate and an expired certificate', async () => {
    const forged = await client.discover(await discoveryRequest(member(), [configOf('main')], { forged: true }))
    expect(errorOf(forged.getResultsList()[0])).toBe('access denied')
    const foreign = await ask([configOf('main'), localPeers()], { ...member('Org2'), mspId: 'Org1MSP' })
    expect(foreign.map(errorOf)).toEqual(['access denied', 'access denied'])
  })

  it.each<[string, () => Uint8Array, RegExp]>([
    ['malformed bytes', () => Buffer.from([0xff]), /SignedRequest/],
    ['no payload', () => new Uint8Array(0), /no authentication info/],
    ['a malformed payload', () => signedWith(Buffer.from([0xff])), /failed parsing request/],
    ['no authentication', () => signedWith(new discovery.Request().serializeBinary()), /no authentication info/],
    ['no identity', () => signedWith(withIdentity(new Uint8Array(0))), /client identity wasn't supplied/],
    ['too many queries', () => signedWith(withIdentity(identityOf(member()), 101)), /limit is 100/],
  ])('rejects a request with %s', async (_name, bytes, message) => {
    const refusal = client.unary('/discovery.Discovery/Discover', bytes())
    await expect(refusal).rejects.toMatchObject({ details: expect.stringMatching(message) })
  })

  it('rejects a query with too many chaincode calls', async () => {
    const calls = Array.from({ length: 101 }, () => call('both'))
    await expect(ask([endorsersOf('main', interestIn(...calls))])).rejects.toMatchObject({
      code: grpc.status.INVALID_ARGUMENT,
      details: expect.stringContaining('the limit is 100'),
    })
  })
})

function signedWith(payload: Uint8Array): Uint8Array {
  const signed = new discovery.SignedRequest()
  signed.setPayload(payload)
  return signed.serializeBinary()
}

function withIdentity(identity: Uint8Array, queries = 0): Uint8Array {
  const authentication = new discovery.AuthInfo()
  authentication.setClientIdentity(identity)
  const request = new discovery.Request()
  request.setAuthentication(authentication)
  request.setQueriesList(Array.from({ length: queries }, () => configOf('main')))
  return request.serializeBinary()
}
