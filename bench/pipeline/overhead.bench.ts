// A regression measure for everything but cryptography: two endorsers, one orderer, three transactions per block,
// in-memory state with 500,000 keys, and an identity plugin that checks nothing. The reference is the same steps on
// plain Maps. It also reports the limit that the hashes of Fabric's formats impose, and where the time goes.
import process from 'node:process'
import { percentile, row, runBenchmark } from '@heddle/testkit/benchmark'
import { inFlight } from '../breadth/row.ts'
import { bareHashes } from './bare-hashes.ts'
import { bareMaps } from './bare-maps.ts'
import { profileByComponent } from './profile-by-component.ts'
import { trustingIdentity } from './trusting-identity.ts'
import { settled, twoOrganizations } from './two-organizations.ts'

const KEYS = Number(process.env.HEDDLE_BENCH_KEYS ?? 500_000)
const TRANSACTIONS = Number(process.env.HEDDLE_BENCH_TRANSACTIONS ?? 60_000)
const WARM_UP = Math.min(3_000, TRANSACTIONS)
const KEYS_PER_TRANSACTION = 500
const IN_FLIGHT = 300
const BLOCK_SIZE = 3
const PROFILED = Math.ceil(TRANSACTIONS / 3)
const ONCE = { transactionId: 1, proposalHash: 1, dataHash: 1 }
/** The client and the orderer each compute one hash; two endorsers and two committing peers verify what they receive. */
const BY_EACH_NODE = { transactionId: 5, proposalHash: 4, dataHash: 3 }

await runBenchmark('overhead', async (log) => {
  await using bench = await twoOrganizations({
    storage: 'memory',
    stateDb: 'memory',
    identity: trustingIdentity,
    channels: { main: { batch: { maxMessageCount: BLOCK_SIZE } } },
  })
  const { network } = bench
  log(`filling the state with ${KEYS} keys`)
  await inFlight(KEYS / KEYS_PER_TRANSACTION, 20, async (index) => {
    await bench.fill(index * KEYS_PER_TRANSACTION, KEYS_PER_TRANSACTION)
  })
  await settled(network)
  const spread = (index: number): string => `key${(index * 7919) % KEYS}`
  await inFlight(WARM_UP, IN_FLIGHT, (index) => bench.write(spread(index)))
  await settled(network)

  log(`measuring ${TRANSACTIONS} transactions, ${IN_FLIGHT} in flight`)
  const heights = network.peers[0]!.height('main')
  const latencies = new Float64Array(TRANSACTIONS)
  const started = performance.now()
  await inFlight(TRANSACTIONS, IN_FLIGHT, async (index) => {
    const from = performance.now()
    await bench.write(spread(index + WARM_UP))
    latencies[index] = performance.now() - from
  })
  await settled(network)
  const rate = TRANSACTIONS / ((performance.now() - started) / 1000)
  log(`${(TRANSACTIONS / (network.peers[0]!.height('main') - heights)).toFixed(1)} transactions per block`)
  log('the same steps on bare Maps')
  const bare = bareMaps(KEYS, TRANSACTIONS, BLOCK_SIZE)
  const peakMemory = process.resourceUsage().maxRSS / 1024
  log('the hashes alone')
  const block = (await network.channel('main').block(heights + Math.floor(TRANSACTIONS / BLOCK_SIZE / 2)))!
  const once = bareHashes(block, ONCE, TRANSACTIONS)
  const byEachNode = bareHashes(block, BY_EACH_NODE, TRANSACTIONS)
  log(`profiling ${PROFILED} more transactions`)
  const parts = await profileByComponent(() =>
    inFlight(PROFILED, IN_FLIGHT, (index) => bench.write(spread(index + WARM_UP + TRANSACTIONS))),
  )
  return [
    row('throughput', 'transactions/s', rate, { name: 'the same steps on bare Maps, no formats, no hashes', value: bare }),
    row('throughput-to-hashes-once', 'transactions/s', rate, {
      name: 'SHA-256 alone on one thread, each hash once',
      value: once,
    }),
    row('throughput-to-hashes', 'transactions/s', rate, { name: 'SHA-256 alone on one thread, by each node', value: byEachNode }),
    row('p50', 'ms', percentile(latencies, 0.5)),
    row('p99', 'ms', percentile(latencies, 0.99)),
    row('peak-memory', 'MiB', peakMemory),
    // Profiling slows the thread, so its shares are applied to the time measured without it.
    ...parts.map(([component, share]) => row(`time-${component}`, 'us', (share * 1e6) / rate)),
  ]
})
