import { Block } from '@heddle/api/ledger'
import { createNetwork, defineChaincode } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { PULL_PROTOCOL } from '../src/anti-entropy/pull-protocol.ts'
import gossip from '../src/index.ts'
import { MIN_PULL_BYTES } from '../src/limits/limits.ts'
import { PullAnswer, TopicMessage } from '../src/wire/messages.ts'
import { until } from './attacks/attacker.fixture.ts'
import { blockAfter, StandaloneOrderer, StandalonePeer } from './standalone-peer.fixture.ts'

const filler = defineChaincode({
  fill: async (stub, megabytes) => {
    await stub.putState('large', Buffer.alloc(Number(megabytes) * 1024 * 1024, 7))
    return 'done'
  },
})

it('announces, pulls, forwards and commits a block that is too large to gossip', async () => {
  const network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 3 }],
    base: import.meta.url,
    dissemination: { use: gossip, options: { transport: 'memory', leaders: ['peer0.org1'] } },
    chaincodes: { filler: { chaincode: filler } },
    log: { level: 'silent' },
  })
  try {
    const contract = network.gateway('Org1').contract('filler')
    for (const megabytes of ['1', '6']) await contract.submit('fill', megabytes)
    const height = Math.max(...network.peers.map((peer) => peer.height('main')))
    await Promise.all(network.peers.map((peer) => peer.reach('main', height)))
    expect(new Set(network.peers.map((peer) => peer.commitHash('main'))).size).toBe(1)
    const last = (await network.peer('peer2.org1').block('main', height - 1))!
    expect(last.encode().length).toBeGreaterThan(6 * 1024 * 1024)
    for (const name of ['peer1.org1', 'peer2.org1']) {
      const { blocks } = network.peer(name).status().channels[0]!.dissemination as { blocks: { orderer: number } }
      expect(blocks.orderer).toBe(0)
    }
  } finally {
    await network.stop()
  }
})

it('gets a large block from others when its announcer does not serve it', async () => {
  const orderer = new StandaloneOrderer()
  const leader = await StandalonePeer.start('A/leader', { orderer, gossip: { leaders: ['A/leader'] } })
  const gossip = { leaders: ['A/leader'], bootstrap: ['/memory/A-leader'] }
  const liar = await StandalonePeer.start('A/liar', { gossip })
  const peer = await StandalonePeer.start('A/peer', { gossip: { ...gossip, bootstrap: ['/memory/A-leader', '/memory/A-liar'] } })
  try {
    await until('all are connected', () => [leader, liar, peer].every((each) => each.status().mesh === 2))
    // The attacker announces the next block early, with a signed header, and never answers requests for it.
    const asked = await liar.stall(PULL_PROTOCOL)
    const next = blockAfter(orderer.chain, 5 * 1024 * 1024)
    const header = Block.of(next.header, [], next.metadata)
    await liar.publish(TopicMessage.encode({ announced: header.encode(), size: next.encode().length, origin: 'x' }))
    await until('it received a request', () => asked() > 0)
    orderer.order(5 * 1024 * 1024)
    await until('the others have it', () => peer.chain.length === 2 && leader.chain.length === 2)
  } finally {
    await Promise.all([peer, liar, leader].map((each) => each.stop()))
  }
})

it('stops fetching from an announcer that trickles a large block once the block has arrived', async () => {
  const orderer = new StandaloneOrderer()
  const peer = await StandalonePeer.start('A/peer', { orderer, gossip: { leaders: ['A/peer'] } })
  const trickler = await StandalonePeer.start('A/trickler', { gossip: { leaders: ['A/peer'], bootstrap: ['/memory/A-peer'] } })
  try {
    await until('they are connected', () => [peer, trickler].every((each) => each.status().mesh === 1 && each.chain.length === 1))
    const next = blockAfter(orderer.chain, 5 * 1024 * 1024)
    const { length } = next.encode()
    const asked = await trickler.serve(PULL_PROTOCOL, async (stream) => {
      await new Promise((resolve) => setTimeout(resolve, 100))
      await stream.send(PullAnswer.encode({ part: new Uint8Array(MIN_PULL_BYTES), total: length }))
      stream.end()
    })
    const header = Block.of(next.header, [], next.metadata)
    await trickler.publish(TopicMessage.encode({ announced: header.encode(), size: length, origin: 'x' }))
    await until('it receives repeated requests', () => asked() > 10)
    orderer.order(5 * 1024 * 1024)
    await until('the block came from elsewhere', () => peer.chain.length === 2)
    let before = -1
    const isQuiet = (): boolean => before === asked()
    for (let i = 0; i < 20 && !isQuiet(); i++) {
      before = asked()
      await new Promise((resolve) => setTimeout(resolve, 300))
    }
    expect(isQuiet()).toBe(true)
  } finally {
    await Promise.all([peer, trickler].map((each) => each.stop()))
  }
})
