// Compares joining by a snapshot with replaying the chain, and measures the memory of a join with a large state.
// `--transactions N` and `--keys N` change the sizes.
import process from 'node:process'
import { parseArgs } from 'node:util'
import { row, runBenchmark } from '@heddle/testkit/benchmark'
import { Child } from '../../packages/testkit/src/child.ts'
import { inFlight, settled, twoOrganizations } from './two-organizations.ts'

const { values } = parseArgs({ strict: false, options: { transactions: { type: 'string' }, keys: { type: 'string' } } })
const TRANSACTIONS = Number(values.transactions ?? 100_000)
const KEYS = Number(values.keys ?? 1_000_000)
const KEYS_PER_TRANSACTION = 500

/** Returns the wall time and the CPU time of all threads, in seconds. */
async function timed(work: () => Promise<unknown>): Promise<{ wall: number; cpu: number }> {
  const [started, before] = [performance.now(), process.cpuUsage()]
  await work()
  const { user, system } = process.cpuUsage(before)
  return { wall: (performance.now() - started) / 1e3, cpu: (user + system) / 1e6 }
}

await runBenchmark('snapshot', async (log) => {
  await using bench = await twoOrganizations()
  const { network } = bench
  const source = network.peers[0]!
  log(`committing ${TRANSACTIONS} transactions, each with a new key`)
  await inFlight(TRANSACTIONS, 500, (index) => bench.write(`key${index}`))
  await settled(network)
  const snapshot = await source.snapshots('main').create()
  const add = async (name: string, options = {}) => {
    const time = await timed(async () => {
      await network.organization('Org1').addPeer(name, options)
      await network.peer(name).reach('main', source.height('main'))
    })
    if (network.peer(name).commitHash('main') !== source.commitHash('main')) throw new Error(`${name} has another commit hash`)
    await network.peer(name).stop()
    return time
  }
  log('adding one peer that joins by the snapshot, and one that replays the chain')
  const joined = await add('joined', { snapshot })
  const replayed = await add('replayed')

  log(`filling the state up to ${KEYS} keys`)
  const fills = Math.ceil((KEYS - TRANSACTIONS) / KEYS_PER_TRANSACTION)
  await inFlight(fills, 8, (index) => bench.fill(TRANSACTIONS + index * KEYS_PER_TRANSACTION, KEYS_PER_TRANSACTION))
  await source.reach('main', network.channel('main').height)
  const taken = await timed(() => source.snapshots('main').create())
  const { path } = await source.snapshots('main').create()
  log('joining by its snapshot in a new process')
  const child = Child.node('the joining peer', new URL('joining-peer.ts', import.meta.url), [path!], {
    ipc: 'json',
    stderr: 'inherit',
  })
  const large = (await child.waitForMessage(undefined, 3_600_000)) as { seconds: number; peakMiB: number }
  const replay = `replaying ${TRANSACTIONS} transactions`
  return [
    row('join by snapshot', 's', joined.wall, { name: replay, value: replayed.wall }),
    row('join by snapshot, CPU time', 's', joined.cpu, { name: replay, value: replayed.cpu }),
    row(`take a snapshot of ${KEYS} keys`, 's', taken.wall),
    row(`join with ${KEYS} keys`, 's', large.seconds),
    row(`join with ${KEYS} keys, peak resident memory`, 'MiB', large.peakMiB, { name: 'target', value: 512 }),
  ]
})
