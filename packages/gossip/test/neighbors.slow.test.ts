import { sha256 } from '@heddle/api/model'
import { afterEach, describe, expect, it } from 'vitest'
import { createBinding } from '../src/binding/binding.ts'
import { LINK_PROTOCOL } from '../src/links/session.ts'
import type { FrameStream, Link } from '../src/network.ts'
import { LinkMessage } from '../src/wire/messages.ts'
import { Attacker, heldMegabytes, until } from './attacks/attacker.fixture.ts'
import { STANDALONE_CHANNEL, StandaloneOrderer, StandalonePeer, signAs } from './standalone-peer.fixture.ts'

const toStop: { stop(): Promise<void> }[] = []
afterEach(async () => {
  for (const each of toStop.splice(0).reverse()) await each.stop()
})

async function start(...about: Parameters<typeof StandalonePeer.start>): Promise<StandalonePeer> {
  const peer = await StandalonePeer.start(...about)
  toStop.push(peer)
  return peer
}

const TCP = { listen: ['/ip4/127.0.0.1/tcp/0'] }
const portOf = (peer: StandalonePeer): number => Number(/tcp\/(\d+)/.exec(peer.network!.addresses()[0]!)![1])

describe('a peer without neighbors', () => {
  it('finds an anchor peer of the channel config, including one that is added later', async () => {
    const anchor = await start('A/anchor', { gossip: TCP })
    const endpoint = { mspId: 'A', host: '127.0.0.1', port: portOf(anchor) }
    const early = await start('A/early', { gossip: TCP, anchors: [endpoint] })
    const late = await start('A/late', { gossip: TCP })
    await until('the first is connected', () => early.neighbors.includes('A/anchor'))
    expect(late.neighbors).toEqual([])
    late.anchors = [endpoint]
    late.configure()
    await until('all three know each other', () => [anchor, early, late].every(({ neighbors }) => neighbors.length === 2))
  })

  it('forgets an anchor peer that is removed from the channel config', async () => {
    const peer = await start('A/peer', { gossip: TCP, anchors: [{ mspId: 'A', host: '127.0.0.1', port: 1 }] })
    expect(peer.status().node.knownAddresses).toBe(1)
    peer.anchors = []
    peer.configure()
    await until('it is forgotten', () => peer.status().node.knownAddresses === 0, 20_000)
  })

  it('connects to peers that it learns of by peer exchange', async () => {
    const hub = await start('A/hub')
    const gossip = { bootstrap: ['/memory/A-hub'] }
    const all = [hub, await start('A/one', { gossip }), await start('A/two', { gossip }), await start('B/three', { gossip })]
    await until('all know each other', () => all.every(({ neighbors }) => neighbors.length === 3))
  })
})

/** A scripted member that follows the protocol as far as the test allows, and counts how often it is dialed. */
class ScriptedPeer {
  readonly attacker: Attacker
  readonly streams: FrameStream[] = []
  readonly links: Link[] = []

  private constructor(attacker: Attacker) {
    this.attacker = attacker
  }

  /** @param others extra addresses that it claims as its own */
  static async start(height = 0, others: readonly string[] = []): Promise<ScriptedPeer> {
    const scripted = new ScriptedPeer(await Attacker.start())
    toStop.push(scripted.attacker)
    const { network } = scripted.attacker
    const identity = Buffer.from('A/odd')
    const addresses = [...network.addresses(), ...others]
    const about = { peer: network.self, node: 'A/odd', addresses, notAfter: Date.now() + 60_000 }
    const hello = await createBinding({ mspId: 'A', identity, sign: (message) => signAs(identity, message) }, about)
    await network.serve(LINK_PROTOCOL, 4, (link, stream) => {
      scripted.streams.push(stream)
      scripted.links.push(link)
      void (async () => {
        for await (const frame of stream.frames(1 << 20))
          if (LinkMessage.decode(frame).hello !== undefined) {
            await stream.send(LinkMessage.encode({ hello }))
            await stream.send(LinkMessage.encode({ state: { channels: [{ channel: STANDALONE_CHANNEL, height }] } }))
          }
      })().catch(() => {})
    })
    return scripted
  }

  get address(): string {
    return this.attacker.network.addresses()[0]!.replace(/\/p2p\/.*$/, '')
  }

