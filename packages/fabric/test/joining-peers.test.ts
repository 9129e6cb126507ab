import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import { type FabricServices, serveFabric } from '@heddle/fabric'
import { defineChaincode, type Network, prepareNetwork, startNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'
import { discovery } from '@hyperledger/fabric-protos'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { resolveConfig } from '../../sdk/src/config/resolve-config.ts'
import { renamedGenesis } from './genesis.fixture.ts'
import { discoveryRequest, ProtosClient, type SigningIdentity } from './protos-client.fixture.ts'

const NODES = ['orderer0.orderer', 'peer0.org1', 'peer0.org2'] as const

let folder: string
const open: { stop?(): Promise<void>; close?(): void }[] = []
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-joining-'))
})
afterEach(async () => {
  for (const each of open.splice(0).reverse()) {
    each.close?.()
    await each.stop?.()
  }
  await rm(folder, { recursive: true })
})

it('peers in separate processes join a channel one by one, discover each other and receive blocks, also after a restart', async () => {
  const ports = await freePorts(NODES.length)
  const config = resolveConfig(
    {
      organizations: ['Org1', 'Org2'],
      chaincodes: { notes: { chaincode: defineChaincode({ get: (stub, key = '') => stub.getState(key) }) } },
      storage: { folder },
      stateDb: 'memory',
      nodes: Object.fromEntries(NODES.map((name, i) => [name, `127.0.0.1:${ports[i]}`])),
    },
    { from: 'code', base: import.meta.url },
  )
  await prepareNetwork(config)
  const start = async (...only: string[]): Promise<Network> => {
    const network = await startNetwork(config, { only })
    open.push(network)
    return network
  }
  const [orderer, one, two] = await Promise.all(NODES.map((name) => start(name)))
  const people = await start()
  const admin = (organization: string): SigningIdentity => people.organization(organization).identity('admin')
  const serve = async (network: Network): Promise<{ services: FabricServices; client: ProtosClient }> => {
    const services = await serveFabric(network)
    const client = new ProtosClient(services.address(network.peers[0]!.name)!)
    open.push(services, client)
    return { services, client }
  }

  const first = await orderer!.orderers[0]!.api.block('main', 0)
  const genesis = renamedGenesis(first!.encode(), 'second')
  await orderer!.orderers[0]!.join(Block.decode(genesis))
  const [atOne, atTwo] = [await serve(one!), await serve(two!)]
  const joinAt = async ({ client }: { client: ProtosClient }, organization: string): Promise<string> => {
    const invocation = { chaincode: 'cscc', args: ['JoinChain', genesis], as: admin(organization) }
    return (await client.processProposal(invocation)).getResponse()!.getMessage()
  }
  expect(await joinAt(atOne, 'Org1')).toBe('')

  const query = new discovery.Query()
  query.setChannel('second')
  query.setPeerQuery(new discovery.PeerMembershipQuery())
  const seen = async (client: ProtosClient): Promise<string[]> => {
    const [result] = (await client.discover(await discoveryRequest(admin('Org1'), [query]))).getResultsList()
    const members = result!.getMembers()!.getPeersByOrgMap()
    return [...members.entries()].filter(([, peers]) => peers.getPeersList().length > 0).map(([mspId]) => mspId)
  }
  // The other peer is a member but has not joined yet.
  expect(await seen(atOne.client)).toEqual(['Org1MSP'])
  expect(await joinAt(atTwo, 'Org2')).toBe('')
  expect((await seen(atOne.client)).sort()).toEqual(['Org1MSP', 'Org2MSP'])

  await one!.stop()
  const again = await start('peer0.org1')
  expect(again.peer('peer0.org1').height('second')).toBe(1)
  // Its connections are reestablished asynchronously.
  await expect.poll(async () => (await seen(atTwo.client)).sort()).toEqual(['Org1MSP', 'Org2MSP'])
})

it('a peer that joins a channel has the chaincode configured for that channel, also after a restart', async () => {
  const ports = await freePorts(NODES.length)
  const config = resolveConfig(
    {
      organizations: ['Org1', 'Org2'],
      channels: { main: { organizations: ['Org1'] } },
      chaincodes: { notes: { chaincode: defineChaincode({ get: (stub, key = '') => stub.getState(key) }) } },
      storage: { folder },
      nodes: Object.fromEntries(NODES.map((name, i) => [name, `127.0.0.1:${ports[i]}`])),
    },
    { from: 'code', base: import.meta.url },
  )
  await prepareNetwork(config)
  const people = await startNetwork(config, { only: [] })
  open.push(people)
  const as = people.organization('Org2').identity('admin')
  const installed = async (network: Network, genesis?: Uint8Array): Promise<string> => {
    const services = await serveFabric(network)
    const client = new ProtosClient(services.address('peer0.org2')!)
    open.push(services, client)
    if (genesis !== undefined) {
      const joined = await client.processProposal({ chaincode: 'cscc', args: ['JoinChain', genesis], as })
      expect(joined.getResponse()!.getMessage()).toBe('')
    }
    const asked = await client.processProposal({ chaincode: '_lifecycle', args: ['QueryInstalledChaincodes', ''], as })
    return Buffer.from(asked.getResponse()!.getPayload_asU8()).toString()
  }
  const peer = await startNetwork(config, { only: ['peer0.org2'] })
  open.push(peer)
  const genesis = await readFile(join(folder, 'public/channels/main.block'))
  expect(await installed(peer, genesis)).toContain('notes_1.0:')
  await peer.stop()
  const again = await startNetwork(config, { only: ['peer0.org2'] })
  open.push(again)
  expect(await installed(again)).toContain('notes_1.0:')
})
