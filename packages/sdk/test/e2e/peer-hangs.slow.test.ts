import { setImmediate } from 'node:timers/promises'
import { createNetwork, definePlugin, manualClock, type Network, type NetworkOptions } from '@heddle/sdk'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import { afterEach, expect, it } from 'vitest'
import { asset, text } from '../support/network/asset.fixture.ts'

/** The peers whose disks hang. Commits and opening the state database wait for the promise. */
const disks = new Map<string, PromiseWithResolvers<void>>()

class HangingStateDB extends MemoryStateDB {
  private readonly node: string

  constructor(node: string) {
    super()
    this.node = node
  }

  override async commit(...args: Parameters<MemoryStateDB['commit']>) {
    await disks.get(this.node)?.promise
    return super.commit(...args)
  }
}

const stateDb = definePlugin<'stateDb'>({
  name: 'hanging-state',
  provides: 'stateDb',
  capabilities: { durable: false, snapshot: true, richQuery: false },
  create: ({ node }) => ({
    open: async () => {
      await disks.get(node)?.promise
      return new HangingStateDB(node)
    },
    close: async () => {},
  }),
})

let network: Network
const open = async (
  organizations: NetworkOptions['organizations'],
  channels: NetworkOptions['channels'] = { main: {} },
): Promise<void> => {
  network = await createNetwork({
    organizations,
    channels,
    stateDb,
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset, channels: ['main'], endorsement: "OR('Org1MSP.peer','Org2MSP.peer')" } },
  })
  await network.gateway('Org1').channel('main').contract('asset').submit('put', 'a', '0')
  await network.channel('main').synchronize()
}
const hang = (node: string): void => {
  disks.set(node, Promise.withResolvers())
}
afterEach(async () => {
  for (const { resolve } of disks.values()) resolve()
  disks.clear()
  await network.stop()
})

it.each(['peer0.org1', 'peer1.org1'])(
  'serves clients from the up-to-date peers of their organization while %s hangs',
  async (node) => {
    await open([{ name: 'Org1', peers: 2 }, 'Org2'])
    const contract = network.gateway('Org1').contract('asset')
    hang(node)
    for (let i = 1; i < 6; i++) {
      await contract.submit('put', 'a', `${i}`)
      expect(text(await contract.evaluate('get', 'a'))).toBe(`${i}`)
    }
  },
)

it('completes a revocation, a deployment and an added organization while a peer hangs, and names the peer', async () => {
  await open([{ name: 'Org1', peers: 2 }, 'Org2'])
  const mallory = await network.organization('Org1').enroll('mallory')
  const channel = network.channel('main')
  hang('peer0.org1')
  const { behind } = await channel.revoke('Org1', 'mallory')
  expect(behind).toEqual(['peer0.org1'])
  await expect(network.gateway(mallory).contract('asset').submit('put', 'a', '1')).rejects.toMatchObject({
    code: 'ENDORSE_REFUSED',
  })
  await channel.deploy('second', { chaincode: asset, endorsement: "OR('Org1MSP.peer')" })
  await network.gateway('Org2').contract('second').submit('put', 'a', '1')
  await channel.addOrganization('Org3')
  expect(text(await network.gateway('Org3').contract('second').evaluate('get', 'a'))).toBe('1')
})

it('does not let a revocation that no peer commits block one on another channel', async () => {
  await open(['Org1', 'Org2'], { own: { organizations: ['Org1'] }, main: {} })
  for (const name of ['mallory', 'eve']) await network.organization('Org1').enroll(name)
  hang('peer0.org1')
  const first = network.channel('own').revoke('Org1', 'mallory')
  expect(await network.channel('main').revoke('Org1', 'eve')).toMatchObject({ behind: ['peer0.org1'] })
  disks.get('peer0.org1')!.resolve()
  expect(await first).toMatchObject({ behind: [] })
})

it('deploys a chaincode while a peer hangs in startup, and that peer has the code once it serves', async () => {
  await open([{ name: 'Org1', peers: 2 }, 'Org2'])
  const peer = network.peer('peer0.org1')
  await peer.stop()
  hang('peer0.org1')
  const started = peer.start()
  await network.channel('main').deploy('second', { chaincode: asset, endorsement: "OR('Org1MSP.peer')" })
  const contract = network.gateway('Org1').contract('second')
  await contract.submit('put', 'a', '1')
  disks.get('peer0.org1')!.resolve()
  await started
  await network.peer('peer1.org1').stop()
  expect(text(await contract.evaluate('get', 'a'))).toBe('1')
})

it('returns the block of a config update that no peer commits, and applies it when the peers resume', async () => {
  const clock = manualClock()
  network = await createNetwork({ organizations: ['Org1', 'Org2'], stateDb, clock, base: import.meta.url })
  const channel = network.channel('main')
  const peers = ['peer0.org1', 'peer0.org2']
  for (const peer of peers) hang(peer)
  const outcome = channel.setBatchTimeout(300).catch((error: unknown) => error)
  // The block is stored before the state, so `blocks` yields it although the commit hangs.
  await expect.poll(async () => (await channel.blocks(1)[Symbol.asyncIterator]().next()).value).toBeDefined()
  while ((await Promise.race([outcome, setImmediate(false)])) === false) clock.advance(1_000)
  expect(await outcome).toMatchObject({ code: 'NETWORK_PEERS_STUCK', data: { blockNumber: 1, behind: peers } })
  for (const { resolve } of disks.values()) resolve()
  // The commits have missed their deadline, so the peers check for their outcome after a backoff.
  const committed = Promise.all(peers.map((peer) => network.peer(peer).reach('main', 2)))
  while ((await Promise.race([committed, setImmediate(false)])) === false) clock.advance(1_000)
  expect(await channel.setBatchTimeout(400)).toEqual({ blockNumber: 2, behind: [] })
})
