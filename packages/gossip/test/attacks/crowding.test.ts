import { expect, it } from 'vitest'
import { createBinding } from '../../src/binding/binding.ts'
import { LINK_PROTOCOL } from '../../src/links/session.ts'
import { StandalonePeer, signAs } from '../standalone-peer.fixture.ts'
import { Attacker, ControlStream, until } from './attacker.fixture.ts'

it('keeps room for its own and other organizations while one member opens connection after connection', async () => {
  const peer = await StandalonePeer.start('A/peer', { gossip: { limits: { connections: 8 } } })
  const gossip = { bootstrap: ['/memory/A-peer'] }
  const toStop: { stop(): Promise<void> }[] = [peer, await StandalonePeer.start('B/early', { gossip })]
  const identity = Buffer.from('M/mallory')
  const signer = { mspId: 'M', identity, sign: (message: Uint8Array) => signAs(identity, message) }
  try {
    await until('the first honest peer is connected', () => peer.neighbors.includes('B/early'))
    const streams: ControlStream[] = []
    for (let i = 0; i < 12; i++) {
      const attacker = await Attacker.start()
      toStop.push(attacker)
      const link = await attacker.network.dial('/memory/A-peer', AbortSignal.timeout(60_000))
      const control = new ControlStream(link, await link.open(LINK_PROTOCOL, AbortSignal.timeout(60_000)))
      const about = { peer: attacker.network.self, node: 'M/mallory', addresses: [], notAfter: Date.now() + 600_000 }
      await control.send({ hello: await createBinding(signer, about) })
      await control.waitFor(({ hello }) => hello !== undefined)
      streams.push(control)
      await streams.at(-4)?.ended()
    }
    expect(peer.status().node.refused.dropped).toBe(9)
    toStop.push(await StandalonePeer.start('A/late', { gossip }), await StandalonePeer.start('C/late', { gossip }))
    await until('all honest peers are connected', () => peer.neighbors.join() === 'A/late,B/early,C/late')
  } finally {
    for (const each of toStop.reverse()) await each.stop()
  }
})
