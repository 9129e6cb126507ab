// @module-tag extended

import { once } from 'node:events'
import type { ChannelClient } from '@heddle/client'
import { Status } from '@heddle/client/protocol'
import { serveFabric } from '@heddle/fabric'
import { type HeddleError, inMemoryCheckpointer } from '@heddle/sdk'
import type { EventOptions } from '@heddle/sdk/types'
import { describe, expect, it, vi } from 'vitest'
import { text, twoPeers, withStuckCopy } from './two-peers.fixture.ts'

/** Each kind of listener, as a stream of block numbers. Each transaction of these tests has a block of its own. */
const KINDS = {
  events: (channel: ChannelClient, options: EventOptions) =>
    reader(channel.chaincodeEvents('records', options), ({ blockNumber }) => blockNumber),
  blocks: (channel: ChannelClient, options: EventOptions) => reader(channel.blockEvents(options), ({ number }) => number),
  'blocks and private data': (channel: ChannelClient, options: EventOptions) =>
    reader(channel.blockAndPrivateDataEvents(options), ({ block }) => block.number),
}

function reader<T>(stream: AsyncIterable<T>, numberOf: (item: T) => number): () => Promise<number> {
  const items = stream[Symbol.asyncIterator]()
  return async () => numberOf((await items.next()).value)
}

describe.each(Object.entries(KINDS))('a listener for %s', (_, listen) => {
  it('resumes without a gap or a repeat, across streams, connections and peers', async () => {
    await using peers = await twoPeers()
    const { first, second, local, network } = peers
    const { channel, contract } = await peers.open()
    const options = { onReconnecting: vi.fn(), onReconnected: vi.fn() }
    let expected = network.channel('main').height
    const next = listen(channel, options)
    await contract.submit('put', 'a')
    expect(await next()).toBe(expected++)
    const callsAtStart = second.calls.filter((method) => method !== 'Identify').length
    const faults = [() => first.resetStreams(), () => first.disconnect(), () => first.stop()]
    for (const [i, fault] of faults.entries()) {
      fault()
      await local.submit('put', 'b')
      await local.submit('put', 'c')
      expect([await next(), await next()]).toEqual([expected++, expected++])
      expect(options.onReconnected).toHaveBeenCalledTimes(i + 1)
      expect(second.calls.filter((method) => method !== 'Identify').length > callsAtStart).toBe(i === 2)
    }
    second.stop()
    options.onReconnecting.mockClear()
    const afterOutage = next()
    await local.submit('put', 'd')
    await expect
      .poll(() => options.onReconnecting)
      .toHaveBeenCalledWith(expect.objectContaining({ code: 'EVENTS_UNAVAILABLE' }), 3)
    await first.start()
    expect(await afterOutage).toBe(expected)
  })

  it('fixes its start when it opens, and so misses nothing although it has had no event', async () => {
    await using peers = await twoPeers()
    const { first, second, local, network } = peers
    const start = network.channel('main').height
    const next = listen((await peers.open()).channel, { onReconnecting() {} })
    await expect.poll(() => first.calls.filter((method) => method !== 'Identify')).toHaveLength(5)
    first.stop()
    second.stop()
    await local.submit('put', 'a')
    await second.start()
    expect(await next()).toBe(start)
  })

  it('fails if it resumes in a ledger with the same first block and another history', async () => {
    await using peers = await twoPeers({ seed: 'same' })
    await using restored = await twoPeers({ seed: 'same' })
    const next = listen((await peers.open({}, [peers.first.endpoint, restored.first.endpoint])).channel, {
      startBlock: peers.network.channel('main').height,
    })
    await peers.local.submit('put', 'a', { nonce: new Uint8Array(24) })
    await next()
    peers.first.stop()
    await restored.local.submit('put', 'b')
    await restored.local.submit('put', 'c')
    await expect(next()).rejects.toMatchObject({ code: 'EVENTS_WRONG_LEDGER' })
  })

  it('fails if it resumes in another ledger', async () => {
    await using peers = await twoPeers({ seed: 'same' })
    // The same members, but another first block.
    await using other = await twoPeers({
      seed: 'same',
      channels: { main: { acls: { 'qscc/GetChainInfo': '/Channel/Application/Writers' } } },
    })
    const next = listen((await peers.open({}, [peers.first.endpoint, other.first.endpoint])).channel, {
      startBlock: peers.network.channel('main').height,
    })
    await peers.local.submit('put', 'a')
    await next()
    peers.first.stop()
    await other.local.submit('put', 'b')
    await other.local.submit('put', 'c')
    await expect(next()).rejects.toMatchObject({ code: 'EVENTS_WRONG_LEDGER' })
  })
})

