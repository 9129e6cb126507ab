import { type OrderedLogProvider, orderingFromLog } from '@heddle/consensus-kit'
import { createNetwork, definePlugin, type Network, seededRandom } from '@heddle/sdk'
import { MemoryLogs } from '@heddle/testkit'
import { expect, it } from 'vitest'
import { asset } from '../support/network/asset.fixture.ts'

const BEHIND = 'orderer0.orderer'

it('a restarted orderer that lacks recent config blocks rejects neither new members nor an update', async () => {
  const logs = new MemoryLogs(seededRandom('shared log'))
  const gate = Promise.withResolvers<void>()
  let isClosed = false
  const slow = (provider: OrderedLogProvider, node: string): OrderedLogProvider => ({
    ...provider,
    async open(channel, about) {
      const log = await provider.open(channel, about)
      const read = log.read.bind(log)
      log.read = async function* (after, signal) {
        if (isClosed && node === BEHIND) await gate.promise
        yield* read(after, signal)
      }
      return log
    },
  })
  await using network: Network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    orderers: 2,
    ordering: definePlugin<'ordering'>({
      name: 'shared-log',
      provides: 'ordering',
      capabilities: { faultModel: 'crash', simulable: true, nodes: { min: 1 } },
      create: ({ node }) => orderingFromLog({ provider: slow(logs.provider(), node) }),
    }),
    base: import.meta.url,
    chaincodes: { asset: { chaincode: asset } },
  })
  const channel = network.channel('main')
  await network.orderer(BEHIND).stop()
  await channel.addOrganization('Org3')
  await channel.setBatchSize({ maxMessageCount: 7 })
  isClosed = true
  await network.orderer(BEHIND).start()
  try {
    for (const key of ['a', 'b', 'c']) await network.gateway('Org3').contract('asset').submit('put', key, '1')
    await channel.setBatchSize({ maxMessageCount: 8 })
    expect(channel.config.ordering.batchSize.maxMessageCount).toBe(8)
  } finally {
    gate.resolve()
  }
})
