import { Block } from '@heddle/api/ledger'
import type { Transport } from '@heddle/api/transport'
import { silentLogger } from '@heddle/api/utilities'
import { ConfigHistory } from '@heddle/core/internal/channel/config/config-history'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { expect, it, vi } from 'vitest'
import { admin1, updateTo } from '../../../core/test/support/channel/plain-channel.fixture.ts'
import { plainProvider } from '../../../core/test/support/channel/plain-identity.fixture.ts'
import { envelope, type TestOrderer, testOrderer } from '../../../core/test/support/order/ordering.fixture.ts'
import { setNodes } from '../channel-config/edit-config.ts'
import { NetworkDirectory } from '../directory/network-directory.ts'
import { DirectoryRequest, pullConfigs } from './config-history.ts'

/** Orders three moves of one peer in blocks 2, 4 and 6, with transactions around them. */
async function orderMoves({ host, consensus }: TestOrderer): Promise<void> {
  const order = async (bytes: Uint8Array): Promise<void> => {
    const ordered = host.broadcast(bytes)
    await vi.waitUntil(() => consensus.waiting.length + consensus.configs.length > 0, { timeout: 30_000, interval: 1 })
    if (consensus.configs.length > 0) consensus.decideConfig()
    else consensus.decideAll()
    await ordered
  }
  for (const port of [1, 2, 3]) {
    await order(await envelope(`before ${port}`))
    const moved = setNodes(host.config.config, 'application', 'Org1', [
      { name: 'a', address: { host: 'a', port }, certificate: '' },
    ])
    await order(await updateTo(host.config, moved, admin1))
  }
  await order(await envelope('last'))
}

/** Pulls from a node that responds with the given blocks, and returns the outcome with the ports that the directory then has. */
async function pull(genesis: Block, blockAfter: (sequence: number) => Promise<Block | undefined>) {
  const deps = { isDistributed: true, configured: () => [], describe: () => undefined, records: new Map(), logger: silentLogger }
  const directory = new NetworkDirectory(deps)
  directory.follow(channelConfigFromBlock(genesis, plainProvider))
  const request: Transport['request'] = async (_route, bytes) =>
    (await blockAfter(Number(DirectoryRequest.decode(bytes).sequence)))?.encode() ?? new Uint8Array(0)
  const pulled = pullConfigs(
    { transport: { request } as Transport, directory, provider: plainProvider },
    { to: 'b', channel: 'trade' },
    new AbortController().signal,
  )
  const error = await pulled.catch(({ code }) => code)
  return { error, ports: directory.addressesOf('a').map(({ port }) => port) }
}

it('follows the config blocks of another node, and only those that continue its own', async () => {
  await using orderer = await testOrderer()
  await orderMoves(orderer)
  const { host } = orderer
  const block = async (number: number) => (await host.block(number))!
  const genesis = await block(0)
  const history = new ConfigHistory({ config: () => host.config, height: () => host.height, block })
  expect(await pull(genesis, (sequence) => history.find(sequence + 1))).toEqual({ error: undefined, ports: [3, 2, 1] })

  const { header, data } = await block(2)
  const rejected = { error: expect.any(String), ports: [] }
  for (const forged of [Block.of(header, data, []), Block.of(header, (await block(4)).data, []), await block(1), await block(4)])
    expect(await pull(genesis, async () => forged)).toEqual(rejected)
  expect(await pull(genesis, () => block(2))).toEqual({ ...rejected, ports: [1] })
})

it('finds no config block that was pruned', async () => {
  await using orderer = await testOrderer()
  await orderMoves(orderer)
  const { host } = orderer
  const block = async (number: number) => (number < 4 ? undefined : host.block(number))
  const history = new ConfigHistory({ config: () => host.config, height: () => host.height, block })
  const numbers = []
  for (const sequence of [1, 3, 2, 4]) numbers.push((await history.find(sequence))?.number)
  expect(numbers).toEqual([undefined, 6, 4, undefined])
})
