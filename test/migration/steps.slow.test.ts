import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Block } from '@heddle/api/ledger'
import {
  BlockMetadataIndex,
  ConfigEnvelope,
  ConfigUpdate,
  ConfigUpdateEnvelope,
  Metadata,
  OrdererBlockMetadata,
  Payload,
} from '@heddle/api/model'
import type { Logger } from '@heddle/api/utilities'
import { silentLogger } from '@heddle/api/utilities'
import kafka from '@heddle/consensus-kafka'
import { type ChannelHost, definePlugin } from '@heddle/consensus-kit'
import solo from '@heddle/consensus-solo'
import { type Network } from '@heddle/sdk'
import { configEdits, verifyFolder } from '@heddle/sdk/admin'
import { type MigrateOptions } from '@heddle/sdk/types'
import { freePorts } from '@heddle/testkit'
import { describe, expect, test } from 'vitest'
import fileLog from '../../examples/own-ordering/src/index.ts'
import { contractOf, dataFolder, expectIntact, SETUPS } from './migration.fixture.ts'

type Step = Parameters<NonNullable<MigrateOptions['onProgress']>>[0]

/** Runs a migration up to a step, and ends it there as a crash of the caller would. */
async function interrupt(network: Network, at: Step, options: MigrateOptions): Promise<void> {
  const onProgress = (step: Step): void => {
    if (step === at) throw new Error('interrupted')
  }
  await expect(network.channel('main').migrate({ ...options, onProgress })).rejects.toThrow('interrupted')
  await network.channel('main').synchronize()
}

const orderingOf = (network: Network, channel = 'main') => network.channel(channel).config.ordering

describe('before maintenance begins', () => {
  test('refuses a target that cannot run, and leaves the network as it was', async () => {
    const network = await dataFolder()(SETUPS.raft)
    const channel = network.channel('main')
    const [port] = await freePorts(1)
    const unreachable = { use: kafka, options: { brokers: [`127.0.0.1:${port}`] } }
    const cases: [MigrateOptions, string, RegExp][] = [
      [{ ordering: 'no-such-plugin', orderers: 3 }, 'PLUGIN_NOT_FOUND', /no-such-plugin/],
      [{ ...SETUPS.bft, orderers: 3 }, 'PLUGIN_NOT_SUITED', /runs on 4 to/],
      [{ ordering: unreachable, orderers: 4, timeout: 3_000 }, 'NETWORK_MIGRATION_REFUSED', /cannot take over .* with kafka/],
      [SETUPS.solo, 'NETWORK_MIGRATION_NOT_CONFIRMED', /from 'crash' to 'none'/],
      [
        { ...SETUPS.bft, signedBy: ['Orderer'] },
        'NETWORK_MIGRATION_REFUSED',
        /signatures are missing: .Channel.Admins still needs Org1MSP.admin/,
      ],
      [{ ...SETUPS.raft, orderers: 5 }, 'NETWORK_MIGRATION_REFUSED', /already runs on/],
      [
        { ordering: { use: 'raft', options: { electionTimeout: 4321 } }, orderers: 3 },
        'NETWORK_MIGRATION_REFUSED',
        /other options/,
      ],
      [{ ordering: solo }, 'NETWORK_BAD_ARGUMENT', /both/],
      [{ dryrun: true } as MigrateOptions, 'NETWORK_BAD_ARGUMENT', /dryRun/],
    ]
    for (const [options, code, message] of cases)
      await expect(channel.migrate(options)).rejects.toMatchObject({ code, message: expect.stringMatching(message) })
    const { plan } = await channel.migrate({ ...SETUPS.solo, dryRun: true })
    expect(plan).toMatchObject({ isWeaker: true, from: { consensusType: 'etcdraft' }, to: { orderers: ['orderer0.orderer'] } })
    expect([channel.config.sequence, network.orderers.length]).toEqual([0, 3])
    await expectIntact(network, [])
  })

  test('refuses a revoked orderer, and accepts one with a new name', async () => {
    const network = await dataFolder()(SETUPS.raft)
    const channel = network.channel('main')
    await channel.migrate({ ...SETUPS.solo, allowWeakerFaultModel: true })
    await channel.revoke('Orderer', 'orderer1.orderer')
    // The channel does not know of this one.
    const organization = network.organization('Orderer')
    organization.authority.revoke(organization.identity('orderer2.orderer').certificate)
    await expect(channel.migrate(SETUPS.bft)).rejects.toThrow('has revoked orderer1.orderer, orderer2.orderer')
    const nodes = [0, 3, 4, 5].map((number) => `orderer${number}.orderer`)
    await channel.migrate({ ...SETUPS.bft, orderers: { organization: 'Orderer', nodes } })
    await contractOf(network).submit('put', 'after')
    await expectIntact(network, ['after'])
  })

  test('warns at the next start that the channel is in maintenance mode', async () => {
    const start = dataFolder()
    const first = await start(SETUPS.solo)
    await interrupt(first, 'hand-over', SETUPS.raft)
    await first.stop()
    const warnings: string[] = []
    const logger: Logger = { ...silentLogger, child: () => logger, warn: (_, message) => void warnings.push(message) }
    await start({ ...SETUPS.solo, logger })
    expect(warnings).toContainEqual(expect.stringContaining('is in maintenance mode'))
  })

  test('refuses while a new orderer is down', async () => {
    const start = dataFolder()
    await (await start(SETUPS.solo)).stop()
    const network = await start({ ...SETUPS.raft, allowMigration: true })
    await network.orderer('orderer2.orderer').stop()
    await expect(network.channel('main').migrate({ timeout: 100 })).rejects.toThrow(/orderer2.orderer does not respond/)
    expect(orderingOf(network).maintenance).toBe(false)
  })
})

