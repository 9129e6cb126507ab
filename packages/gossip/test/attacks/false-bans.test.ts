// Attacks that try to get an honest peer banned for what it passes on.

import { afterEach, expect, it } from 'vitest'
import { createBinding } from '../../src/binding/binding.ts'
import { createClaim } from '../../src/election/claim.ts'
import { LINK_PROTOCOL } from '../../src/links/session.ts'
import type { GossipOptions } from '../../src/options.ts'
import { claimMessage } from '../../src/relay/relay.ts'
import { LinkMessage } from '../../src/wire/messages.ts'
import { STANDALONE_CHANNEL, StandalonePeer, signAs } from '../standalone-peer.fixture.ts'
import { Attacker, until } from './attacker.fixture.ts'

const toStop: { stop(): Promise<void> }[] = []
afterEach(async () => {
  for (const each of toStop.splice(0).reverse()) await each.stop()
})

async function start(name: string, gossip: GossipOptions = {}): Promise<StandalonePeer> {
  const peer = await StandalonePeer.start(name, { gossip: { scope: 'channel', leaders: ['nobody'], ...gossip } })
  toStop.push(peer)
  return peer
}

function signerOf(name: string) {
  const identity = Buffer.from(name)
  return { mspId: name.split('/')[0]!, identity, sign: (message: Uint8Array) => signAs(identity, message) }
}

const claim = async (name: string, madeAt: number, node = name): Promise<Uint8Array> =>
  claimMessage(await createClaim(signerOf(name), STANDALONE_CHANNEL, { node, madeAt, resigns: false }))

/** Sends messages, and waits until the peer has seen them all or has disconnected the sender. */
async function send(from: StandalonePeer, to: StandalonePeer, messages: readonly Uint8Array[]): Promise<void> {
  for (const [i, message] of [...messages, await claim('Z/last', Date.now())].entries()) {
    await from.publish(message)
    if (i % 50 === 0) await new Promise(setImmediate)
  }
  await until('the last one has arrived', () => to.verified.has('Z/last') || !to.neighbors.includes(from.node))
}

it.each([
  ['it ignores', 0],
  ['have become stale', 100_000],
])("does not ban a neighbor for another signer's claims that %s", async (_, age) => {
  const peer = await start('A/peer')
  const forwarder = await start('A/forwarder', { bootstrap: ['/memory/A-peer'] })
  await until('they are connected', () => peer.status().mesh === 1 && forwarder.status().mesh === 1)
  const madeAt = Date.now() - age
  await send(forwarder, peer, await Promise.all(Array.from({ length: 3_000 }, (_, i) => claim('M/mallory', madeAt, `${i}`))))
  expect(peer.neighbors).toEqual(['A/forwarder'])
})

it('forwards few claims of another organization, however many certificates it has', async () => {
  const peer = await start('A/peer')
  const bootstrap = ['/memory/A-peer']
  const mallory = await start('M/mallory', { bootstrap, neighbors: { others: 1 } })
  const behind = await start('A/behind', { bootstrap, neighbors: { others: 0 } })
  await until('all are connected', () => peer.status().mesh === 2 && mallory.status().mesh === 1 && behind.status().mesh === 1)

  for (let i = 0; i < 400; i++) await mallory.publish(await claim(`M/${i}`, Date.now()))
  await mallory.publish(await claim('Y/honest', Date.now()))
  await until("another organization's claim was forwarded", () => behind.verified.has('Y/honest'))
  expect(behind.verified.size).toBeLessThan(200)
})

it('does not pass on bindings that would make its message too large', async () => {
  const peer = await start('A/peer')
  for (const name of ['M/1', 'M/2']) {
    const attacker = await Attacker.start()
    toStop.push(attacker)
    const signer = signerOf(name)
    const about = { peer: attacker.network.self, node: name, addresses: [], notAfter: Date.now() + 600_000 }
    const { statement: plain } = await createBinding(signer, about)
    // An unknown field of 48 KiB.
    const statement = Buffer.concat([plain, Buffer.of(0x7a, 0x80, 0x80, 0x03), Buffer.alloc(48 * 1024)])
    const signature = signer.sign(Buffer.concat([Buffer.from('heddle/gossip/binding/1\n'), statement]))
    const link = await attacker.network.dial('/memory/A-peer', AbortSignal.timeout(60_000))
    const stream = await link.open(LINK_PROTOCOL, AbortSignal.timeout(60_000))
    await stream.send(LinkMessage.encode({ hello: { statement, signature } }))
    await stream.send(LinkMessage.encode({ state: { channels: [{ channel: STANDALONE_CHANNEL, height: 0 }] } }))
    await until('the attacker is a neighbor', () => peer.neighbors.includes(name))
  }
  const other = await start('A/other', { bootstrap: ['/memory/A-peer'] })
  const refused = () => other.status().node.refused
  await until('they exchange messages', () => other.status().mesh === 1 || Object.keys(refused()).length > 0)
  expect(refused()).toEqual({})
})
