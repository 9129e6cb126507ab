import { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
import { Block } from '@heddle/api/ledger'
import { systemClock } from '@heddle/api/utilities'
import { expect, it } from 'vitest'
import { plainSigner } from '../../../test/support/channel/plain-identity.fixture.ts'
import {
  envelope,
  HeldStore,
  settled,
  testEnvironment,
  testGenesis,
  testOrderer,
} from '../../../test/support/order/ordering.fixture.ts'
import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { serveNewestBlock } from './furthest-peer.ts'

const { identity } = plainSigner('OrdererMSP', 'orderer', 'orderer0')

/** Returns a channel's genesis block and `count` more blocks, all from one orderer. */
async function blocksOf(channel: string, count: number): Promise<readonly Block[]> {
  const store = new HeldStore([testGenesis({ channel })])
  await using orderer = await testOrderer({ name: 'ahead', store, options: { channel } })
  for (let i = 1; i <= count; i++) {
    const ordered = orderer.host.broadcast(await envelope(`${i}`, { channel }))
    await settled()
    orderer.consensus.decideAll({ consenterMetadata: Buffer.from(`${i}`) })
    await ordered
  }
  return store.blocks
}

it('trusts the furthest peer only if its last block has valid signatures and belongs to this channel', async () => {
  const [genesis, first, last] = (await blocksOf('trade', 2)) as [Block, Block, Block]
  const another = (await blocksOf('another', 5)).at(-1)
  const invented = Block.of({ ...last.header, number: 900 }, last.data, last.metadata)
  const hub = new InProcessHub()
  const newest = { behind: genesis, first, last, liar: invented, another, empty: undefined }
  for (const [name, block] of Object.entries(newest)) {
    const transport = hub.connect({ name, identity: Buffer.from(name) })
    await transport.start()
    serveNewestBlock(transport, 'trade', async () => block)
    transport.onStream('deliver', 'trade', async function* () {
      if (block !== undefined) yield block.encode()
    })
  }
  const transport = hub.connect({ name: 'orderer0', identity })
  await transport.start()
  const peers: string[] = []
  await using orderer = await testOrderer({ options: { environment: testEnvironment(transport), peers: () => peers } })
  peers.push(...Object.keys(newest), 'absent')
  const { signal } = new AbortController()
  const found = await orderer.consensus.host.furthestPeer(signal)
  expect(found).toMatchObject({ peer: 'last', tip: { number: 2, headerHash: last.hash() } })
  expect(Buffer.from(found!.tip.consenterMetadata).toString()).toBe('2')
  peers.splice(0, 6, 'behind')
  expect(await orderer.consensus.host.furthestPeer(signal)).toBeUndefined()
})

it('retries a member peer that has not opened the channel yet, but not a non-member', async () => {
  const last = (await blocksOf('trade', 2)).at(-1)!
  const hub = new InProcessHub()
  const [peer, transport] = [hub.connect({ name: 'peer', identity }), hub.connect({ name: 'orderer0', identity })]
  await Promise.all([peer.start(), transport.start()])
  const peers = (config?: ChannelConfig) => (config === undefined ? ['peer', 'outsider'] : ['peer'])
  const environment = { ...testEnvironment(transport), clock: systemClock }
  await using orderer = await testOrderer({ options: { environment, peers } })
  const { signal } = new AbortController()
  expect(await orderer.consensus.host.furthestPeer(signal)).toBeUndefined()
  const found = orderer.consensus.host.furthestPeer(signal, 60_000)
  await new Promise((resolve) => setImmediate(resolve))
  serveNewestBlock(peer, 'trade', async () => last)
  peer.onStream('deliver', 'trade', async function* () {
    yield last.encode()
  })
  expect(await found).toMatchObject({ peer: 'peer', tip: { number: 2 } })
  peer.withdraw('newest-block', 'trade')
  serveNewestBlock(peer, 'trade', async () => undefined)
  expect(await orderer.consensus.host.furthestPeer(signal, 60_000)).toBeUndefined()
})
