// Compares the four ordering plugins on one ledger, which migrates from each to the next.
import { type BenchmarkRow, percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { inFlight } from '../breadth/row.ts'
import { type Bench, settled, twoOrganizations } from './two-organizations.ts'

const MIGRATIONS = [
  { ordering: 'raft', orderers: 3 },
  { ordering: 'kafka', orderers: 3 },
  { ordering: 'bft', orderers: 4 },
]
const IN_FLIGHT = 500
const WARM_UP = 3_000
const TRANSACTIONS = 6_000
const SEQUENTIAL_TRANSACTIONS = 300

await runBenchmark('consensus', async (log) => {
  await using bench = await twoOrganizations({ base: import.meta.url })
  // The first plugin would otherwise pay for optimizing the code that all of them share.
  log('warming up')
  await measure(bench, 'warm-up')
  log('measuring solo')
  const solo = await measure(bench, 'solo')
  const rows: BenchmarkRow[] = [
    row('throughput-solo', 'transactions/s', solo.throughput),
    row('p50-lone-solo', 'ms', solo.p50Lone),
  ]
  for (const target of MIGRATIONS) {
    const { ordering: name } = target
    const channel = bench.network.channel('main')
    log(`migrating to ${name} at height ${channel.height}, and measuring it`)
    const { writePauseMs } = await channel.migrate(target)
    const { throughput, p50Lone } = await measure(bench, name)
    rows.push(
      row(`throughput-${name}`, 'transactions/s', throughput, { name: 'solo', value: solo.throughput }),
      row(`p50-lone-${name}`, 'ms', p50Lone, { name: 'solo', value: solo.p50Lone }),
      row(`write-pause-${name}`, 'ms', writePauseMs!, { name: 'goal', value: 2_000 }),
    )
  }
  return rows
})

async function measure(bench: Bench, prefix: string) {
  await inFlight(WARM_UP, IN_FLIGHT, (index) => bench.write(`${prefix} warm ${index}`))
  await settled(bench.network)
  const started = performance.now()
  await inFlight(TRANSACTIONS, IN_FLIGHT, (index) => bench.write(`${prefix} ${index}`))
  await settled(bench.network)
  const throughput = TRANSACTIONS / ((performance.now() - started) / 1000)
  const latencies = new Float64Array(SEQUENTIAL_TRANSACTIONS)
  for (let index = 0; index < latencies.length; index++) {
    const from = performance.now()
    await bench.write(`${prefix} lone ${index}`)
    latencies[index] = performance.now() - from
  }
  return { throughput, p50Lone: percentile(latencies, 0.5) }
}
