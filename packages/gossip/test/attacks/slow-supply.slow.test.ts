// @module-tag extended
import { setTimeout as pause } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { PULL_PROTOCOL } from '../../src/anti-entropy/pull-protocol.ts'
import { PullAnswer, PullRequest } from '../../src/wire/messages.ts'
import { StandaloneOrderer, StandalonePeer } from '../standalone-peer.fixture.ts'
import { until } from './attacker.fixture.ts'

it('connects a leader to the orderers although another organization keeps supplying old blocks slowly', async () => {
  const orderer = new StandaloneOrderer()
  for (let i = 0; i < 2_000; i++) orderer.order()
  const mallory = await StandalonePeer.start('B/mallory', { orderer })
  await until('it has all blocks', () => mallory.chain.length === orderer.chain.length)
  const asked = await mallory.serve(PULL_PROTOCOL, async (stream) => {
    for await (const frame of stream.frames(1024)) {
      await pause(1_000)
      await stream.send(PullAnswer.encode({ block: orderer.chain[Number(PullRequest.decode(frame).from)]!.encode() }))
      return stream.end()
    }
  })
  const leader = await StandalonePeer.start('A/leader', {
    gossip: { leaders: ['A/leader'], bootstrap: ['/memory/B-mallory'] },
    orderer: {
      name: orderer.name,
      async *deliver(from, signal) {
        if (asked() === 0) throw new Error('the orderer is not reachable yet')
        yield* orderer.deliver(from, signal)
      },
    },
  })
  try {
    await until('the leader has all blocks', () => leader.chain.length === orderer.chain.length)
    expect(leader.status().blocks.pull).toBeGreaterThan(0)
  } finally {
    await Promise.all([leader.stop(), mallory.stop()])
  }
})
