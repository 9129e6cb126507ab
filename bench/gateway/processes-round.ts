// One round of `bench processes`: a new network is measured idle, cold, warm, one transaction at a time, and through the gateway.

import { cpus } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { percentile } from '@heddle/testkit/benchmark'
import type { Figure, Say } from './comparison.ts'
import { instruct, runLoad, startLoad } from './load-control.ts'
import type { CpuTime, MeasuredProcess } from './measured-process.ts'
import { NetworkOfProcesses, type ProcessLayout } from './network-of-processes.ts'

const IN_FLIGHT = 1_000
/** Below the gateway's default limit of 500 concurrent calls. */
const GATEWAY_IN_FLIGHT = 400
/** The sizes of the phases, as shares of the warm phase. */
const COLD_SHARE = 1 / 3
const GATEWAY_WARM_UP_SHARE = 1 / 6
const GATEWAY_SHARE = 1 / 2
const SEQUENTIAL_SHARE = 1 / 40
/** Idle time is measured for this many milliseconds per transaction of the warm phase. */
const IDLE_MS_PER_TRANSACTION = 1 / 3

/** What a phase measured. CPU times are microseconds per transaction. */
interface Phase {
  readonly rate: number
  readonly latencies: readonly number[]
  /** In the order of the network's nodes. */
  readonly nodes: readonly CpuTime[]
  readonly client: number
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b)
const mean = (values: readonly number[]): number => sum(values) / values.length

export async function measureRound(layout: ProcessLayout, transactions: number, say: Say): Promise<Figure[]> {
  await using network = await NetworkOfProcesses.start(layout)
  const { nodes, plan } = network
  const ofPeers = <T>(all: readonly T[]): T[] => all.slice(plan.orderers.length)
  const ofOrderers = <T>(all: readonly T[]): T[] => all.slice(0, plan.orderers.length)
  const peakMemory = (of: readonly MeasuredProcess[]): number => Math.max(...of.map((node) => node.memory().peak))
  const phase = async (load: MeasuredProcess, prefix: string, share: number, concurrency = IN_FLIGHT): Promise<Phase> => {
    const count = Math.ceil(transactions * share)
    const [client, ...timers] = [load, ...nodes].map((each) => each.startCpuTimer())
    const { milliseconds, latencies } = await runLoad(load, { count, concurrency, prefix })
    const used = timers.map((timer) => timer()).map((cpu) => ({ total: cpu.total / count, mainThread: cpu.mainThread / count }))
    const rate = count / (milliseconds / 1000)
    say(`${prefix}: ${count} transactions, ${rate.toFixed(0)}/s`)
    return { rate, latencies, nodes: used, client: client!().total / count }
  }

  const { idle, background } = await idlePercentages(nodes, transactions * IDLE_MS_PER_TRANSACTION)
  const idleMemory = Math.max(...ofPeers(nodes).map((node) => node.memory().current))

  await using direct = await startLoad({ plan, throughGateway: false })
  const cold = await phase(direct, 'cold', COLD_SHARE)
  const warm = await phase(direct, 'warm', 1)
  const memory = { peer: peakMemory(ofPeers(nodes)), orderer: peakMemory(ofOrderers(nodes)) }
  const lone = await phase(direct, 'lone', SEQUENTIAL_SHARE, 1)
  // Its block streams would add to the cost of the gateway phase.
  await direct.child.kill()

  await using gatewayLoad = await startLoad({ plan, throughGateway: true })
  await phase(gatewayLoad, 'gateway-warm-up', GATEWAY_WARM_UP_SHARE, GATEWAY_IN_FLIGHT)
  const gateway = await phase(gatewayLoad, 'gateway', GATEWAY_SHARE, GATEWAY_IN_FLIGHT)

  const totals = ({ nodes: used }: Phase): number[] => used.map(({ total }) => total)
  const figures = (unit: string, values: Record<string, number>): Figure[] =>
    Object.entries(values).map(([metric, value]) => ({ metric, unit, value }))
  return [
    ...figures('transactions/s', { throughput: warm.rate, 'throughput-cold': cold.rate, 'throughput-gateway': gateway.rate }),
    ...figures('ms', {
      p50: percentile(warm.latencies, 0.5),
      p99: percentile(warm.latencies, 0.99),
      'p99-cold': percentile(cold.latencies, 0.99),
      'p50-lone': percentile(lone.latencies, 0.5),
      'p99-lone': percentile(lone.latencies, 0.99),
    }),
    ...figures('us/transaction', {
      cpu: sum(totals(warm)),
      'cpu-cold': sum(totals(cold)),
      'cpu-gateway': sum(totals(gateway)),
      'cpu-lone': sum(totals(lone)),
      'cpu-peer': mean(ofPeers(totals(warm))),
      'cpu-main-thread': mean(ofPeers(warm.nodes).map(({ mainThread }) => mainThread)),
      'cpu-orderers': sum(ofOrderers(totals(warm))),
      'cpu-client': warm.client,
    }),
    ...figures('% of a core', { 'cpu-idle': mean(idle), 'background-load': background }),
    ...figures('MiB', {
      'peak-memory-peer': memory.peer,
      'peak-memory-gateway': peakMemory(ofPeers(nodes)),
      'peak-memory-orderer': memory.orderer,
      'idle-memory-peer': idleMemory,
    }),
    ...(plan.orderers.length > 2 ? figures('ms', { failover: await measureFailover(network) }) : []),
  ]
}

/** Returns the share of a core that each node uses without load, and that the machine's other processes use meanwhile. */
async function idlePercentages(nodes: readonly MeasuredProcess[], milliseconds: number) {
  // A node collects the garbage of its start once, after a few idle seconds. That is not a cost of being idle.
  await sleep(3 * milliseconds)
  const busyMs = (): number => sum(cpus().map(({ times }) => times.user + times.nice + times.sys))
  const [started, busyBefore] = [performance.now(), busyMs()]
  const timers = nodes.map((node) => node.startCpuTimer())
  await sleep(milliseconds)
  const percentage = (usedMs: number): number => (100 * usedMs) / (performance.now() - started)
  const idle = timers.map((used) => percentage(used().total / 1000))
  return { idle, background: Math.max(0, percentage(busyMs() - busyBefore) - sum(idle)) }
}

/** Returns the milliseconds from `kill -9` of the leader until both peers have committed a transaction that was sent after it. */
async function measureFailover(network: NetworkOfProcesses): Promise<number> {
  const leader = await network.leader()
  await using load = await startLoad({ plan: network.plan, throughGateway: false })
  await runLoad(load, { count: 1, concurrency: 1, prefix: 'before-failover' })
  await instruct(load, { exclude: network.nodes.indexOf(leader) })
  const killedAt = performance.now()
  await leader.child.kill()
  await runLoad(load, { count: 1, concurrency: 1, prefix: 'failover' })
  return performance.now() - killedAt
}
