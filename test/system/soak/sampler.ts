import { percentile } from '@heddle/testkit/benchmark'
import type { ExplorerPage } from './explorer-page.ts'
import type { Journal } from './journal.ts'
import type { SoakNetwork } from './network.ts'

const MIB = 2 ** 20
/**
 * The heap is measured in one of this many samples of the steady load. Its metric will not do: that includes up to 25 MiB of
 * garbage, which V8 can leave for minutes. An overload gets no forced collection, which would lower its peak.
 */
const HEAP_PERIOD_SAMPLES = 6

/** The state of the run at one time. Rates and latencies cover the time since the previous sample. */
export interface Sample {
  readonly seconds: number
  readonly phase: string
  /** By node, `clients` or `explorer page`, and then by series. */
  readonly values: Readonly<Record<string, Readonly<Record<string, number>>>>
}

/** Samples the nodes, the clients and the explorer's page. */
export class Sampler {
  readonly samples: Sample[] = []
  private readonly network: SoakNetwork
  private readonly journal: Journal
  private readonly page: ExplorerPage
  private readonly startedAt = performance.now()
  private readonly counters = new Map<string, number>()

  constructor(network: SoakNetwork, journal: Journal, page: ExplorerPage) {
    this.network = network
    this.journal = journal
    this.page = page
  }

  async sample(phase: string): Promise<Sample> {
    const seconds = (performance.now() - this.startedAt) / 1000
    const transactions = this.increase('transactions', this.journal.committed)
    const clients: Record<string, number> = { transactionsPerSecond: transactions / this.increase('seconds', seconds) }
    for (const [operation, latencies] of this.journal.takeLatencies())
      for (const percent of [50, 99]) clients[`${operation}P${percent}Ms`] = percentile(latencies, percent / 100)
    const { orderers, peers } = this.network
    const withHeap = phase === 'steady' && this.samples.length % HEAP_PERIOD_SAMPLES === 0
    const nodes = await Promise.all(
      [...orderers, ...peers].map(async (name) => [name, await this.node(name, transactions, withHeap)] as const),
    )
    const all = [...nodes, ['clients', clients], ['explorer page', { heapMiB: (await this.page.heapBytes()) / MIB }]] as const
    const sample = { seconds: Math.round(seconds), phase, values: Object.fromEntries(all.map(([name, of]) => [name, tidy(of)])) }
    this.samples.push(sample)
    return sample
  }

  /** Returns the values of one series in one phase. */
  series(phase: string, subject: string, name: string): number[] {
    return this.samples.flatMap((sample) => (sample.phase === phase ? (sample.values[subject]?.[name] ?? []) : []))
  }

  private async node(name: string, transactions: number, withHeap: boolean): Promise<Record<string, number>> {
    const metric = await this.network.scrape(name)
    const increase = (counter: string): number => this.increase(`${name} ${counter}`, metric(counter))
    const meanMs = (histogram: string): number => (1000 * increase(`${histogram}_sum`)) / increase(`${histogram}_count`)
    return {
      residentMiB: metric('process_resident_memory_bytes') / MIB,
      ...(withHeap && { heapMiB: (await this.network.heapBytes(name)) / MIB }),
      descriptors: metric('process_open_fds'),
      cpuMsPerTransaction: (1000 * increase('process_cpu_seconds_total')) / transactions,
      eventLoopP99Ms: 1000 * metric('nodejs_eventloop_lag_p99_seconds'),
      blockMs: meanMs('heddle_peer_block_seconds'),
      endorseMs: meanMs('heddle_endorser_seconds'),
    }
  }

  private increase(counter: string, value: number): number {
    const before = this.counters.get(counter) ?? 0
    this.counters.set(counter, value)
    return value - before
  }
}

/** Rounds the values, and drops those that are undefined in this interval, such as the block time of an orderer. */
function tidy(values: Readonly<Record<string, number>>): Record<string, number> {
  const defined = Object.entries(values).filter(([, value]) => Number.isFinite(value))
  return Object.fromEntries(defined.map(([name, value]) => [name, Number(value.toFixed(2))]))
}
