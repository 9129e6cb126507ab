import { measure } from '@heddle/testkit/simulator'
import { expect, it } from 'vitest'
import plugin from '../src/index.ts'

/** The bytes per second that an uplink of 1 Mbit/s can send to each of three followers. */
const CAPACITY = 125_000 / 3

// Paxos repeats its batch on a timer, and has no code for slow links. The times are virtual.
it.each([
  { what: 'three times the capacity', size: 3_000, load: 40, duration: 15_000 },
  { what: 'a burst of 2 MB', size: 50_000, load: 400, duration: 100 },
  { what: 'batches that take several seconds', size: 200_000, load: 60, duration: 100 },
])('the host carries Paxos through $what on links of 1 Mbit/s', async ({ what, ...load }) => {
  const cluster = { nodes: 4, seed: 1, latency: [[50]], bandwidth: 1, syncTime: 2, cpu: 1, faults: [] }
  const measurement = await measure({ plugin }, { ...cluster, ...load })
  const { transactions, envelopeBytes, work } = measurement
  const bytes = transactions.length * envelopeBytes
  const seconds = Math.max(...transactions.map(([sentAt, latency]) => sentAt + latency!)) / 1000
  expect(measurement).toMatchObject({ safe: true, live: true, leaderChanges: 0, unknownOutcomes: 0 })
  expect(bytes / seconds / CAPACITY).toBeGreaterThan(0.7)
  expect(work.bytes / bytes / 3).toBeLessThan(1.5)
})
