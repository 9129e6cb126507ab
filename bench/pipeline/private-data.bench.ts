// Compares writes to a private data collection with the same writes to public state. Each runs in its own process, so that peak
// memory and compiled code are its own.
import process from 'node:process'
import { percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { Child } from '../../packages/testkit/src/child.ts'
import { inFlight, settled, twoOrganizations } from './two-organizations.ts'

const IN_FLIGHT = 1_000
const TRANSACTIONS = Number(process.env.HEDDLE_BENCH_TRANSACTIONS ?? 20_000)
const WARM_UP = TRANSACTIONS / 2
const SINGLE_TRANSACTIONS = TRANSACTIONS / 20

async function measure(isPrivate: boolean) {
  await using bench = await twoOrganizations({}, isPrivate)
  const load = async (count: number, prefix: string): Promise<void> => {
    await inFlight(count, IN_FLIGHT, (index) => bench.write(`${prefix}${index}`))
    await settled(bench.network)
  }
  await load(WARM_UP, 'warm')
  const [started, cpu, before] = [performance.now(), process.cpuUsage(), bench.disk]
  await load(TRANSACTIONS, 'key')
  const [seconds, { user, system }, after] = [(performance.now() - started) / 1000, process.cpuUsage(cpu), bench.disk]
  const latencies: number[] = []
  for (let index = 0; index < SINGLE_TRANSACTIONS; index++) {
    const from = performance.now()
    await bench.write(`single${index}`)
    latencies.push(performance.now() - from)
  }
  for (const peer of bench.network.peers)
    if ((await peer.missingPrivateData('main')).length > 0) throw new Error(`${peer.name} committed without private data`)
  return {
    throughput: TRANSACTIONS / seconds,
    cpu: (user + system) / TRANSACTIONS,
    p50: percentile(latencies, 0.5),
    peakMemory: process.resourceUsage().maxRSS / 1024,
    disk: { fsyncs: (after.syncs - before.syncs) / TRANSACTIONS, bytes: (after.bytes - before.bytes) / TRANSACTIONS },
  }
}

const variant = process.argv.find((argument) => argument === 'public' || argument === 'private')
if (variant !== undefined) process.stdout.write(`${JSON.stringify(await measure(variant === 'private'))}\n`)
else
  await runBenchmark('private-data', async (log) => {
    const run = async (name: string): Promise<Awaited<ReturnType<typeof measure>>> => {
      log(`${name} writes: ${TRANSACTIONS} with ${IN_FLIGHT} in flight, then ${SINGLE_TRANSACTIONS} one at a time`)
      return JSON.parse(await Child.node(name, new URL(import.meta.url), [name], { execArgv: process.execArgv }).output())
    }
    const open = await run('public')
    const secret = await run('private')
    const name = 'the same writes to public state'
    return [
      row('throughput', 'transactions/s', secret.throughput, { name, value: open.throughput }, secret.disk),
      row('cpu', 'µs per transaction', secret.cpu, { name, value: open.cpu }),
      row('p50', 'ms', secret.p50, { name, value: open.p50 }),
      row('peak-memory', 'MiB', secret.peakMemory, { name, value: open.peakMemory }),
    ]
  })
