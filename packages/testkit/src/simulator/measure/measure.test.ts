import { OrderError } from '@heddle/consensus-kit'
import solo from '@heddle/consensus-solo'
import { expect, it } from 'vitest'
import { viewstamped } from '../../../test/viewstamped.fixture.ts'
import { percentile } from '../../benchmark/report.ts'
import type { OrderingSubject } from '../subject.ts'
import { wireBytes } from '../uplink.ts'
import type { Experiment } from './experiment.ts'
import { CPU_COSTS } from './machines.ts'
import { measure } from './measure.ts'

/** Transactions rarely meet, and nothing takes time unless a test says so. */
const FREE: Experiment = {
  nodes: 3,
  seed: 1,
  load: 1,
  size: 100,
  duration: 20_000,
  latency: [[0]],
  bandwidth: 1e6,
  syncTime: 0,
  cpu: 0,
  faults: [],
}
const replicated = { plugin: viewstamped('nothing') }

async function latencies(subject: OrderingSubject, changes: Partial<Experiment>): Promise<number[]> {
  const { transactions, safe, live } = await measure(subject, { ...FREE, ...changes })
  expect([safe, live]).toEqual([true, true])
  return transactions.map(([, latency]) => latency!)
}

it('charges the CPU time of each step of a lone transaction', async () => {
  const { submission, verification, signature } = CPU_COSTS
  const [free, slow] = [await latencies({ plugin: solo }, { nodes: 1 }), await latencies({ plugin: solo }, { nodes: 1, cpu: 10 })]
  expect(percentile(slow, 0.5) - percentile(free, 0.5)).toBeCloseTo((10 * (submission + verification + signature)) / 1000, 1)
})

it('takes a round trip at the leader, and places nodes in their regions', async () => {
  expect(Math.min(...(await latencies(replicated, { latency: [[20]] })))).toBeCloseTo(40, -0.5)
  // Three nodes use three regions, and each has another one 30 ms away.
  const latency = [0, 1, 2, 3].map((from) => [0, 1, 2, 3].map((to) => (from === to || from === 3 || to === 3 ? 1 : 30)))
  expect(Math.min(...(await latencies(replicated, { latency })))).toBeCloseTo(60, -0.5)
})

it('lets an altered transaction pass the checksum of a batch, so that a crash-tolerant protocol forks', async () => {
  const { safe, problem } = await measure(replicated, { ...FREE, faults: ['malicious-leader'] })
  expect([safe, problem]).toEqual([false, expect.stringMatching(/^(agreement|validity): block \d+ of orderer/)])
})

it('is not live once the faults exceed what the protocol tolerates', async () => {
  const measurement = await measure(replicated, { ...FREE, duration: 5_000, faults: ['crashed-leader', 'crashed-follower'] })
  expect(measurement).toMatchObject({ safe: true, live: false, faultAt: 1_000 })
})

it('commits an exact burst at the rate of the uplink, and counts its bytes with their headers', async () => {
  const experiment = { ...FREE, transactions: 40, duration: 1, size: 10_000, bandwidth: 10 }
  const { live, transactions, work, envelopeBytes, leaderChanges } = await measure(replicated, experiment)
  expect([live, transactions.length, leaderChanges]).toEqual([true, 40, 0])
  // The leader sends two copies, at 1,250 bytes per millisecond.
  const leaderBytes = 2 * 40 * wireBytes(envelopeBytes)
  expect(Math.max(...transactions.map(([, latency]) => latency!))).toBeGreaterThan((0.99 * leaderBytes) / 1_250)
  expect(work.bytes).toBeGreaterThan(leaderBytes)
})

it('counts a change of leader', async () => {
  expect(await measure(replicated, { ...FREE, duration: 5_000, faults: ['crashed-leader'] })).toMatchObject({ leaderChanges: 1 })
})

it('retries refused transactions in turn, so that a long refusal costs few attempts', async () => {
  const refusing: OrderingSubject = {
    plugin: solo,
    prepare: ({ scheduler }) => ({
      started({ host }) {
        const broadcast = host!.broadcast.bind(host)
        const isClosed = () => scheduler.now > 1_000 && scheduler.now < 11_000
        host!.broadcast = (bytes) =>
          isClosed() ? Promise.reject(new OrderError('ORDER_UNAVAILABLE', 'closed')) : broadcast(bytes)
      },
    }),
  }
  const { live, refusals, unknownOutcomes } = await measure(refusing, { ...FREE, nodes: 1, transactions: 200, duration: 2_000 })
  expect([live, unknownOutcomes]).toEqual([true, 0])
  // About 100 are refused when they arrive, and then one in each 100 ms.
  expect(refusals).toSatisfy((count: number) => count > 150 && count < 300)
})

it('can put all clients beside one follower, which forwards every transaction', async () => {
  const bytesOf = async (routing: 'one' | 'follower') => {
    const { work, envelopeBytes } = await measure(replicated, {
      ...FREE,
      routing,
      transactions: 30,
      duration: 3_000,
      size: 50_000,
    })
    return work.bytes / (30 * wireBytes(envelopeBytes))
  }
  expect(await bytesOf('follower')).toBeGreaterThan(3)
  expect(await bytesOf('one')).toBeLessThan(3)
})
