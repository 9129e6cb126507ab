import { PrunedError } from '@heddle/api/block-store'
import { InProcessHub } from '@heddle/api/internal/transport/in-process-transport'
import { Block } from '@heddle/api/ledger'
import { SeekInfo } from '@heddle/api/model'
import { OrderError } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import { systemClock } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { expect, it, vi } from 'vitest'
import { plainSigner } from '../../../../core/test/support/channel/plain-identity.fixture.ts'
import {
  envelope,
  HeldStore,
  settled,
  testEnvironment,
  testGenesis,
  testOrderer,
} from '../../../../core/test/support/order/ordering.fixture.ts'

const { identity } = plainSigner('OrdererMSP', 'orderer', 'orderer0')

/** Returns a channel's genesis block and `count` more blocks, all from one orderer. */
async function blocksOf(channel: string, count: number, prefix = ''): Promise<readonly Block[]> {
  const store = new HeldStore([testGenesis({ channel })])
  await using orderer = await testOrderer({ name: 'ahead', store, options: { channel } })
  for (let i = 1; i <= count; i++) {
    const ordered = orderer.host.broadcast(await envelope(`${prefix}${i}`, { channel }))
    await settled()
    orderer.consensus.decideAll({ consenterMetadata: Buffer.from(`${i}`) })
    await ordered
  }
  return store.blocks
}

/** Serves consecutive blocks, as a node that has pruned those before them. */
function serve(transport: Transport, blocks: readonly Block[]): void {
  transport.onStream('deliver', 'trade', async function* (_from, request) {
    const at = SeekInfo.decode(request).start!.specified?.number
    const block = at === undefined ? blocks.at(-1) : blocks.find(({ number }) => number === Number(at))
    if (block !== undefined) return yield block.encode()
    const first = blocks[0]?.number ?? 0
    throw Number(at) < first ? PrunedError.of(`block ${at}`, first) : new OrderError('ORDER_BLOCK_NOT_FOUND', 'not yet')
  })
}

it('counts the last block of a peer as proved only if it has valid signatures and belongs to this channel', async () => {
  const blocks = await blocksOf('trade', 3)
  const last = blocks.at(-1)!
  const invented = Block.of({ ...last.header, number: 900 }, last.data, last.metadata)
  const chains = {
    behind: blocks.slice(0, 1),
    first: blocks.slice(0, 2),
    last: blocks,
    pruned: blocks.slice(2, 3),
    boaster: [...blocks.slice(0, 2), invented],
    liar: [invented],
    another: (await blocksOf('another', 5)).slice(-1),
    empty: [],
  }
  const hub = new InProcessHub()
  for (const [name, chain] of Object.entries(chains)) {
    const transport = hub.connect({ name, identity: Buffer.from(name) })
    await transport.start()
    serve(transport, chain)
  }
  const transport = hub.connect({ name: 'orderer0', identity })
  await transport.start()
  const peers: string[] = []
  await using orderer = await testOrderer({ options: { environment: testEnvironment(transport), peers: () => peers } })
  peers.push(...Object.keys(chains), 'absent')
  const found = await orderer.consensus.host.recovery.compareChains('peers', new AbortController().signal)
  expect(found.map(({ node, last, agrees, provenTip }) => [node, last, agrees, provenTip?.number])).toEqual([
    ['last', 3, true, 3],
    ['pruned', 2, true, 2],
    ['first', 1, true, 1],
    ['boaster', 900, true, 1],
    ['behind', 0, true, undefined],
    ['liar', 900, true, undefined],
    ['another', 5, true, undefined],
    ['empty', -1, true, undefined],
  ])
  expect(Buffer.from(found[0]!.provenTip!.consenterMetadata).toString()).toBe('3')
})

it('reports another chain after a few requests, however long the chains are', async () => {
  const [own, other] = [await blocksOf('trade', 20), await blocksOf('trade', 24, 'other ')]
  const hub = new InProcessHub()
  const [peer, transport] = [hub.connect({ name: 'peer', identity }), hub.connect({ name: 'orderer0', identity })]
  await Promise.all([peer.start(), transport.start()])
  const peers: string[] = []
  const options = { environment: testEnvironment(transport), peers: () => peers }
  await using orderer = await testOrderer({ store: new HeldStore([...own]), options })
  serve(peer, other)
  peers.push('peer')
  using stream = vi.spyOn(transport, 'stream')
  const found = await orderer.consensus.host.recovery.compareChains('peers', new AbortController().signal)
  expect(found).toMatchObject([{ agrees: false, compared: 20, last: 24, provenTip: { number: 24 } }])
  expect(stream).toHaveBeenCalledTimes(3)
})

it('retries a member peer that has not opened the channel yet, but not a non-member', async () => {
  const blocks = await blocksOf('trade', 2)
  const hub = new InProcessHub()
  const [peer, transport] = [hub.connect({ name: 'peer', identity }), hub.connect({ name: 'orderer0', identity })]
  await Promise.all([peer.start(), transport.start()])
  const peers = (config?: ChannelConfig) => (config === undefined ? ['peer', 'outsider'] : ['peer'])
  const environment = { ...testEnvironment(transport), clock: systemClock }
  await using orderer = await testOrderer({ options: { environment, peers } })
  const compare = (retryForMs?: number) =>
    orderer.consensus.host.recovery.compareChains('peers', new AbortController().signal, retryForMs)
  expect(await compare()).toEqual([])
  const found = compare(60_000)
  await new Promise((resolve) => setImmediate(resolve))
  serve(peer, blocks)
  expect(await found).toMatchObject([{ node: 'peer', provenTip: { number: 2 } }])
  peer.withdraw('deliver', 'trade')
  serve(peer, [])
  expect(await compare(600_000)).toMatchObject([{ node: 'peer', provenTip: undefined }])
})
