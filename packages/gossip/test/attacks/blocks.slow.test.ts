// @module-tag extended

import { Block } from '@heddle/api/ledger'
import { afterEach, expect, it } from 'vitest'
import { PULL_PROTOCOL } from '../../src/anti-entropy/pull-protocol.ts'
import { blockMessage } from '../../src/relay/relay.ts'
import { PullAnswer, TopicMessage } from '../../src/wire/messages.ts'
import { Attacker, CHANNEL, heldMegabytes, Target, until, VICTIM } from './attacker.fixture.ts'

const toStop: { stop(): Promise<void> }[] = []
afterEach(async () => {
  for (const each of toStop.splice(0).reverse()) await each.stop()
})

const MAX_INLINE_BYTES = 3.5 * 1024 * 1024

/** Starts an attacker that is a member of Org1 and has joined the channel's topic. */
async function inside(height?: number) {
  const target = await Target.start()
  toStop.push(target)
  const attacker = await Attacker.start()
  toStop.push(attacker)
  const mallory = await target.network.organization('Org1').enroll('mallory', { role: 'peer' })
  await target.submit(3)
  const spy = await attacker.infiltrate(target, mallory, height)
  return { target, attacker, spy, mallory }
}

/** Returns a forgery of the victim's next block: correctly linked and hashed, but unsigned. */
async function forged(target: Target, number?: number): Promise<Block> {
  const peer = target.network.peer(VICTIM)
  const tip = (await peer.block(CHANNEL, peer.height(CHANNEL) - 1))!
  return Block.create(number ?? tip.number + 1, tip.hash(), tip.data).withMetadata({ 0: tip.metadata[0]! })
}

const message = (block: Block): Uint8Array => blockMessage(block, MAX_INLINE_BYTES, 'x', 0)

it('bans the sender of a forged block, which does not shadow the real one', async () => {
  const { target, attacker, spy, mallory } = await inside()
  const block = await forged(target)
  await spy.topic.publish(message(block))
  await spy.ended()
  expect(target.status().node.refused).toMatchObject({ misbehaved: 1 })
  // The ban applies to the member, so another libp2p key does not help.
  const again = await Attacker.start()
  toStop.push(again)
  const second = await again.connect(target, await again.hello(mallory))
  await second.ended()
  expect(second.messages).toEqual([])
  await target.isUnaffected()
  void attacker
})

it.each([
  ['garbage', () => Uint8Array.from({ length: 500 }, (_, i) => (i * 7) % 256)],
  ['an empty message', () => new Uint8Array(0)],
  ['a malformed block', () => TopicMessage.encode({ block: Uint8Array.of(255, 255, 255) })],
  ['a malformed claim', () => TopicMessage.encode({ claim: { statement: Uint8Array.of(9), signature: Uint8Array.of(9) } })],
  [
    'an announcement of an oversized block',
    () => TopicMessage.encode({ announced: Block.create(4, new Uint8Array(32), []).encode(), size: 2 ** 31 }),
  ],
])('disconnects the sender of %s', async (_what, make) => {
  const { target, spy } = await inside()
  await spy.topic.publish(make())
  await spy.ended()
  await target.isUnaffected()
})

it('tolerates a message type of a later release', async () => {
  const { target, spy } = await inside()
  // Field 99, one byte.
  for (let i = 0; i < 20; i++) await spy.topic.publish(Uint8Array.of(0x9a, 0x06, 1, i))
  await target.isUnaffected()
  expect([spy.closed, target.status().node.refused.misbehaved]).toEqual([false, undefined])
})

it('ignores old blocks, and disconnects a peer that floods them', async () => {
  const { target, spy } = await inside()
  const blocks = await Promise.all([0, 1, 2].map((number) => target.network.peer(VICTIM).block(CHANNEL, number)))
  const before = target.status().blocks
  // Each message is new to gossipsub, because the fields around the block differ.
  let sent = 0
  const publish = async (): Promise<void> => {
    const block = blocks[sent % 3]!
    await spy.topic.publish(TopicMessage.encode({ block: block.encode(), origin: `${sent++}` }))
  }
  for (let i = 0; i < 50; i++) await publish()
  await target.isUnaffected()
  expect(spy.closed).toBe(false)
  while (!spy.closed && sent < 20_000) {
    await publish()
    if (sent % 50 === 0) await new Promise(setImmediate)
  }
  await spy.ended()
  expect(target.status().blocks.orderer + target.status().blocks.gossip).toBeGreaterThanOrEqual(before.orderer + before.gossip)
  await target.isUnaffected()
})

