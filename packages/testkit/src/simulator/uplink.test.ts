import { describe, expect, it } from 'vitest'
import { Rng } from './rng.ts'
import { Scheduler } from './scheduler.ts'
import { SimNetwork } from './sim-network.ts'
import { wireBytes } from './uplink.ts'

const LATENCY_MS = 10
const LARGE = new Uint8Array(100_000)
/** The bandwidth is such that `LARGE` takes this long on its own. */
const LARGE_MS = 1_000
const to = (name: string, urgent = false) => ({ to: name, service: 's', channel: 'c', urgent })

async function cluster(bandwidth = wireBytes(LARGE.length) / LARGE_MS) {
  const scheduler = new Scheduler()
  const traits = { latency: LATENCY_MS, jitter: 0, ordered: true, loss: 0, replay: 0, replayDelay: 0, breaks: 0 }
  const network = new SimNetwork(scheduler, traits, new Rng('uplink'))
  network.setBandwidth(bandwidth)
  const arrivals: [receiver: string, length: number, at: number][] = []
  const [a, b, c] = ['a', 'b', 'c'].map((name, id) => {
    const transport = network.connect({ name, identity: Buffer.from(name) }, { alive: true, pausedUntil: 0, id })
    transport.onMessage('s', 'c', (_, { length }) => arrivals.push([name, length, Math.round(scheduler.now)]))
    return transport
  })
  await Promise.all([a!.start(), b!.start(), c!.start()])
  return { scheduler, network, arrivals, a: a!, b: b! }
}

describe('a simulated uplink', () => {
  it('is shared equally by its busy connections, each of which keeps its order', async () => {
    const { scheduler, arrivals, a } = await cluster()
    for (const name of ['b', 'b', 'c']) a.send(to(name), LARGE)
    await scheduler.run(10_000)
    expect(arrivals.map(([name, , at]) => `${name} ${at}`)).toEqual(['b 2010', 'c 2010', 'b 3010'])
  })

  it('lets an urgent message overtake, and charges it with its headers', async () => {
    const { scheduler, arrivals, a } = await cluster()
    a.send(to('b'), LARGE)
    a.send(to('b', true), new Uint8Array(7))
    await scheduler.run(10_000)
    expect(arrivals).toEqual([
      ['b', 7, 12],
      ['b', LARGE.length, 1_011],
    ])
  })

  it('charges a response to the node that gives it', async () => {
    const { scheduler, arrivals, a, b } = await cluster()
    a.onRequest('s', 'c', async () => LARGE)
    let answeredAt = 0
    void b.request(to('a'), new Uint8Array(0)).then(() => (answeredAt = scheduler.now))
    a.send(to('c'), LARGE)
    await scheduler.run(10_000)
    expect([arrivals[0]![2], Math.round(answeredAt)]).toEqual([1_999, 2_014])
  })

  it.each([
    ['limited', undefined, LARGE_MS],
    ['unlimited', Number.POSITIVE_INFINITY, 0],
  ])('reports a backlog until the sender hears of the arrival, with %s bandwidth', async (_, bandwidth, sendMs) => {
    const { scheduler, a } = await cluster(bandwidth)
    a.send(to('b'), LARGE)
    a.send(to('c', true), new Uint8Array(1))
    expect([a.backlog(to('c')), a.backlog({ ...to('b'), service: 'other' })]).toEqual([0, 0])
    await scheduler.run(sendMs + 2 * LATENCY_MS - 1)
    expect(a.backlog(to('b'))).toBe(LARGE.length)
    await scheduler.run(sendMs + 2 * LATENCY_MS + 2)
    expect(a.backlog(to('b'))).toBe(0)
  })

  it.each(['cut', 'sender', 'receiver'])('loses its queue with the connection: %s', async (what) => {
    const { scheduler, network, arrivals, a, b } = await cluster()
    a.send(to('b'), LARGE)
    await scheduler.run(LARGE_MS / 2)
    if (what === 'cut') network.cut('a', 'b')
    else await (what === 'sender' ? a : b).stop()
    network.heal('a', 'b')
    await Promise.all([a.start(), b.start()])
    expect(a.backlog(to('b'))).toBe(0)
    await scheduler.run(10_000)
    expect(arrivals).toEqual([])
  })

  it('drops the oldest message of a full queue, unless it has begun to leave', async () => {
    const { scheduler, arrivals, a } = await cluster()
    for (let length = 0; length < 4_098; length++) a.send(to('b'), new Uint8Array(length))
    await scheduler.run(1_000_000)
    expect([arrivals.length, ...arrivals.slice(0, 2).map(([, length]) => length)]).toEqual([4_096, 0, 3])
  })
})