describe('an interrupted migration', () => {
  test.each([
    ['hand-over', 'solo'],
    ['leave-maintenance', 'solo'],
    ['leave-maintenance', 'raft'],
  ] as const)('resumes at %s after a restart with the %s configuration', async (step, configured) => {
    const start = dataFolder()
    const first = await start(SETUPS.solo)
    await contractOf(first).submit('put', 'before')
    await interrupt(first, step, SETUPS.raft)
    expect(Buffer.from(await contractOf(first).evaluate('get', 'before')).toString()).toBe('before')
    const hasty = first.gateway('Org1', { timeouts: { submit: 5_000 } }).contract('store')
    if (step === 'hand-over') await expect(hasty.submit('put', 'during')).rejects.toMatchObject({ duty: 'retry' })
    await first.stop()

    const second = await start(SETUPS[configured])
    const { plan } = await second.channel('main').migrate(SETUPS.raft)
    expect(plan.steps[0]).toBe(step)
    expect(orderingOf(second)).toMatchObject({ consensusType: 'etcdraft', maintenance: false })
    await expectIntact(second, ['before'])
  })

  test('removes the organization that it has added when it is aborted', async () => {
    const network = await dataFolder()(SETUPS.solo)
    const channel = network.channel('main')
    await interrupt(network, 'hand-over', { ...SETUPS.raft, orderers: { organization: 'New', nodes: 3 } })
    await channel.migrate({ abort: true })
    await expectIntact(network, [])
    expect(channel.config.membership.mspIds).not.toContain('NewMSP')
  })

  test('can be aborted before the handover, but not after it', async () => {
    const network = await dataFolder()(SETUPS.solo)
    const channel = network.channel('main')
    await interrupt(network, 'hand-over', SETUPS.kafka)
    expect(await channel.migrate({ abort: true })).toMatchObject({ retired: ['orderer1.orderer'] })
    expect(orderingOf(network)).toMatchObject({ consensusType: 'solo', maintenance: false })
    await expectIntact(network, [])

    await interrupt(network, 'leave-maintenance', SETUPS.kafka)
    await expect(channel.migrate({ abort: true })).rejects.toThrow(/kafka has already taken over/)
  })
})

test('an edited configuration names the command, and the channels then migrate one at a time', async () => {
  const start = dataFolder({ channels: { main: {}, other: {} } })
  await (await start(SETUPS.raft)).stop()
  const differs = { code: 'CONFIG_DIFFERS_FROM_LEDGER', message: expect.stringContaining('heddle channel migrate') }
  await expect(start(SETUPS.solo)).rejects.toMatchObject(differs)

  const network = await start({ ...SETUPS.solo, allowMigration: true })
  expect((await network.channel('main').migrate({ allowWeakerFaultModel: true })).retired).toEqual([])
  expect([orderingOf(network).consensusType, orderingOf(network, 'other').consensusType]).toEqual(['solo', 'etcdraft'])
  // The orderers that Raft still needs must not run solo, or each would build its own chain.
  expect(network.orderers.map((each) => each.status().channels[0]!.consensus.role === undefined)).toEqual([true, false, false])
  await contractOf(network, 'other').submit('put', 'key')
  await expectIntact(network, [])
  expect((await network.channel('other').migrate({ allowWeakerFaultModel: true })).retired).toHaveLength(2)
  await network.stop()
  await expectIntact(await start(SETUPS.solo), ['last'])
})

test('a data folder without a record of its plugin needs previousOrdering', async () => {
  const start = dataFolder()
  await (await start(SETUPS.solo)).stop()
  rmSync(join(start.folder, 'public', 'ordering.json'))
  const unaware = await start({ ...SETUPS.kafka, allowMigration: true })
  await expect(unaware.channel('main').migrate()).rejects.toThrow(/previousOrdering/)
  await unaware.stop()
  const network = await start({ ...SETUPS.kafka, previousOrdering: SETUPS.solo })
  await network.channel('main').migrate()
  await expectIntact(network, [])
})

test('a third-party plugin on an ordered log takes over twice, on another orderer the second time', async () => {
  const network = await dataFolder()(SETUPS.solo)
  const channel = network.channel('main')
  for (const target of [
    { ordering: fileLog, orderers: 1 },
    SETUPS.kafka,
    { ordering: fileLog, orderers: { nodes: ['other'] } },
  ]) {
    await channel.migrate({ ...target, allowWeakerFaultModel: true })
    await expectIntact(network, [])
  }
  expect(network.orderers.map(({ name }) => name)).toEqual(['other.orderer'])
})