it('resumes in the middle of a block', async () => {
  await using peers = await twoPeers()
  const { channel, contract } = await peers.open()
  const events = channel.chaincodeEvents('records')
  const keys = Array.from({ length: 40 }, (_, i) => String(i))
  await Promise.all(keys.map((key) => contract.submit('put', key)))
  const seen: string[] = []
  const blocks = new Set<number>()
  for await (const { payload, blockNumber } of events) {
    blocks.add(blockNumber)
    if (seen.push(text(payload)) === keys.length) break
    if (seen.length % 3 === 0) peers.first.disconnect()
  }
  expect(blocks.size).toBeLessThan(keys.length)
  expect(seen.toSorted()).toEqual(keys.toSorted())
})

it('ends when `onReconnecting` throws, and warns if there is none', async () => {
  await using peers = await twoPeers()
  const { gateway, channel } = await peers.open()
  peers.first.stop()
  peers.second.stop()
  const onReconnecting = (error: HeddleError, attempt: number) => {
    if (attempt === 2) throw error
  }
  await expect(KINDS.events(channel, { startBlock: 0, onReconnecting })()).rejects.toMatchObject({ code: 'EVENTS_UNAVAILABLE' })
  const waiting = channel.blockEvents({ startBlock: 0 })[Symbol.asyncIterator]().next()
  expect(await once(process, 'warning')).toMatchObject([{ name: 'EventsWarning', code: 'EVENTS_UNAVAILABLE' }])
  gateway.close()
  expect(await waiting).toMatchObject({ done: true })
})

it('ends with a refusal once its identity is revoked', async () => {
  await using peers = await twoPeers()
  const { channel, contract } = await peers.open()
  const next = KINDS.events(channel, {})
  await contract.submit('put', 'a')
  await next()
  await peers.network.channel('main').revoke('Org1', 'client')
  await expect(next()).rejects.toMatchObject({ code: 'EVENTS_REFUSED' })
})

it('fixes its start and names its ledger although the first peer lacks the channel', async () => {
  await using peers = await twoPeers({ seed: 'same' })
  await using without = await twoPeers({ seed: 'same', channels: { other: {} } })
  const { channel } = await peers.open({}, [without.first.endpoint, peers.first.endpoint])
  const checkpoint = inMemoryCheckpointer()
  const start = peers.network.channel('main').height
  const next = KINDS.events(channel, { checkpoint })
  await expect.poll(() => peers.first.calls).toContain('ChaincodeEvents')
  peers.first.disconnect()
  await peers.local.submit('put', 'a')
  expect(await next()).toBe(start)
  expect(checkpoint.read().position).toMatch(/^\d+:::[0-9a-f]{64}/)
})

it('follows the calls of its gateway to the next peer', async () => {
  await using networks = await withStuckCopy()
  const { peers, stuck } = networks
  const { channel, contract } = await peers.open({ session: false }, [stuck.first.endpoint, peers.first.endpoint])
  const start = peers.network.channel('main').height
  const first = KINDS.blocks(channel, { startBlock: start })()
  await expect.poll(() => stuck.first.calls.filter((method) => method === 'Deliver')).toHaveLength(2)
  stuck.first.statuses.set('Endorse', Status.UNAVAILABLE)
  await contract.submit('put', 'a')
  expect(await first).toBe(start)
})

it('starts at the greatest height of its trusted peers', async () => {
  await using networks = await withStuckCopy()
  const { peers, stuck: behind } = networks
  await peers.local.submit('put', 'old')
  behind.first.statuses.set('ChaincodeEvents', Status.UNAVAILABLE)
  const streams = () => peers.first.calls.filter((method) => method === 'ChaincodeEvents').length
  const blocksBeforeStart = async () => {
    const { gateway, channel } = await peers.open({ trustedPeers: 'all' }, [behind.first.endpoint, peers.first.endpoint])
    const [start, before] = [peers.network.channel('main').height, streams()]
    const next = KINDS.events(channel, {})
    await vi.waitUntil(() => streams() > before, { timeout: 60_000 })
    await peers.local.submit('put', 'new')
    return start - (await next().finally(() => gateway.close()))
  }
  // The other peers have only a moment to answer, which a slow machine can miss.
  await expect.poll(blocksBeforeStart).toBe(0)
})

it('gives a start position on a peer that has only a snapshot', async () => {
  await using peers = await twoPeers()
  const { network } = peers
  const snapshot = await network.peer('peer0.org1').snapshots('main').create()
  await network.organization('Org1').addPeer('peer2.org1', { snapshot })
  await using services = await serveFabric(network, { limits: { grace: 50 } })
  const { channel } = await peers.open({}, { address: services.address('peer2.org1')!, tls: false })
  const start = Promise.withResolvers<string>()
  const blocks = channel.blockEvents({ onPosition: start.resolve })[Symbol.asyncIterator]()
  const after = await start.promise
  await blocks.return!()
  await peers.local.submit('put', 'missed')
  for await (const { payload } of channel.chaincodeEvents('records', { after })) return expect(text(payload)).toBe('missed')
})
