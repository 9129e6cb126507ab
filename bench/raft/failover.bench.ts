// `npm run bench -- failover [--kills N] [--simulated N] [--json]`: measures how long nothing is committed after the
// leader is killed (SIGKILL) under load, in election timeouts (T). It runs processes over TCP with mutual TLS and
// synced disks, and the core alone in virtual time. The goal is 2.2 T, since a follower campaigns after T to 2T without
// a leader.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { seededRandom } from '@heddle/sdk'
import { percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { DEFAULTS } from '../../packages/consensus-raft/src/options.ts'
import { planCluster } from './cluster-plan.ts'
import { failoverGap } from './failover-simulation.ts'
import { envelopeFactory } from './load.ts'
import { OrdererCluster } from './orderer-cluster.ts'

const { values } = parseArgs({
  options: {
    kills: { type: 'string', default: '30' },
    simulated: { type: 'string', default: '1000' },
    json: { type: 'boolean' },
  },
})
const KILLS = Number(values.kills)
const SIMULATED = Number(values.simulated)
const T = DEFAULTS.electionTimeout
const CALLERS = 32
const GOAL = { name: 'goal: T to 2T until a follower campaigns, plus the vote', value: 2.2 }
/** Time under load before each kill, plus a random fraction of T. */
const STEADY_MS = 2 * T
const RECOVERY_TIMEOUT_MS = 60_000

const sleep = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds))

/** Kills the leader repeatedly and returns the resulting gaps between acknowledgements, in milliseconds. */
async function kills(log: (line: string) => void): Promise<number[]> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-failover-'))
  const plan = await planCluster(3)
  const cluster = new OrdererCluster(plan, folder)
  const { create: make } = envelopeFactory(plan.client)
  const random = seededRandom('failover')
  let isDone = false
  let acknowledgements: number[] = []
  const caller = async (index: number): Promise<void> => {
    for (let attempt = index; !isDone; attempt++) {
      const name = cluster.names[attempt % cluster.names.length]!
      if (!cluster.isUp(name)) {
        // Skip this node, but always yield so that the loop cannot spin.
        await sleep(1)
        continue
      }
      try {
        await cluster.submit(name, 'port', [make()])
        acknowledgements.push(performance.now())
      } catch {
        await sleep(5)
      }
    }
  }
  try {
    await cluster.start()
    const callers = Array.from({ length: CALLERS }, (_, i) => caller(i))
    const gaps: number[] = []
    for (let kill = 1; kill <= KILLS; kill++) {
      const leader = await cluster.leader()
      await sleep(STEADY_MS + random.float() * T)
      acknowledgements = acknowledgements.slice(-1)
      const killed = performance.now()
      await cluster.kill(leader)
      // The old leader's commits may still be acknowledged after the kill, so measure the longest gap.
      const settledAt = killed + 4 * T
      while (performance.now() < settledAt || acknowledgements.length < 2 || acknowledgements.at(-1)! < settledAt) {
        if (performance.now() > killed + RECOVERY_TIMEOUT_MS) throw new Error(`nothing was committed after ${leader} was killed`)
        await sleep(10)
      }
      let gap = 0
      for (let i = 1; i < acknowledgements.length; i++) gap = Math.max(gap, acknowledgements[i]! - acknowledgements[i - 1]!)
      gaps.push(gap)
      log(`kill ${kill} of ${KILLS}: ${(gap / T).toFixed(2)} T`)
      await cluster.startOne(leader)
      // Let the restarted node catch up, so that each kill hits a healthy cluster.
      const height = Math.max(...(await Promise.all(cluster.names.map((name) => heightOf(cluster, name)))))
      for (
        const end = performance.now() + RECOVERY_TIMEOUT_MS;
        (await heightOf(cluster, leader)) < height && performance.now() < end;
      )
        await sleep(20)
    }
    isDone = true
    await Promise.all(callers)
    return gaps
  } finally {
    isDone = true
    await cluster.stop()
    await rm(folder, { recursive: true, force: true })
  }
}

async function heightOf(cluster: OrdererCluster, name: string): Promise<number> {
  try {
    return (await cluster.state(name)).height
  } catch {
    return 0
  }
}

await runBenchmark('failover', async (log) => {
  log(`${SIMULATED} failovers in virtual time`)
  const simulated = Array.from({ length: SIMULATED }, (_, seed) =>
    failoverGap(seededRandom(`failover ${seed}`), { electionTimeout: T, heartbeat: DEFAULTS.heartbeat }),
  )
  const inT = (milliseconds: number): number => milliseconds / T
  const rows = [
    row('gap-simulated-p50', 'T', inT(percentile(simulated, 0.5))),
    row('gap-simulated-p99', 'T', inT(percentile(simulated, 0.99)), GOAL),
    row('gap-simulated-max', 'T', inT(Math.max(...simulated))),
  ]
  if (KILLS === 0) return rows
  log(`${KILLS} leader kills with real processes, T = ${T} ms`)
  const gaps = await kills(log)
  return [row('gap-median', 'T', inT(percentile(gaps, 0.5))), row('gap-max', 'T', inT(Math.max(...gaps)), GOAL), ...rows]
})
