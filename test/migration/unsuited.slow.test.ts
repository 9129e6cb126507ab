import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { type Consenter, definePlugin, listMembers, type OrderingCapabilities, orderingFromLeader } from '@heddle/consensus-kit'
import { orderingFromQuorum } from '@heddle/consensus-kit/quorum'
import { configEdits, type Network } from '@heddle/sdk'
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

test('a migration is refused if the plugin could start to order, but not end maintenance or name a leader', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const channel = network.channel('main')
  const frozen = paxosWith({ validateMetadata: (previous) => previous && refuse() })
  await expect(channel.migrate({ ordering: frozen, orderers: 3 })).rejects.toMatchObject(notSuited(/not with me/))
  const join = () => ({ leaderOf: (round: number) => round % 4, start() {}, receive() {} })
  const byIndex = declaring(definePlugin({ ...withoutMembers, create: () => orderingFromQuorum({ steps: [], join }) }), {
    faultModel: 'byzantine',
  })
  await expect(channel.migrate({ ordering: byIndex, orderers: 4 })).rejects.toThrow(/leaderOf\(0\) returns 0/)
  expect(channel.config.ordering).toMatchObject({ consensusType: 'solo', maintenance: false })
  await expectIntact(network, [])
})

test('a migration tries the external systems of each orderer once, before it pauses writes', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const channel = network.channel('main')
  const paused: boolean[] = []
  const preflight = async (): Promise<void> => void paused.push(channel.config.ordering.maintenance)
  await channel.migrate({ ordering: paxosWith({ preflight }), orderers: 3 })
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
