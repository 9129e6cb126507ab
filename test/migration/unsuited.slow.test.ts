// @module-tag extended
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import {
  type ChannelHost,
  type Consenter,
  definePlugin,
  type LeaderHost,
  type LeaderProtocol,
  listMembers,
  OrderError,
  type OrderingCapabilities,
  type OrderingService,
  orderingFromLeader,
} from '@heddle/consensus-kit'
import { orderingFromQuorum, type QuorumHost } from '@heddle/consensus-kit/quorum'
import { type Network } from '@heddle/sdk'
import { configEdits } from '@heddle/sdk/admin'
import { describe, expect, test } from 'vitest'
import fileLog from '../../examples/own-ordering/src/index.ts'
import paxos from '../../examples/replicated-ordering/src/index.ts'
import { dataFolder, expectIntact, SETUPS } from './migration.fixture.ts'

type Ordering = typeof paxos

const declaring = (plugin: Ordering, capabilities: Partial<OrderingCapabilities>): Ordering =>
  definePlugin({ ...plugin, capabilities: { ...plugin.capabilities, nodes: { min: 1 }, ...capabilities } })

const paxosWith = (members: Partial<Consenter>): Ordering =>
  definePlugin({ ...paxos, create: async (context, options) => ({ ...(await paxos.create(context, options)), ...members }) })

const { genesisMetadata: _, ...withoutMembers } = paxos

const refuse = (): never => {
  throw new Error('not with me')
}

