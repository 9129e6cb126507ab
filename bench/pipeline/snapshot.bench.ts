// Measures the upkeep of a ledger: its disk use, a join by a snapshot, a rebuild, a restore and a scrub against fetching and validating the
// chain, and how a snapshot of a large state affects commits.
// `--transactions N` and `--keys N` change the sizes.
import { rm } from 'node:fs/promises'
import process from 'node:process'
import { setTimeout } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { backUpNode, rebuildState, restoreNode } from '@heddle/sdk/admin'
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

  const disk = []
  for (const store of ['blocks', 'blocks-index', 'history', 'state'])
    disk.push(row(`disk for ${store}`, 'bytes/transaction', (await bench.bytes(source.name, store)) / TRANSACTIONS))

  log('scrubbing a peer, rebuilding its state, and restoring it')
  const other = network.peers[1]!
  const scrubbed = await timed(() => other.scrub('main'))
  const backup = `${bench.path(other.name)}.tar`
  const backedUp = await timed(() => backUpNode(network.config, other.name, backup))
  await other.stop()
  const command = await timed(() => rebuildState(network.config, other.name))
  await rm(bench.path(other.name, 'state'), { recursive: true })
  const rebuilt = await timed(() => other.start())
  await other.stop()
  await rm(bench.path(other.name), { recursive: true })
  const restored = await timed(() => restoreNode(network.config, backup).then(() => other.start()))
  if (other.commitHash('main') !== source.commitHash('main')) throw new Error('the restored peer has another commit hash')

  log(`filling the state up to ${KEYS} keys`)
  const fills = Math.ceil((KEYS - TRANSACTIONS) / KEYS_PER_TRANSACTION)
  await inFlight(fills, 8, (index) => bench.fill(TRANSACTIONS + index * KEYS_PER_TRANSACTION, KEYS_PER_TRANSACTION))
  await source.reach('main', network.channel('main').height)
  /** Commits one transaction after another until `work` is done, and returns the longest time for one, in seconds. */
  async function longestCommit(work: Promise<unknown>): Promise<number> {
    let [longest, isDone] = [0, false]
    const ending = work.finally(() => (isDone = true))
    while (!isDone) longest = Math.max(longest, (await timed(() => bench.write('key0'))).wall)
    await ending
    return longest
  }
  const taken = await timed(() => source.snapshots('main').create())
  const quiet = await longestCommit(setTimeout(taken.wall * 1e3))
  const during = await longestCommit(source.snapshots('main').create())
  const { path } = await source.snapshots('main').create()
  log('joining by its snapshot in a new process')
  const child = Child.node('the joining peer', new URL('joining-peer.ts', import.meta.url), [path!], {
    ipc: 'json',
    stderr: 'inherit',
  })
  const large = (await child.waitForMessage(undefined, 3_600_000)) as { seconds: number; peakMiB: number }
  const replay = `replaying ${TRANSACTIONS} transactions`
  return [
    ...disk,
    ...Object.entries({
      'join by snapshot': joined,
      'rebuild the state at a start': rebuilt,
      'rebuild and verify the state offline': command,
      'back up': backedUp,
      'restore and start': restored,
      'scrub at full speed': scrubbed,
    }).flatMap(([name, { wall, cpu }]) => [
      row(name, 's', wall, { name: replay, value: replayed.wall }),
      row(`${name}, CPU time`, 's', cpu, { name: replay, value: replayed.cpu }),
    ]),
    row('slowest transaction during a snapshot', 's', during, { name: 'without a snapshot', value: quiet }),
    row(`take a snapshot of ${KEYS} keys`, 's', taken.wall),
    row(`join with ${KEYS} keys`, 's', large.seconds),
    row(`join with ${KEYS} keys, peak resident memory`, 'MiB', large.peakMiB, { name: 'target', value: 512 }),
  ]
})
