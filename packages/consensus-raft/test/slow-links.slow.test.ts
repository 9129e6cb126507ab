// @module-tag extended

import { setBatchSize } from '@heddle/sdk/testing'
import { type Experiment, type Measurement, measure, type SimNode, type World } from '@heddle/testkit/simulator'
import { describe, expect, it } from 'vitest'
import plugin from '../src/index.ts'

// The times are virtual, so the results do not depend on the machine.
const CLUSTER = { nodes: 4, seed: 1, latency: [[50]], syncTime: 2, cpu: 1, faults: [] } as const
const FOLLOWERS = CLUSTER.nodes - 1

/** The bytes per second that the leader's uplink can send to each follower. */
const capacityOf = (bandwidth: number): number => (bandwidth * 125_000) / FOLLOWERS

/** Offers `factor` times the capacity, and checks what must hold under any load. */
async function run(
  { factor, ...given }: Pick<Experiment, 'bandwidth' | 'size' | 'duration'> & { readonly factor: number },
  script?: (world: World) => void,
): Promise<Measurement> {
  const load = (factor * capacityOf(given.bandwidth)) / given.size
  const prepare = (world: World) => {
    script?.(world)
    return {}
  }
  const measurement = await measure({ plugin, prepare }, { ...CLUSTER, ...given, load })
  expect(measurement).toMatchObject({ safe: true, live: true, leaderChanges: 0, unknownOutcomes: 0 })
  return measurement
}

/** Calls `act` at a time, with the leader or a follower. */
function at(world: World, time: number, role: 'leader' | 'follower', act: (node: SimNode) => void): void {
  const pick = () => world.nodes.find(({ name }) => (name === world.hooks.leader!()) === (role === 'leader'))!
  world.scheduler.after(time, undefined, () => act(pick()))
}

/** Sends one envelope. Returns its error code or `ordered`, and the time that it took. */
async function send({ scheduler, clients, checker }: World, node: SimNode, size: number): Promise<[string, number]> {
  const [record, start] = [clients.create(size), scheduler.now]
  const outcome = await node.host!.broadcast(record.bytes).then(
    ({ blockNumber }) => {
      checker.acknowledged(node.name, record, blockNumber)
      return 'ordered'
    },
    (error: { code: string }) => error.code,
  )
  return [outcome, scheduler.now - start]
}

describe('Raft on slow links', () => {
  it.each([
    { bandwidth: 1, size: 3_000, factor: 1, duration: 30_000 },
    { bandwidth: 1, size: 3_000, factor: 3, duration: 20_000 },
    { bandwidth: 10, size: 10_000, factor: 1, duration: 10_000 },
    { bandwidth: 10, size: 10_000, factor: 3, duration: 10_000 },
    // Bursts of 4 MB.
    { bandwidth: 1, size: 50_000, factor: 1_000, duration: 100 },
    { bandwidth: 10, size: 50_000, factor: 100, duration: 100 },
  ])('fills the uplink, and sends each envelope about once to each follower: %o', async (given) => {
    const { transactions, envelopeBytes, work } = await run(given)
    const bytes = transactions.length * envelopeBytes
    const seconds = Math.max(...transactions.map(([sentAt, latency]) => sentAt + latency!)) / 1000
    expect(bytes / seconds / capacityOf(given.bandwidth)).toBeGreaterThan(0.7)
    expect(work.bytes / bytes / FOLLOWERS).toBeLessThan(1.5)
  })

  it('refuses at once under overload, and orders what it accepts in time', async () => {
    const outcomes: [string, number][] = []
    await run({ bandwidth: 1, size: 3_000, factor: 3, duration: 30_000 }, (world) => {
      for (let time = 25_000; time < 35_000; time += 100)
        at(world, time, 'leader', (node) => void send(world, node, 3_000).then((outcome) => outcomes.push(outcome)))
    })
    const longest = (code: string) => Math.max(...outcomes.map(([each, time]) => (each === code ? time : 0)))
    expect(new Set(outcomes.map(([code]) => code))).toEqual(new Set(['ordered', 'ORDERER_OVERLOADED']))
    expect(longest('ORDERER_OVERLOADED')).toBeLessThan(100)
    expect(longest('ordered')).toBeLessThan(10_000)
  })

  it.each(['leader', 'follower'] as const)('orders a config update behind a burst at a %s, and recovers', async (role) => {
    const codes = new Set<string>()
    let config: Promise<unknown> | undefined
    const { transactions } = await run({ bandwidth: 1, size: 3_000, factor: 0.2, duration: 40_000 }, (world) =>
      at(world, 10_000, role, async (node) => {
        const current = node.host!.config.config
        const update = await world.administrator.sign(current, setBatchSize(current, { maxMessageCount: 400 }))
        for (let i = 0; i < 80; i++) void send(world, node, 50_000).then(([code]) => codes.add(code))
        world.scheduler.after(20, undefined, () => {
          config = node.host!.broadcast(update)
        })
      }),
    )
    await expect(config).resolves.toHaveProperty('blockNumber')
    expect(codes).toEqual(new Set(['ordered', 'ORDERER_OVERLOADED']))
    expect(Math.max(...transactions.map(([sentAt, latency]) => (sentAt > 30_000 ? latency! : 0)))).toBeLessThan(1_000)
  })

  it('leaves others as much time as a large envelope has taken from them', async () => {
    const codes: string[] = []
    await run({ bandwidth: 1, size: 3_000, factor: 0.1, duration: 45_000 }, (world) => {
      for (const time of [10_000, 25_000, 40_000])
        at(world, time, 'leader', (node) => void send(world, node, 500_000).then(([code]) => codes.push(code)))
    })
    expect(codes).toEqual(['ordered', 'ORDERER_OVERLOADED', 'ordered'])
  })

  it.each(['leader', 'follower'] as const)('orders an envelope that takes longer than all timeouts at a %s', async (role) => {
    const size = 3_000_000
    let outcome: Promise<[string, number]> | undefined
    const { transactions, envelopeBytes, work } = await run(
      { bandwidth: 1, size: 10_000, factor: 0.1, duration: 130_000 },
      (world) =>
        at(world, 10_000, role, (node) => {
          outcome = send(world, node, size)
        }),
    )
    expect((await outcome)![0]).toBe('ordered')
    // Heartbeats take about a tenth of this link.
    expect(work.bytes / (size + transactions.length * envelopeBytes) / FOLLOWERS).toBeLessThan(1.75)
  })
})
