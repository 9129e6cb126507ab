// @module-tag extended

import { Config } from '@heddle/api/model'
import { ByteWriter } from '@heddle/api/utilities'
import { type Experiment, measure, type World } from '@heddle/testkit/simulator'
import { describe, expect, it } from 'vitest'
import { MAX_VOTE_LEAD } from '../../consensus-kit/src/quorum/limits.ts'
import plugin from '../src/index.ts'

// The times are virtual, so the results do not depend on the machine.
const CLUSTER = { nodes: 4, seed: 1, latency: [[50]], syncTime: 2, cpu: 1, faults: [] } as const
const FOLLOWERS = CLUSTER.nodes - 1

type Load = Pick<Experiment, 'bandwidth' | 'size' | 'duration' | 'routing'> & { readonly factor: number }

/** Offers `factor` times what the leader's uplink can send to each follower, and checks what must hold under any load. */
async function run({ factor, ...given }: Load, script = (_: World): unknown => undefined) {
  const capacity = (given.bandwidth * 125_000) / FOLLOWERS
  const prepare = (world: World) => {
    script(world)
    return {}
  }
  const measurement = await measure({ plugin, prepare }, { ...CLUSTER, ...given, load: (factor * capacity) / given.size })
  expect(measurement).toMatchObject({ safe: true, live: true, leaderChanges: 0, unknownOutcomes: 0 })
  const { transactions, envelopeBytes, work } = measurement
  const bytes = transactions.length * envelopeBytes
  const seconds = Math.max(...transactions.map(([sentAt, latency]) => sentAt + latency!)) / 1000
  return { ...measurement, share: bytes / seconds / capacity, copies: work.bytes / bytes / FOLLOWERS }
}

/** Sends envelopes to one node at a time, and resolves with their outcomes. */
function burst({ scheduler, nodes, clients }: World, time: number, node: number, count: number, size: number): Promise<string[]> {
  const send = () =>
    nodes[node]!.host!.broadcast(clients.create(size).bytes).then(
      () => 'ordered',
      (error: { code: string }) => error.code,
    )
  return new Promise((resolve) =>
    scheduler.after(time, undefined, () => resolve(Promise.all(Array.from({ length: count }, send)))),
  )
}

/** Resolves with whether the update was ordered. */
function addPolicy(administrator: World['administrator'], name: string, padding: number): Promise<boolean> {
  const edit = (current: Config): Config => {
    const config = Config.decode(Config.encode(current))
    const { policies } = config.channelGroup!.groups.get('Orderer')!
    const admins = policies.get('Admins')!
    // The padding is field 15 of the policy, which no reader knows.
    const unknown = new ByteWriter().u8(0x7a).bytes(new Uint8Array(padding)).done()
    policies.set(name, {
      ...admins,
      version: 0,
      policy: { ...admins.policy!, value: Buffer.concat([admins.policy!.value, unknown]) },
    })
    return config
  }
  return new Promise((resolve) => administrator.change(edit, resolve))
}

