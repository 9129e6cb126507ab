import solo from '@heddle/consensus-solo'
import { expect, it } from 'vitest'
import { viewstamped } from '../../../test/viewstamped.fixture.ts'
import { percentile } from '../../benchmark/report.ts'
import type { OrderingSubject } from '../subject.ts'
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
