import { createNetwork, type Network } from '@heddle/sdk'
import { afterEach, expect, it } from 'vitest'
import gossip from '../src/index.ts'
import { Attacker, CHANNEL, type Status, Target, until } from './attacks/attacker.fixture.ts'

let network: Network | undefined
afterEach(() => network?.stop())

it('a restarted peer learns the leader of each shared channel and keeps its neighbors', async () => {
  const running = await createNetwork({
    organizations: [{ name: 'Org1', peers: 3 }],
    channels: { main: {}, other: {} },
    base: import.meta.url,
    dissemination: { use: gossip, options: { transport: 'memory', antiEntropy: { interval: 100 } } },
    log: { level: 'silent' },
  })
  network = running
  const statuses = (): (Status & { readonly leader?: string })[] =>
    running.peers.flatMap((peer) => peer.status().channels.map(({ dissemination }) => dissemination as never))
  const isSettled = (): boolean =>
    statuses().length === 6 && statuses().every(({ leader, neighbours }) => leader !== undefined && neighbours.length === 2)
  await until('leaders are known', isSettled)
  const follower = running.peers.find(({ name }) => statuses().every(({ leader }) => leader !== name))!
  await follower.stop()
  await follower.start()
  await until('leaders are known again', () => statuses().every(({ leader }) => leader !== undefined))
  expect(statuses().map(({ node }) => node.refused.misbehaved)).toEqual(statuses().map(() => undefined))
  await until('all are connected', isSettled)
})

it('recognizes a neighbor in the last of hundreds of channels', async () => {
  const target = await Target.start()
  const attacker = await Attacker.start()
  try {
    const member = await target.network.organization('Org1').enroll('busy', { role: 'peer' })
    const control = await attacker.connect(target, await attacker.hello(member))
    await control.waitFor((message) => message.hello !== undefined)
    const names = [...Array.from({ length: 400 }, (_, i) => `channel-${i}`), CHANNEL]
    await control.send({ state: { channels: names.map((channel) => ({ channel, height: 1 })) } })
    const neighbors = (): string[] => target.status().neighbours.map(({ peer }) => peer)
    await until('it is a neighbor in the channel', () => neighbors().includes(attacker.network.self))
    // Thousands of channels need several messages, of which the last completes the list.
    const isNeighbor = (): boolean => neighbors().includes(attacker.network.self)
    const list = [{ channel: CHANNEL, height: 2 }]
    await control.send({ state: { channels: list, more: true } })
    await control.send({ state: { channels: [{ channel: 'another', height: 1 }] } })
    await control.send({ state: { channels: [], more: true } })
    const heights = () => target.status().neighbours.map((each) => (each as unknown as { height: number }).height)
    await until('the lists were read', () => heights().includes(2))
    expect(isNeighbor()).toBe(true)
    await control.send({ state: { channels: [] } })
    await until('it has left the channel', () => !isNeighbor())
  } finally {
    await attacker.stop()
    await target.stop()
  }
})