describe('BFT on slow links', () => {
  it.each<Load>([
    { routing: 'all', bandwidth: 1, size: 3_000, factor: 1, duration: 10_000 },
    { routing: 'all', bandwidth: 10, size: 10_000, factor: 3, duration: 3_000 },
    { routing: 'one', bandwidth: 1, size: 10_000, factor: 6, duration: 15_000 },
    { routing: 'one', bandwidth: 10, size: 10_000, factor: 1, duration: 5_000 },
    // Bursts of 4 MB.
    { routing: 'all', bandwidth: 1, size: 50_000, factor: 1_000, duration: 100 },
    { routing: 'one', bandwidth: 1, size: 50_000, factor: 1_000, duration: 100 },
  ])('fills the links, and sends each envelope at most about once to each consenter: %o', async (load) => {
    const { share, copies } = await run(load)
    expect(share).toBeGreaterThan(0.7)
    expect(copies).toBeLessThan(1.5)
  })

  const steady: Load = { routing: 'all', bandwidth: 1, size: 3_000, factor: 0.2, duration: 40_000 }

  // Node 0 leads. The load goes to all, so the leader has learned to trust its links when the burst comes.
  describe.each([0, 2])('beside a steady load, at node %i', (node) => {
    it('refuses the part of a burst that the links cannot carry in time', async () => {
      let outcomes: Promise<string[]> | undefined
      const { transactions } = await run(steady, (world) => {
        outcomes = burst(world, 5_000, node, 80, 50_000)
      })
      expect(new Set(await outcomes)).toEqual(new Set(['ordered', 'ORDERER_OVERLOADED']))
      expect(Math.max(...transactions.map(([sentAt, latency]) => (sentAt > 30_000 ? latency! : 0)))).toBeLessThan(1_000)
    })

    it('orders an envelope that takes longer than all timeouts, and the others meanwhile', async () => {
      let outcomes: Promise<string[]> | undefined
      const { transactions } = await run({ ...steady, duration: 90_000 }, (world) => {
        outcomes = burst(world, 5_000, node, 1, 2_000_000)
      })
      expect(await outcomes).toEqual(['ordered'])
      expect(Math.max(...transactions.map(([, latency]) => latency!))).toBeLessThan(5_000)
    })
  })

  it('does not send a configuration that the others can compute from the update', async () => {
    const updates: Promise<boolean>[] = []
    let sent = 0
    const { transactions } = await run({ ...steady, duration: 20_000 }, ({ scheduler, network, administrator, names }) => {
      scheduler.after(2_000, undefined, () => {
        network.setBandwidth(Number.POSITIVE_INFINITY)
        updates.push(addPolicy(administrator, 'Large', 1_000_000))
      })
      scheduler.after(8_000, undefined, () => network.setBandwidth(125))
      scheduler.after(10_000, undefined, () => {
        network.onTraffic = (from, to, bytes) => (sent += names.includes(from) && names.includes(to) ? bytes : 0)
        updates.push(addPolicy(administrator, 'Small', 0))
      })
    })
    expect(await Promise.all(updates)).toEqual([true, true])
    expect(Math.max(...transactions.map(([, latency]) => latency!))).toBeLessThan(2_000)
    expect(sent).toBeLessThan(1_000_000)
  })

  it('lets a consenter fetch a block that takes many timeouts to arrive, about once', async () => {
    let received = 0
    const experiment = { ...CLUSTER, bandwidth: 1, routing: 'all', size: 1_000, load: 1, duration: 60_000 } as const
    const prepare = (world: World) => {
      const { scheduler, nodes, network, clients } = world
      scheduler.after(4_000, undefined, () => nodes[3]!.end(false))
      scheduler.after(5_000, undefined, () => {
        const { bytes } = clients.create(3_000_000)
        for (const { host } of nodes.slice(0, 3)) void host!.broadcast(bytes)
      })
      scheduler.after(10_000, undefined, () => {
        network.onTraffic = (_, to, bytes) => (received += to === nodes[3]!.name ? bytes : 0)
        nodes[3]!.start()
      })
      return {}
    }
    expect(await measure({ plugin, prepare }, experiment)).toMatchObject({ safe: true, live: true })
    expect(received).toSatisfy((bytes: number) => bytes > 3_000_000 && bytes < 4_500_000)
  })

  it('lets a restored consenter get past a config block that takes longer than a probe may', async () => {
    let lag: number | undefined
    const prepare = (world: World) => {
      const { scheduler, nodes, network, administrator, checker } = world
      const node = nodes[2]!
      scheduler.after(3_000, undefined, () => {
        network.setBandwidth(Number.POSITIVE_INFINITY)
        const backup = node.disk.copy()
        void addPolicy(administrator, 'Large', 400_000)
        scheduler.after(5_000, undefined, () => {
          expect(checker.agreed.some(({ block }) => block.data[0]!.length > 800_000)).toBe(true)
          network.setBandwidth(125)
          node.end(true)
          node.disk.restoreBackup(backup)
          node.blockIndex.clear()
          checker.resetDurable(node.name)
          world.hooks.backupRestored?.(node)
          node.isRestored = true
          node.start()
        })
      })
      scheduler.after(100_000, undefined, () => (lag = checker.height - checker.durable(node.name)))
      return {}
    }
    const experiment = { ...CLUSTER, bandwidth: 1, routing: 'all', size: 1_000, load: 0.5, duration: 101_000 } as const
    expect(await measure({ plugin, prepare }, experiment)).toMatchObject({ safe: true, live: true })
    expect(lag).toBeLessThan(2)
  })
})

it('votes no further beyond its durable blocks than a restored consenter skips', async () => {
  let lead = 0
  const prepare = ({ scheduler, nodes, checker }: World) => {
    const slowLedgers = (slowness: number): void => {
      for (const { disk } of nodes)
        Object.assign(disk, { slowness, slowFolder: disk.topFolders.find((each) => /ledger/.test(each)) })
    }
    scheduler.after(2_000, undefined, () => slowLedgers(1_000))
    for (let at = 2_000; at < 4_000; at += 10)
      scheduler.after(at, undefined, () => {
        const durable = Math.max(...nodes.map(({ name }) => checker.durable(name)))
        for (const { host } of nodes) lead = Math.max(lead, (host!.status().consensus!.height as number) - (durable - 1))
      })
    scheduler.after(4_000, undefined, () => slowLedgers(1))
    return {}
  }
  const experiment = {
    ...CLUSTER,
    latency: [[5]],
    bandwidth: 1_000,
    routing: 'all',
    size: 300,
    load: 30,
    duration: 5_000,
  } as const
  expect(await measure({ plugin, prepare }, experiment)).toMatchObject({ safe: true, live: true })
  expect(lead).toSatisfy((heights: number) => heights > 2 && heights <= MAX_VOTE_LEAD)
})