  /** Keeps sending heartbeats, like an honest peer. */
  talk(): void {
    const timer = setInterval(() => {
      const state = { channels: [{ channel: STANDALONE_CHANNEL, height: 0 }] }
      for (const stream of this.streams) stream.send(LinkMessage.encode({ state })).catch(() => {})
    }, 50)
    toStop.push({ stop: async () => clearInterval(timer) })
  }
}

const MESHSUB = `/heddle/${Buffer.from(sha256(Buffer.from(`heddle/1/${STANDALONE_CHANNEL}/A`)))
  .toString('hex')
  .slice(0, 32)}/meshsub/1.2.0`

/** Returns a gossipsub RPC that subscribes to the topic and grafts the other side into the mesh. */
function subscription(): Uint8Array {
  const bytes = (field: number, value: Uint8Array): Buffer =>
    Buffer.concat([Buffer.from([(field << 3) | 2, value.length]), value])
  const topic = Buffer.from(`heddle/1/${STANDALONE_CHANNEL}/A`)
  const body = Buffer.concat([
    bytes(1, Buffer.concat([Buffer.from([8, 1]), bytes(2, topic)])),
    bytes(3, bytes(3, bytes(1, topic))),
  ])
  return Buffer.concat([Buffer.from([body.length]), body])
}

describe('a peer', () => {
  it('can leave and rejoin a channel without leaking state', async () => {
    const orderer = new StandaloneOrderer()
    const stays = await start('A/stays', { orderer })
    const goes = await start('A/goes', { gossip: { bootstrap: ['/memory/A-stays'] } })
    for (let i = 0; i < 3; i++) {
      await until('they are in one mesh', () => stays.status().mesh === 1 && goes.status().mesh === 1)
      orderer.order()
      await until('the block came', () => goes.chain.length === orderer.chain.length)
      await goes.leave()
      await until('it is gone', () => stays.neighbors.length === 0)
      await goes.join()
    }
    expect(goes.topics.size).toBe(1)
  })

  it('can be restarted on the same address after it failed to sign its binding', async () => {
    const peer = new StandalonePeer('A/peer')
    toStop.push(peer)
    peer.cannotSign = true
    await expect(peer.join()).rejects.toThrow('no key')
    peer.cannotSign = false
    await peer.join()
  })
})

