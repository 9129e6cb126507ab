import type { Dissemination, PeerChannelHost } from '@heddle/api/dissemination'
import { Block } from '@heddle/api/ledger'
import { createNetwork, definePlugin, type Network } from '@heddle/sdk'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { asset, BOTH, text } from '../support/network/asset.fixture.ts'

/** Runs before each block is delivered to a peer, so that the test can pass blocks to preverify. */
let beforeBlock: (host: PeerChannelHost, next: Block) => void
let hosts: PeerChannelHost[]
let network: Network

/** A direct deliver plugin that lets the test preverify blocks. */
const preverifying = definePlugin<'dissemination'>({
  name: 'preverifying',
  provides: 'dissemination',
  capabilities: {},
  create: (): Dissemination => {
    const ended = new AbortController()
    const running: Promise<void>[] = []
    const run = async (host: PeerChannelHost): Promise<void> => {
      const [orderer] = host.orderers()
      for await (const block of orderer!.deliver(host.height, ended.signal)) {
        beforeBlock(host, block)
        expect(await host.receive(block, orderer!.name)).toBe('accepted')
      }
    }
    return {
      async start() {},
      async join(host) {
        hosts.push(host)
        running.push(run(host))
      },
      async leave() {},
      async stop() {
        ended.abort()
        await Promise.all(running)
      },
      status: () => ({}),
    }
  },
})

beforeEach(async () => {
  beforeBlock = () => {}
  hosts = []
  network = await createNetwork({
    organizations: ['Org1', 'Org2'],
    dissemination: preverifying,
    chaincodes: { asset: { chaincode: asset, endorsement: BOTH } },
  })
})
afterEach(() => network.stop())

const contract = () => network.gateway('Org1').contract('asset')

/** Returns a block with the same header and one changed data byte. */
const forged = ({ header, data, metadata }: Block): Block => {
  const [first, ...others] = metadata.map((bytes) => Uint8Array.from(bytes))
  first![first!.length - 1]! ^= 1
  return Block.of(header, data, [first!, ...others])
}

it('commits a preverified block once, and only when it is delivered', async () => {
  const shown: boolean[] = []
  beforeBlock = (host, next) => {
    host.preverify(next)
    shown.push(host.height > next.number)
    host.preverify(next)
  }
  for (const value of ['1', '2', '3']) await contract().submit('put', 'a', value)
  expect(text(await contract().evaluate('get', 'a'))).toBe('3')
  expect(shown.length).toBeGreaterThanOrEqual(6)
  expect(shown).not.toContain(true)
})

it('accepts the genuine block after a forged one was preverified', async () => {
  beforeBlock = (host, next) => host.preverify(forged(next))
  await contract().submit('put', 'a', '1')
  expect(text(await contract().evaluate('get', 'a'))).toBe('1')
})

it('rejects a forged block after the genuine one was preverified', async () => {
  const verdicts: Promise<string>[] = []
  beforeBlock = (host, next) => {
    host.preverify(next)
    verdicts.push(host.receive(forged(next), 'a liar'))
  }
  await contract().submit('put', 'a', '1')
  expect(new Set(await Promise.all(verdicts))).toEqual(new Set(['refused']))
})

it('discards preverification results when the configuration changes', async () => {
  const preverified = new Set<number>()
  beforeBlock = (host, next) => {
    host.preverify(next)
    preverified.add(next.number)
  }
  const before = network.channel('main').height
  await network.channel('main').setBatchTimeout(7)
  await contract().submit('put', 'a', '1')
  expect([...preverified]).toEqual([before, before + 1])
  expect(text(await contract().evaluate('get', 'a'))).toBe('1')
})

it('ignores preverify for out-of-order blocks and on a stopped peer', async () => {
  const blocks: Block[] = []
  beforeBlock = (host, next) => {
    for (const old of blocks) host.preverify(old)
    blocks.push(next)
  }
  for (const value of ['1', '2']) await contract().submit('put', 'a', value)
  await network.stop()
  for (const host of hosts) for (const block of blocks) host.preverify(block)
})