it('does not retain future blocks, however many arrive', async () => {
  const { target, spy } = await inside()
  const before = heldMegabytes()
  const filler = new Uint8Array(1024 * 1024)
  for (let i = 0; i < 80 && !spy.closed; i++) {
    const block = Block.create(
      i % 2 === 0 ? 1_000_000 + i : target.network.peer(VICTIM).height(CHANNEL) + 2 + (i % 20),
      new Uint8Array(32),
      [filler],
    )
    await spy.topic.publish(message(block.withMetadata({ 4: Uint8Array.of(i % 256, i >> 8) })))
    await new Promise(setImmediate)
  }
  const { early } = target.status()
  expect(early).toBeLessThanOrEqual(32)
  await target.isUnaffected()
  await until('out-of-order blocks are released', () => target.status().early === 0)
  // The in-process attacker also retains what it sent for a while.
  await until('memory is free again', () => heldMegabytes() - before < 48)
})

it('closes the stream on an oversized message and keeps running', async () => {
  const { target, spy } = await inside()
  await spy.topic.publish(TopicMessage.encode({ block: new Uint8Array(5 * 1024 * 1024) }))
  await target.isUnaffected()
  expect(target.status().waiting).toBe(0)
})

it('does not fetch a large block with a forged header, and disconnects its sender', async () => {
  const { target, attacker, spy } = await inside()
  let asked = 0
  await attacker.network.serve(PULL_PROTOCOL, 8, () => asked++)
  const block = await forged(target)
  const header = Block.of(block.header, [], block.metadata)
  await spy.topic.publish(TopicMessage.encode({ announced: header.encode(), size: 8 * 1024 * 1024, origin: 'x' }))
  await spy.ended()
  expect(asked).toBe(0)
  await target.isUnaffected()
})

it.each([
  ['forged blocks', async (_target: Target, block: Block) => [PullAnswer.encode({ block: block.encode() })]],
  ['the wrong blocks', async (target: Target) => [PullAnswer.encode({ block: (await forged(target, 77)).encode() })]],
  ['garbage', async () => [Uint8Array.from({ length: 1000 }, (_, i) => (i * 31) % 256)]],
  [
    'endless chunks',
    async () => Array.from({ length: 64 }, () => PullAnswer.encode({ part: new Uint8Array(1024), total: 2 ** 30 })),
  ],
  [
    'more than a window',
    async (target: Target) => {
      const block = await forged(target)
      return Array.from({ length: 40 }, () =>
        PullAnswer.encode({ block: Block.of(block.header, [new Uint8Array(1 << 20)], []).encode() }),
      )
    },
  ],
])('detects a neighbor that responds with %s, and gets the blocks from others', async (_what, lie) => {
  const { target, attacker, spy } = await inside()
  const frames = await lie(target, await forged(target))
  let asked = 0
  await attacker.network.serve(PULL_PROTOCOL, 8, (_link, stream) => {
    asked++
    void (async () => {
      for await (const _request of stream.frames(4096)) {
        for (const frame of frames) await stream.send(frame)
        stream.end()
      }
    })().catch(() => {})
  })
  await spy.send({ state: { channels: [{ channel: CHANNEL, height: target.network.peer(VICTIM).height(CHANNEL) + 1_000 }] } })
  await spy.ended()
  expect(asked).toBeGreaterThan(0)
  await target.isUnaffected()
})

it('is not delayed by a neighbor that advertises blocks and never responds', async () => {
  const { target, attacker, spy } = await inside()
  await attacker.network.serve(PULL_PROTOCOL, 8, () => {})
  await spy.send({ state: { channels: [{ channel: CHANNEL, height: 1_000 }] } })
  await target.isUnaffected()
})
