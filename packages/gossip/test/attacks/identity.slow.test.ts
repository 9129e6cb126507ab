import { sha256 } from '@heddle/api/model'
import { createNetwork } from '@heddle/sdk'
import { afterEach, expect, it } from 'vitest'
import { PULL_PROTOCOL } from '../../src/anti-entropy/pull-protocol.ts'
import gossip from '../../src/index.ts'
import { PullAnswer, PullRequest } from '../../src/wire/messages.ts'
import { Attacker, CHANNEL, ControlStream, Target, until } from './attacker.fixture.ts'

const toStop: { stop(): Promise<void> }[] = []
afterEach(async () => {
  for (const each of toStop.splice(0).reverse()) await each.stop()
})

async function setUp(): Promise<{ target: Target; attacker: Attacker }> {
  const target = await Target.start()
  toStop.push(target)
  const attacker = await Attacker.start()
  toStop.push(attacker)
  return { target, attacker }
}

async function pull(control: ControlStream, channel: string): Promise<string> {
  try {
    const stream = await control.link.open(PULL_PROTOCOL, AbortSignal.timeout(60_000))
    await stream.send(PullRequest.encode({ channel, from: 0, count: 1, maxBytes: 1 << 20 }))
    for await (const frame of stream.frames(4 << 20)) {
      const { refused, block } = PullAnswer.decode(frame)
      return refused === '' ? `${block.length > 0 ? 'a block' : 'nothing'}` : refused
    }
    return 'nothing'
  } catch {
    return 'nothing'
  }
}

it('completes the handshake with a member and serves it blocks', async () => {
  const { target, attacker } = await setUp()
  const mallory = await target.network.organization('Org1').enroll('mallory', { role: 'peer' })
  const control = await attacker.connect(target, await attacker.hello(mallory))
  await control.waitFor((message) => message.hello !== undefined)
  expect(await pull(control, CHANNEL)).toBe('a block')
})

it('disconnects a non-member without revealing its own identity or any block', async () => {
  const { target, attacker } = await setUp()
  const other = await createNetwork({ organizations: ['Org1'], base: import.meta.url, log: { level: 'silent' } })
  toStop.push(other)
  // The same names, but a different CA.
  const impostor = await other.organization('Org1').enroll('mallory', { role: 'peer' })
  const control = await attacker.connect(target, await attacker.hello(impostor))
  await control.ended()
  expect(control.messages).toEqual([])
  expect(await pull(control, CHANNEL)).toBe('nothing')
  await target.isUnaffected()
})

it('gives an unauthenticated client neither blocks nor topic access, and times it out', async () => {
  const { target, attacker } = await setUp()
  const link = await attacker.dial(target)
  const silent = { link } as ControlStream
  expect(await pull(silent, CHANNEL)).toBe('nothing')
  const topic = await attacker.topic(link)
  await new Promise<void>((resolve) => link.onClose(resolve))
  expect(topic.mesh()).toEqual([])
  await target.isUnaffected()
})

it('rejects a replayed binding of another peer', async () => {
  const { target, attacker } = await setUp()
  const mallory = await target.network.organization('Org1').enroll('mallory', { role: 'peer' })
  const member = await attacker.connect(target, await attacker.hello(mallory))
  const { hello } = await member.waitFor((message) => message.hello !== undefined)
  const thief = await Attacker.start()
  toStop.push(thief)
  for (const stolen of [hello!, await attacker.hello(mallory)]) {
    const control = await thief.connect(target, stolen)
    await control.ended()
    expect(control.messages).toEqual([])
  }
  await target.isUnaffected()
})

it('rejects a binding that has expired, lasts too long or was modified', async () => {
  const { target, attacker } = await setUp()
  const mallory = await target.network.organization('Org1').enroll('mallory', { role: 'peer' })
  const good = await attacker.hello(mallory)
  const bad = [
    await attacker.hello(mallory, { notAfter: Date.now() - 1 }),
    await attacker.hello(mallory, { notAfter: Date.now() + 30 * 24 * 3_600_000 }),
    { ...good, signature: Uint8Array.from(good.signature, (byte, i) => (i === 20 ? byte ^ 1 : byte)) },
    { ...good, statement: good.statement.subarray(0, good.statement.length - 1) },
    { statement: new Uint8Array(0), signature: new Uint8Array(0) },
  ]
  for (const hello of bad) {
    const control = await attacker.connect(target, hello)
    await control.ended()
    expect(control.messages).toEqual([])
  }
  await target.isUnaffected()
})

it('gives a member of another channel neither subscriptions nor blocks', async () => {
  const network = await createNetwork({
    organizations: [{ name: 'Org1', peers: 2 }, 'Org2', 'Org3'],
    channels: { first: { organizations: ['Org1', 'Org2'] }, second: { organizations: ['Org1', 'Org3'] } },
    base: import.meta.url,
    dissemination: { use: gossip, options: { transport: 'memory' } },
    log: { level: 'silent' },
  })
  toStop.push(network)
  const attacker = await Attacker.start()
  toStop.push(attacker)
  const status = network.peer('peer0.org1').status().channels[0]!.dissemination as { node: { addresses: string[] } }
  const mallory = await network.organization('Org3').enroll('mallory', { role: 'peer' })
  const link = await attacker.network.dial(status.node.addresses[0]!, AbortSignal.timeout(60_000))
  const control = new ControlStream(link, await link.open('/heddle/gossip/1/link', AbortSignal.timeout(60_000)))
  await control.send({ hello: await attacker.hello(mallory) })
  const { state } = await control.waitFor((message) => message.state !== undefined)
  expect(state!.channels.map(({ channel }) => channel)).toEqual(['second'])
  expect(await pull(control, 'second')).toBe('a block')
  expect(await pull(control, 'first')).toBe('no such channel')
  // Claiming to have joined does not help either.
  await control.send({ state: { channels: [{ channel: 'first', height: 1 }] } })
  const topic = await attacker.network.topic('heddle/1/first/Org1MSP', {
    identify: sha256,
    validate: async () => 'accept',
    expects: () => true,
  })
  topic.admit(link)
  expect(await pull(control, 'first')).toBe('no such channel')
  expect(topic.mesh()).toEqual([])
  const seen = network
    .peer('peer0.org1')
    .status()
    .channels.find(({ channel }) => channel === 'first')!.dissemination
  expect((seen.neighbours as { node: string }[]).map(({ node }) => node)).not.toContain('attacker')
})

it('disconnects a revoked member and rejects its reconnection', async () => {
  const { target, attacker } = await setUp()
  const mallory = await target.network.organization('Org1').enroll('mallory', { role: 'peer' })
  const control = await attacker.infiltrate(target, mallory)
  await target.network.channel(CHANNEL).revoke('Org1', 'mallory')
  await control.ended()
  const again = await attacker.connect(target, await attacker.hello(mallory))
  await again.ended()
  expect(again.messages).toEqual([])
  await target.isUnaffected()
})

it('closes an open connection when its binding expires', async () => {
  const { target, attacker } = await setUp()
  const mallory = await target.network.organization('Org1').enroll('mallory', { role: 'peer' })
  const control = await attacker.connect(target, await attacker.hello(mallory))
  await control.waitFor((message) => message.hello !== undefined)
  await until('it is a neighbor', () => target.status().node.connections > 3)
  target.wait(120_000)
  await control.ended()
  await target.isUnaffected()
})