test('moves to the orderers of other organizations, with signatures collected in advance', async () => {
  const start = dataFolder()
  const network = await start(SETUPS.solo)
  const channel = network.channel('main')
  const target = { ...SETUPS.bft, orderers: ['A', 'B'].map((organization) => ({ organization, nodes: 2 })) }
  const { plan } = await channel.migrate({ ...target, dryRun: true, signedBy: ['Org1', 'Org2', 'A', 'B'] })
  expect(plan.steps).toEqual(['add-organizations', 'enter-maintenance', 'hand-over', 'leave-maintenance', 'remove-organizations'])
  await channel.migrate({ ...target, signedBy: ['Orderer'], signatures: plan.updates })
  expect(channel.config.organizations.orderer.map(({ name }) => name)).toEqual(['A', 'B'])
  await expectIntact(network, [])
  await network.stop()
  await expectIntact(await start(target), ['last'])
})

test('the previous plugin cannot extend the chain or halt it, and a retired orderer can be revoked', async () => {
  const hosts: ChannelHost[] = []
  const stubborn = definePlugin<'ordering'>({
    ...solo,
    async create(context, options) {
      const consenter = await solo.create(context, options)
      return { ...consenter, join: (host) => (hosts.push(host), consenter.join(host)) }
    },
  })
  const network = await dataFolder()({ ordering: stubborn })
  const channel = network.channel('main')
  await channel.migrate({ ordering: kafka, orderers: 2 })
  const batch = { envelopes: [(await channel.block(1))!.data[0]!], isConfig: false }
  expect(() => hosts[0]!.decide({ batch, consenterMetadata: new Uint8Array(0) })).toThrow(/solo has handed over/)
  hosts[0]!.halt(new Error('too late'))
  await expectIntact(network, [])

  await channel.migrate({ ...SETUPS.solo, allowWeakerFaultModel: true })
  await channel.revoke('Orderer', 'orderer1.orderer')
  await expectIntact(network, [])
})

test('orderers refuse a handover that the next plugin could not take', async () => {
  const start = dataFolder()
  await (await start(SETUPS.solo)).stop()
  const channel = (await start({ ...SETUPS.bft, allowMigration: true })).channel('main')
  const handOver = (type: string) => channel.update((config) => configEdits.setConsensusType(config, type, new Uint8Array(0)))
  await expect(handOver('BFT')).rejects.toThrow(/outside maintenance mode/)
  await channel.update((config) => configEdits.setMaintenance(config, true))
  await expect(handOver('nonsense')).rejects.toThrow(/no plugin for the consensus type nonsense/)
  await expect(handOver('BFT')).rejects.toThrow(/cannot take over/)
})

test('Raft to BFT writes the blocks that Fabric writes, and peers then need the quorum', async () => {
  const shapeOf = (block: Block) => {
    const { value, signatures } = Metadata.decode(block.metadataAt(BlockMetadataIndex.SIGNATURES))
    const { lastUpdate } = ConfigEnvelope.decode(block.envelope(0).data)
    const { writeSet } = ConfigUpdate.decode(ConfigUpdateEnvelope.decode(Payload.decode(lastUpdate!.payload).data).configUpdate)
    const written = (elements: Map<string, { modPolicy: string }>) =>
      [...elements]
        .filter(([, each]) => each.modPolicy !== '')
        .map(([name]) => name)
        .sort()
    const { values, policies } = writeSet!.groups.get('Orderer')!
    return {
      written: [...written(values), ...written(policies)],
      hasQuorum: signatures.length >= 3,
      hasIdentifierHeaders: signatures.every(({ identifierHeader }) => identifierHeader.length > 0),
      hasMetadata: OrdererBlockMetadata.decode(value).consenterMetadata.length > 0,
    }
  }
  const vectors = new URL('../../packages/core/test/vectors/fabric-bft-ledger/', import.meta.url)
  const fabric = [12, 13, 14].map((number) => shapeOf(Block.decode(readFileSync(new URL(`00${number}.block`, vectors)))))

  const network = await dataFolder()({ ...SETUPS.raft, orderers: 4 })
  const channel = network.channel('main')
  const handover = (await channel.migrate(SETUPS.bft)).handoverBlock!
  const blocks = await Promise.all([-1, 0, 1].map(async (offset) => (await channel.block(handover + offset))!))
  expect(blocks.map(shapeOf)).toEqual(fabric)

  const { policies, membership, ordering } = channel.config
  const signers = ordering.consenters.map(({ identity }) => membership.identity(identity))
  const accepts = (count: number) => policies.policy('/Channel/Orderer/BlockValidation')!.evaluate(signers.slice(0, count))
  expect([accepts(2), accepts(3)]).toEqual([false, true])
  const ledger = network.peers[0]!.ledgerPath('main')!
  await network.stop()
  expect(await verifyFolder(ledger)).toMatchObject({ verified: true })
})
