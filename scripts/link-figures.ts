// Measures Raft and BFT on limited links in the model, under the conditions of the system test in `test/system/slow-links`.
import bft from '@heddle/consensus-bft'
import raft from '@heddle/consensus-raft'
import { type Experiment, measure, type OrderingSubject } from '@heddle/testkit/simulator'
import { gridOf } from '../test/comparison-page.ts'

const CONDITIONS = { nodes: 4, size: 10_000, duration: 20_000, latency: [[50]], syncTime: 1, cpu: 1, faults: [] }
const FOLLOWERS = CONDITIONS.nodes - 1
const SEEDS = [1, 2, 3]
const CLIENTS = [
  { name: 'raft', plugin: raft, routing: 'follower' },
  { name: 'bft', plugin: bft, routing: 'all' },
  { name: 'bft', plugin: bft, routing: 'follower' },
] as const

/** Returns the table of the worst figures among the seeds. */
export async function linkTable(onRow: (cells: readonly string[]) => void): Promise<string> {
  const rows: string[][] = []
  for (const { name, plugin, routing } of CLIENTS)
    for (const bandwidth of [1, 10]) {
      const full = await runsOf({ plugin }, { routing, bandwidth }, 1)
      const overload = await runsOf({ plugin }, { routing, bandwidth }, 3)
      const both = [...full, ...overload]
      rows.push([
        name,
        `${bandwidth} Mbit/s`,
        routing,
        ...[full, overload].map((runs) => `${Math.round(100 * Math.min(...runs.map(({ share }) => share)))}%`),
        `${Math.max(...both.map(({ copies }) => copies)).toFixed(2)} ×`,
        String(Math.max(...both.map(({ leaderChanges }) => leaderChanges))),
      ])
      onRow(rows.at(-1)!)
    }
  return gridOf(
    ['Ordering', 'Uplink', 'Sent to', 'Committed', 'Under three times the load', 'Bytes sent', 'Leader changes'],
    rows,
  )
}

/** @param factor the load as a multiple of the capacity, which is the leader's uplink divided by its followers */
async function runsOf(subject: OrderingSubject, links: Pick<Experiment, 'routing' | 'bandwidth'>, factor: number) {
  const { size, duration } = CONDITIONS
  const capacity = (links.bandwidth * 1e6) / 8 / FOLLOWERS
  const load = (factor * capacity) / size
  const runs = []
  for (const seed of SEEDS) {
    const experiment = { ...CONDITIONS, ...links, seed, load, transactions: Math.round((load * duration) / 1000) }
    const { transactions, envelopeBytes, work, leaderChanges, problem } = await measure(subject, experiment)
    if (problem !== undefined) throw new Error(`${subject.plugin.name} fails in ${JSON.stringify(experiment)}: ${problem}`)
    const inTime = transactions.filter(([sentAt, latency]) => sentAt + latency! <= duration)
    runs.push({
      share: (inTime.length * envelopeBytes) / ((capacity * duration) / 1000),
      copies: work.bytes / (transactions.length * envelopeBytes * FOLLOWERS),
      leaderChanges,
    })
  }
  return runs
}