describe('a neighbor', () => {
  it('stays within the rate limit at the configured heartbeat interval', async () => {
    const gossip = { antiEntropy: { interval: 10 } }
    const peer = await start('A/peer', { gossip })
    const other = await start('A/other', { gossip: { ...gossip, bootstrap: ['/memory/A-peer'] } })
    await until('they are connected', () => peer.neighbors.length === 1)
    const begin = performance.now()
    await until('some time has passed', () => performance.now() > begin + 8_000 || peer.neighbors.length === 0)
    expect([peer, other].map((each) => each.status().node.refused)).toEqual([{}, {}])
  })

  it('is not treated as flooding when ten seconds of its messages arrive together after a pause', async () => {
    const scripted = await ScriptedPeer.start()
    await scripted.attacker.network.serve(MESHSUB, 4, () => {})
    const peer = await start('A/peer', { gossip: { bootstrap: [scripted.address], antiEntropy: { interval: 1_000 } } })
    await until('they are connected', () => peer.neighbors.length === 1)
    // Twenty blocks per second, with a state update for each.
    const [stream] = scripted.streams
    for (let i = 0; i < 250; i++)
      await stream!.send(LinkMessage.encode({ state: { channels: [{ channel: STANDALONE_CHANNEL, height: 0, checked: i }] } }))
    await stream!.send(LinkMessage.encode({ state: { channels: [] } }))
    await until('all were read', () => peer.neighbors.length === 0)
    expect(peer.status().node.refused).toEqual({})
  })

  it('is redialed after it was down', async () => {
    const listen = ['/memory/comes-back']
    const first = await StandalonePeer.start('A/goes', { gossip: { listen } })
    const other = await start('A/stays', { gossip: { bootstrap: listen } })
    await until('they are connected', () => other.neighbors.length === 1)
    await first.stop()
    await until('it is gone', () => other.neighbors.length === 0)
    await start('A/goes', { gossip: { listen } })
    await until('they are connected again', () => other.neighbors.length === 1)
  })

  it('cannot block another peer by claiming its address', async () => {
    const scripted = await ScriptedPeer.start(0, ['/memory/A-late'])
    scripted.talk()
    const peer = await start('A/peer', { gossip: { bootstrap: [scripted.address, '/memory/A-late'] } })
    await until('it is a neighbor', () => peer.neighbors.length === 1)
    await start('A/late')
    await until('the other one as well', () => peer.neighbors.includes('A/late'))
  })

  it('is disconnected and redialed when it stops accepting messages', async () => {
    const scripted = await ScriptedPeer.start()
    scripted.talk()
    // gossipsub opens its stream only once, so a peer that closes it receives nothing more.
    await scripted.attacker.network.serve(MESHSUB, 4, (_link, stream) => stream.abort())
    const peer = await start('A/peer', { gossip: { bootstrap: [scripted.address] } })
    await until('it was dialed again', () => scripted.streams.length >= 2)
    expect(peer.status().node.refused).toMatchObject({ dropped: expect.any(Number) })
  })

  it('that does not read fills a bounded queue, and is then disconnected and redialed', async () => {
    const scripted = await ScriptedPeer.start()
    scripted.talk()
    const { network } = scripted.attacker
    await network.serve(MESHSUB, 4, () => {})
    const orderer = new StandaloneOrderer()
    const peer = await start('A/peer', { orderer, gossip: { bootstrap: [scripted.address], leaders: ['A/peer'] } })
    await until('they are connected', () => peer.neighbors.length === 1 && scripted.streams.length === 1)
    const stream = await scripted.attacker.raw(scripted.links[0]!, MESHSUB)
    stream.send(subscription())
    await until('it is in the mesh', () => peer.status().mesh === 1)
    const before = heldMegabytes()
    for (let i = 0; i < 60 && scripted.streams.length < 2; i++) {
      orderer.order(1024 * 1024)
      await until('the block is there', () => peer.chain.length === orderer.chain.length)
      // Memory that the chain itself holds does not count.
      expect(heldMegabytes() - before - peer.chain.length).toBeLessThan(80)
    }
    await until('it was dialed again', () => scripted.streams.length >= 2)
  })

  it('is disconnected and redialed when its heartbeats stop', async () => {
    const scripted = await ScriptedPeer.start()
    await scripted.attacker.network.serve(MESHSUB, 4, () => {})
    const peer = await start('A/peer', { gossip: { bootstrap: [scripted.address] } })
    await until('it was dialed again', () => scripted.streams.length >= 2)
    expect(peer.status().node.refused).toMatchObject({ dropped: 1 })
  })

  it('is disconnected and rejected once its certificate expires', async () => {
    const gossip = { bootstrap: ['/memory/A-peer'] }
    const peer = await StandalonePeer.start('A/peer')
    toStop.push(peer)
    const hour = 3_600_000
    peer.expiresAt.set('A/other', Date.now() + hour)
    const other = await start('A/other', { gossip })
    await until('they are connected', () => peer.neighbors.length === 1)
    peer.skew = 2 * hour
    await until('it is disconnected', () => peer.neighbors.length === 0)
    await until('it tried again and was refused', () => (peer.status().node.refused.GOSSIP_BAD_BINDING ?? 0) > 2)
    expect(peer.neighbors).toEqual([])
    expect(other.neighbors).toEqual([])
  })

  it('is rejected if its certificate is revoked during the handshake', async () => {
    const peer = await start('A/peer')
    peer.verifying = (identity) => {
      if (identity !== 'A/other') return
      peer.nonMembers.add(identity)
      peer.configure()
    }
    await start('A/other', { gossip: { bootstrap: ['/memory/A-peer'] } })
    await until('it was refused', () => peer.neighbors.length > 0 || (peer.status().node.refused.GOSSIP_NOT_A_MEMBER ?? 0) > 0)
    expect(peer.neighbors).toEqual([])
  })

  it('is disconnected immediately when its organization is removed from the channel', async () => {
    const gossip = { bootstrap: ['/memory/A-peer'] }
    const peer = await StandalonePeer.start('A/peer', { gossip: { scope: 'channel' } })
    toStop.push(peer)
    await start('B/other', { gossip: { ...gossip, scope: 'channel' } })
    await until('they are connected', () => peer.neighbors.length === 1 && peer.status().mesh === 1)
    peer.nonMembers.add('B/other')
    peer.configure()
    expect(peer.neighbors).toEqual([])
    expect(peer.status().mesh).toBe(0)
  })
})
