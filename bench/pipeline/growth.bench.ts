// Measures how commit rate, CPU time, memory and restart time change with many keys and many blocks.
//
// Each size is a network in its own process. The sizes alternate round by round, so other load on the machine affects
// them equally, and the median of the per-round ratios shows the effect of size. Compactions finish before the next
// network runs. `--full` adds a state of 20 million keys, which needs 30 GB of disk.

import process from 'node:process'
import { type BenchmarkRow, percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { Child } from '../../packages/testkit/src/child.ts'
import type { Reply, Request } from './growing-network.ts'

const KEYS = [10_000, 100_000, 1_000_000, ...(process.argv.includes('--full') ? [20_000_000] : [])]
const KEYS_PER_FILL = 1_000_000
const BLOCKS = [1_000, 10_000]
/**
 * The warm-up transactions, on another channel and equal for all sizes. Until the caches, the V8 heap and the allocator
 * reach their steady size, a network that has merely done more work would look larger.
 */
const WARM_UP = { batches: 3_000, single: 12_000 }
const ROUNDS = 7
const TRANSACTIONS = 2_000
const SINGLES = 300

interface Sample {
  /** Transactions per second. */
  readonly rate: number
  /** CPU time per transaction, in microseconds. */
  readonly cpu: number
}

class GrowingNetwork {
  readonly size: number
  readonly samples: Sample[] = []
  readonly restarts: number[] = []
  memory = 0
  stateBytes = 0
  private readonly process: Child

  constructor(size: number, mode: 'batches' | 'single') {
    this.size = size
    // Use Node's default heap options. A young generation of hundreds of megabytes would fill long after the ledger's
    // caches.
    this.process = Child.node(`the network of size ${size}`, new URL('growing-network.ts', import.meta.url), [mode], {
      execArgv: ['--expose-gc'],
      ipc: 'json',
      stderr: 'inherit',
    })
  }

  async ready(): Promise<void> {
    await this.process.waitForMessage()
  }

  async call(request: Request): Promise<Reply> {
    const reply = await this.process.request<Reply>(request, undefined, Infinity)
    this.memory = reply.memoryMiB
    this.stateBytes = reply.stateBytes
    return reply
  }

  async work(transactions: number, keys: number): Promise<void> {
    const { milliseconds, cpuMilliseconds } = await this.call({ do: 'work', transactions, keys })
    this.samples.push({ rate: (transactions / milliseconds) * 1_000, cpu: (cpuMilliseconds / transactions) * 1_000 })
  }

  async stop(): Promise<void> {
    this.process.send({ do: 'end' } satisfies Request)
    await this.process.exited
  }
}

const median = (values: readonly number[]): number => percentile(values, 0.5)

/** Returns a row with the median, compared round by round with the smallest size. */
function compared(
  metric: string,
  unit: string,
  each: readonly number[],
  baseline: readonly number[],
  name: string,
): BenchmarkRow {
  const ratio = median(each.map((value, round) => value / baseline[round]!))
  const value = median(each)
  return row(metric, unit, value, { name, value: value / ratio })
}

function rowsOf(network: GrowingNetwork, baseline: GrowingNetwork, unit: string, name: string): BenchmarkRow[] {
  const of = (figure: keyof Sample, from: GrowingNetwork): number[] => from.samples.map((sample) => sample[figure])
  const suffix = `${network.size}-${unit}`
  return [
    compared(`throughput-${suffix}`, 'transactions/s', of('rate', network), of('rate', baseline), name),
    compared(`cpu-${suffix}`, 'us/transaction', of('cpu', network), of('cpu', baseline), name),
    row(`memory-${suffix}`, 'MiB', network.memory, { name, value: baseline.memory }),
  ]
}

async function withNetworks(
  sizes: readonly number[],
  mode: 'batches' | 'single',
  measure: (networks: readonly GrowingNetwork[]) => Promise<BenchmarkRow[]>,
): Promise<BenchmarkRow[]> {
  const networks = sizes.map((size) => new GrowingNetwork(size, mode))
  try {
    await Promise.all(networks.map((network) => network.ready()))
    for (const network of networks) await network.call({ do: 'warm', transactions: WARM_UP[mode] })
    return await measure(networks)
  } finally {
    await Promise.all(networks.map((network) => network.stop()))
  }
}

async function rounds(
  networks: readonly GrowingNetwork[],
  transactions: number,
  keys: (network: GrowingNetwork) => number,
  log: (line: string) => void,
): Promise<void> {
  for (let round = 1; round <= ROUNDS; round++) {
    for (const network of networks) await network.work(transactions, keys(network))
    const rates = networks.map(({ samples }) => samples.at(-1)!.rate.toFixed(0))
    log(`round ${round} of ${ROUNDS}: ${rates.join(', ')} transactions/s`)
  }
}

const withManyKeys = (log: (line: string) => void): Promise<BenchmarkRow[]> =>
  withNetworks(KEYS, 'batches', async (networks) => {
    for (const network of networks) {
      for (let keys = 0; keys < network.size; ) {
        keys = Math.min(keys + KEYS_PER_FILL, network.size)
        const { milliseconds, memoryMiB } = await network.call({ do: 'fill', keys })
        log(
          `filled ${keys} of ${network.size} keys; this step took ${(milliseconds / 1e3).toFixed(0)} s, at ${memoryMiB.toFixed(0)} MiB`,
        )
      }
    }
    await rounds(networks, TRANSACTIONS, ({ size }) => size, log)
    return networks
      .slice(1)
      .flatMap((network) => [
        ...rowsOf(network, networks[0]!, 'keys', `with ${KEYS[0]} keys`),
        row(`disk-${network.size}-keys`, 'bytes/key', network.stateBytes / network.size),
      ])
  })

const withManyBlocks = (log: (line: string) => void): Promise<BenchmarkRow[]> =>
  withNetworks(BLOCKS, 'single', async (networks) => {
    for (const network of networks) {
      log(`growing a chain to ${network.size} blocks`)
      await network.call({ do: 'grow', blocks: network.size })
    }
    log(`restarting each network ${ROUNDS} times`)
    for (let round = 0; round < ROUNDS; round++) {
      for (const network of networks) network.restarts.push((await network.call({ do: 'restart' })).milliseconds)
    }
    log(`adding ${ROUNDS * SINGLES} blocks to each chain`)
    await rounds(networks, SINGLES, () => 10_000, log)
    const [baseline, largest] = networks as [GrowingNetwork, GrowingNetwork]
    const name = `at ${baseline.size} blocks`
    return [
      ...rowsOf(largest, baseline, 'blocks', name),
      compared(`restart-${largest.size}-blocks`, 'ms', largest.restarts, baseline.restarts, name),
    ]
  })

await runBenchmark('growth', async (log) => [...(await withManyKeys(log)), ...(await withManyBlocks(log))])
