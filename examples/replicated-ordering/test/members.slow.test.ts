// What the host guarantees a protocol about its members and their disks, with Paxos as that protocol.
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { definePlugin, type LeaderHost, listMembers, orderingFromLeader, setConsensusMetadata } from '@heddle/consensus-kit'
import { createNetwork, defineChaincode, type Orderer } from '@heddle/sdk'
import { recoverChannel } from '@heddle/sdk/admin'
import { expect, it, onTestFinished } from 'vitest'
import type { Message, State } from '../src/messages.ts'
import { Paxos } from '../src/paxos.ts'

async function cluster(orderers = 3) {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-paxos-'))
  /** The host and the protocol of each node's latest start. */
  const starts = new Map<string, { host: LeaderHost<Message, State>; paxos: Paxos }>()
  const ordering = definePlugin({
    name: 'paxos',
    provides: 'ordering',
    capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
    genesisMetadata: listMembers,
    create: () =>
      orderingFromLeader<Message, State>({
        join: (host) => starts.set(host.node, { host, paxos: new Paxos(host) }).get(host.node)!.paxos,
      }),
  })
  const chaincode = defineChaincode({ put: (stub, key = '') => stub.putState(key, Buffer.from(key)) })
  const definition = { organizations: ['Org1'], ordering, orderers, storage: { folder }, chaincodes: { store: { chaincode } } }
  const network = await createNetwork({ ...definition, log: { level: 'silent' } })
  onTestFinished(() => network.stop().then(() => rm(folder, { recursive: true })))
  const put = () => network.gateway('Org1').contract('store').submit('put', 'k')
  await put()
  return {
    network,
    orderers: network.orderers as [Orderer, Orderer, Orderer],
    starts,
    put,
    async stop(...nodes: Pick<Orderer, 'name' | 'stop'>[]): Promise<void> {
      for (const node of nodes) await node.stop()
      for (const node of nodes) starts.delete(node.name)
    },
    async wipe({ name }: Orderer, part = ''): Promise<void> {
      const files = join(folder, 'nodes', name, part)
      for (const entry of await readdir(files)) await rm(join(files, entry), { recursive: true })
    },
    recover: (nodes: Orderer[], lost: Orderer[] = []) =>
      recoverChannel(network.config, 'main', {
        orderers: nodes.map(({ name }) => name),
        lost: lost.map(({ name }) => name),
        confirm: async () => {},
      }),
    async hostOf({ name }: Orderer) {
      await expect.poll(() => starts.has(name)).toBe(true)
      return starts.get(name)!.host
    },
  }
}

const consensusOf = (orderer: Orderer) => orderer.status().channels[0]?.consensus

it('an orderer learns that it has lost its disk even if it starts alone, and votes again after all others have answered', async () => {
  const { network, orderers, starts, put, stop, wipe, hostOf } = await cluster()
  const [a, b, c] = orderers
  await stop(a, b, c, ...network.peers)
  await wipe(b)
  await b.start()
  await expect.poll(() => b.status().channels[0]?.recovery?.waitingFor).toEqual(expect.arrayContaining([a.name, c.name]))
  expect(starts.has(b.name)).toBe(false)
  await c.start()
  expect((await hostOf(b)).hasLostState).toBe(true)
  for (const node of [a, ...network.peers]) await node.start()
  await expect.poll(() => consensusOf(b)?.role).toBe('leader')
  await stop(a)
  await put()
})

it('a recovery of one orderer of a working channel is a loss of its state, and gives up no member that runs', async () => {
  const { orderers, put, stop, recover, hostOf } = await cluster()
  const [a, b, c] = orderers
  await stop(c)
  await recover([c], [a, b])
  await c.start()
  expect(await hostOf(c)).toMatchObject({ hasLostState: true, members: [a.name, b.name, c.name] })
  await put()
})

it('the survivor of a lost majority continues alone after a recovery, and a later one takes the others back', async () => {
  const { orderers, put, stop, wipe, recover, hostOf } = await cluster()
  const [a, b, c] = orderers
  await stop(a, b, c)
  await recover([c], [a, b])
  await c.start()
  expect(await hostOf(c)).toMatchObject({ hasLostState: false, members: [c.name] })
  await put()
  await stop(c)
  for (const node of [a, b]) await wipe(node)
  await recover([a, b, c])
  await Promise.all(orderers.map((node) => node.start()))
  for (const node of orderers) expect(await hostOf(node)).toMatchObject({ hasLostState: false, members: { length: 3 } })
  await put()
})

it('a member that has lost only its blocks does not vote until it has them again', async () => {
  const { network, orderers, starts, put, stop, wipe, hostOf } = await cluster()
  const [a, b, c] = orderers
  await stop(c)
  for (let i = 0; i < 3; i++) await put()
  const { lastIndex } = await hostOf(b)
  await stop(a, b, ...network.peers)
  await wipe(b, 'ledgers')
  await Promise.all([b.start(), c.start()])
  expect(starts.has(b.name)).toBe(false)
  for (const node of [a, ...network.peers]) await node.start()
  expect((await hostOf(b)).lastIndex).toBeGreaterThanOrEqual(lastIndex - 1)
  await put()
})

it('excluded members that return halt, and follow the chain after a restart', async () => {
  const { orderers, starts, put, stop, recover } = await cluster()
  const [a, b, c] = orderers
  await stop(a, b, c)
  await recover([c], [a, b])
  await c.start()
  await put()
  await a.start()
  await expect.poll(() => JSON.stringify(a.status())).toContain('without this orderer')
  await stop(a)
  await a.start()
  await put()
  await expect.poll(() => a.status().channels[0]?.height).toBe(c.status().channels[0]!.height)
  expect(starts.has(a.name)).toBe(false)
  await expect.poll(() => a.status().channels[0]?.consensus.needsReadmission).toBe(true)
})

it('the only member continues after it has lost its disk', async () => {
  const { orderers, put, stop, wipe } = await cluster(1)
  await stop(orderers[0])
  await wipe(orderers[0])
  await orderers[0].start()
  await put()
})

it('a config update cannot change the members', async () => {
  const { network } = await cluster()
  const members = listMembers([{ name: 'orderer0.orderer', mspId: 'OrdererMSP', identity: new Uint8Array(0) }])
  await expect(network.channel('main').update((config) => setConsensusMetadata(config, members))).rejects.toThrow('are fixed')
})

it('a leader whose index a fetch has advanced stops sending the heartbeats of its term', async () => {
  const { orderers, starts } = await cluster()
  const leader = orderers.find((node) => consensusOf(node)?.role === 'leader')!
  const campaigning = starts.get(leader.name)!.paxos.caughtUp()
  expect(consensusOf(leader)?.role).toBe('follower')
  await campaigning
})