const UNSUITED: readonly (readonly [string, Ordering, RegExp])[] = [
  ['is Byzantine on a leader', declaring(paxos, { faultModel: 'byzantine' }), /orderingFromQuorum/],
  ['is Byzantine on a log', declaring(fileLog as Ordering, { faultModel: 'byzantine' }), /orderingFromQuorum/],
  [
    'only claims to be Byzantine',
    declaring(paxosWith({ faultModels: undefined as never }), { faultModel: 'byzantine' }),
    /sets `faultModels/,
  ],
  ['tolerates crashes on a Byzantine engine', paxosWith({ faultModels: ['byzantine'] }), /serves only 'byzantine'/],
  ['does not list its members', definePlugin(withoutMembers), /genesisMetadata: listMembers/],
  ['refuses its own metadata', paxosWith({ validateMetadata: refuse }), /not with me/],
  ['has a log on the disk of each of several orderers', declaring(fileLog as Ordering, {}), /exactly 1 ordering node/],
  [
    'is stateless on several orderers',
    definePlugin({ ...withoutMembers, create: () => orderingFromLeader({ isStateless: true, join: refuse }) }),
    /exactly 1 ordering node/,
  ],
]

const notSuited = (message: RegExp) => ({ code: 'PLUGIN_NOT_SUITED', message: expect.stringMatching(message) })

test.each(UNSUITED)('a plugin that %s gets no genesis block', async (_, ordering, message) => {
  const start = dataFolder()
  await expect(start({ ordering, orderers: 4 })).rejects.toMatchObject(notSuited(message))
  const files = readdirSync(start.folder, { recursive: true }) as string[]
  expect(files.filter((name) => /\.block$|genesis|ordering\.json/.test(name))).toEqual([])
  expect(existsSync(join(start.folder, 'nodes'))).toBe(false)
})

test('a migration to any of them is refused before it adds their organization', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const channel = network.channel('main')
  for (const [, ordering, message] of UNSUITED)
    for (const dryRun of [true, false])
      await expect(channel.migrate({ ordering, orderers: { organization: 'New', nodes: 4 }, dryRun })).rejects.toMatchObject(
        notSuited(message),
      )
  expect([channel.config.sequence, network.orderers.length]).toEqual([0, 1])
  await expectIntact(network, [])
})

test('a migration is refused if the plugin could start to order, but not end maintenance', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const channel = network.channel('main')
  const frozen = paxosWith({ validateMetadata: (previous) => previous && refuse() })
  await expect(channel.migrate({ ordering: frozen, orderers: 3 })).rejects.toMatchObject(notSuited(/not with me/))
  expect(channel.config.ordering).toMatchObject({ consensusType: 'solo', maintenance: false })
  await expectIntact(network, [])
})

describe('the rehearsal refuses a migration, before anything changes, to a plugin that', () => {
  const onLeader = (join: (host: LeaderHost) => LeaderProtocol): Ordering =>
    definePlugin({ ...paxos, create: () => orderingFromLeader({ join }) })
  const leadFirst = (host: LeaderHost) => () => host.setLeader(host.members[0], 1)
  const byIndex = () => ({ leaderOf: (round: number) => round % 4, start() {}, receive() {} })
  const byHeight = ({ consenters, height }: QuorumHost) => ({ ...byIndex(), leaderOf: () => consenters[height]! })
  const byzantine = (plugin: Ordering): Ordering => declaring(plugin, { faultModel: 'byzantine' })
  const wrapping = (change: (service: OrderingService, host: ChannelHost) => void): Ordering =>
    definePlugin({
      ...paxos,
      async create(context, options) {
        const consenter = await paxos.create(context, options)
        const join = (host: ChannelHost): OrderingService => {
          const service = consenter.join(host)
          change(service, host)
          return service
        }
        return { ...consenter, join }
      },
    })

  test.each<readonly [string, Ordering, RegExp]>([
    [
      'throws at its first batch',
      onLeader((host) => ({ start: leadFirst(host), propose: refuse })),
      /failed in propose: not with me/,
    ],
    [
      'alters a batch',
      onLeader((host) => ({ start: leadFirst(host), propose: () => host.commit(1, Uint8Array.of(1)) })),
      /rule unaltered/,
    ],
    [
      'never elects a leader',
      onLeader(() => ({ start() {}, propose() {} })),
      /step leave-maintenance was not ordered|not ended in/,
    ],
    [
      'names a leader by its index',
      byzantine(definePlugin({ ...withoutMembers, create: () => orderingFromQuorum({ steps: [], join: byIndex }) })),
      /leaderOf\(0\) returns 0/,
    ],
    [
      'names a leader only at the first heights',
      byzantine(definePlugin({ ...withoutMembers, create: () => orderingFromQuorum({ steps: [], join: byHeight }) })),
      /leaderOf\(0\) returns undefined/,
    ],
    ['never starts', paxosWith({ start: () => new Promise(() => {}) }), /has not ended in/],
    ['falsely says that it collects signatures', byzantine(paxosWith({ faultModels: ['byzantine'] })), /rehearsal/],
    ['orders only from block 0', wrapping((_, host) => host.genesisNumber > 0 && refuse()), /not with me/],
    [
      'orders only config updates',
      wrapping((service) => (service.submit = () => Promise.reject(new OrderError('ORDER_FORBIDDEN', 'not with me')))),
      /not with me/,
    ],
  ])('%s', async (_, ordering, message) => {
    const network = await dataFolder()(SETUPS.solo)
    const channel = network.channel('main')
    const migration = channel.migrate({
      ordering,
      orderers: { organization: 'New', nodes: 4 },
      timeout: message.source.includes('not ended') ? 2_000 : 60_000,
    })
    await expect(migration).rejects.toMatchObject(notSuited(message))
    expect([channel.config.sequence, network.orderers.length]).toEqual([0, 1])
    await expectIntact(network, [])
  })
})

test('a rehearsal has the real names of the orderers, and the old organization can leave a protocol with fixed members', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const names: string[] = []
  const preflight: Consenter['preflight'] = async ({ members }) => void names.push(...members)
  await network.channel('main').migrate({ ordering: paxosWith({ preflight }), orderers: { organization: 'New', nodes: 1 } })
  expect(names).toEqual(['orderer0.new', 'orderer0.new'])
  expect(network.orderers.map(({ name }) => name)).toEqual(['orderer0.new'])
  await expectIntact(network, [])
})

test('a plugin with the consensus type of solo is rehearsed too, under any timeout', async () => {
  const network = await dataFolder()(SETUPS.raft)
  const channels: string[] = []
  const ordering: Ordering = definePlugin({
    ...declaring(paxos, { consensusType: 'solo' }),
    async create(context, options) {
      const consenter = await paxos.create(context, options)
      const join = (host: ChannelHost): OrderingService => {
        channels.push(host.channel)
        return consenter.join(host)
      }
      return { ...consenter, join }
    },
  })
  await network.channel('main').migrate({ ordering, orderers: 1, dryRun: true, timeout: Number.POSITIVE_INFINITY })
  expect(channels).toEqual(['main'])
})

test('a migration tries the external systems of each orderer once, before it pauses writes', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const channel = network.channel('main')
  const paused: boolean[] = []
  const preflight = async (): Promise<void> => void paused.push(channel.config.ordering.maintenance)
  await channel.migrate({ ordering: declaring(paxosWith({ preflight }), { simulable: false }), orderers: 3 })
  expect(paused).toEqual([false, false, false])
})

describe('orderers refuse a handover that was written by hand, and go on under the old plugin,', () => {
  async function expectRefused(ordering: Ordering, members: (network: Network) => readonly string[], message: RegExp) {
    const start = dataFolder()
    await (await start(SETUPS.solo)).stop()
    const network = await start({ ordering, orderers: 3, allowMigration: true })
    const channel = network.channel('main')
    const metadata = listMembers(members(network).map((name) => ({ name, mspId: 'OrdererMSP', identity: new Uint8Array(0) })))
    await channel.update((config) => configEdits.setMaintenance(config, true))
    await expect(channel.update((config) => configEdits.setConsensusType(config, ordering.name, metadata))).rejects.toThrow(
      message,
    )
    await channel.update((config) => configEdits.setMaintenance(config, false))
    await expectIntact(network, [])
  }
  const all = ({ orderers }: Network) => orderers.map(({ name }) => name)

  test('if the preflight of the plugin fails', () => expectRefused(paxosWith({ preflight: refuse }), all, /not with me/))

  test('if a member of the protocol does not exist', () =>
    expectRefused(paxos, (network) => [...all(network), 'absent'], /metadata lists absent, but/))

  test('if the plugin cannot run on this many orderers', () =>
    expectRefused(paxosWith({ maxNodes: 2 }), all, /1 to 2 ordering nodes/))
})
