/**
 * `npm run test:raft -- [--kills N] [--full] [--seed S]`: runs three orderer processes over TCP with mutual TLS, on
 * disks that lose unsynced data, with clients and two peers in this process. It kills and restarts one, two or all
 * orderers under load and checks that no acknowledged transaction is lost. A control run with no-op syncs must lose
 * some. Exits with 1 otherwise.
 */
import { randomInt } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { createNetworkFromFile, type Network, seededRandom } from '@heddle/core'
import type { Block } from '@heddle/core/model'
import type { Random } from '@heddle/core/plugin'
import { type CheckResult, Checks } from '../support/checks.ts'
import { chainOnDisk, chainsOnDisk, checkOrderers, checkPeers, lost } from '../support/killing/check-ledgers.ts'
import { Load } from '../support/killing/load.ts'
import { CHANNEL, ORDERERS, ORGANIZATIONS, PEERS, prepareKillNetwork } from '../support/killing/network.ts'
import { OrdererChildren } from '../support/killing/orderer-children.ts'

const PLUGIN = fileURLToPath(new URL('../../../packages/consensus-raft/dist/index.js', import.meta.url))
const DEFAULT_KILLS = 30
const FULL_KILLS = 200
/** The service counts as down after this long without an acknowledgement while all orderers are up. */
const STALL_TIMEOUT_MS = 40_000

const usage = `usage: test:raft [--kills N (${DEFAULT_KILLS})] [--full (${FULL_KILLS} kills)] [--seed S (random)]
  The seed determines the kill schedule; the exact timing depends on the machine.`

const log = (text: string): boolean => process.stderr.write(`raft: ${text}\n`)
const sleep = (milliseconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, milliseconds))

interface Context {
  readonly orderers: OrdererChildren
  readonly peers: Network
  /** A network handle with clients but no nodes. */
  readonly clients: Network
  readonly load: Load
  readonly random: Random
}

/** Runs the network in a temporary folder, calls `act` to inject faults and `judge` to check the result, then stops it. */
async function withNetwork(
  seed: string,
  ignoreSync: boolean,
  act: (context: Context) => Promise<CheckResult[]>,
  judge: (folder: string, context: Context) => Promise<CheckResult[]>,
): Promise<CheckResult[]> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-raft-kill-'))
  const networks: Network[] = []
  let orderers: OrdererChildren | undefined
  try {
    // Snapshot frequently, so that logs are compacted and restarted nodes catch up by pulling blocks.
    const ordering = { use: PLUGIN, options: { snapshotInterval: 64 * 1024 } }
    const file = await prepareKillNetwork(folder, ordering)
    orderers = new OrdererChildren(file, ignoreSync)
    const started = await Promise.all(ORDERERS.map((name) => orderers!.start(name)))
    if (started.includes(false)) throw new Error(`the orderers failed to start: ${orderers.faults.join('; ')}`)
    const peers = await createNetworkFromFile(file, { only: PEERS })
    networks.push(peers)
    const clients = await createNetworkFromFile(file, { only: [] })
    networks.push(clients)
    const gateways = ORGANIZATIONS.map((name) => peers.gateway(clients.organization(name).identity('client')))
    const random = seededRandom(seed)
    const load = new Load(gateways, random.fork('load'))
    const context = { orderers, peers, clients, load, random }
    if (!(await load.next(STALL_TIMEOUT_MS))) throw new Error('nothing was ordered before the first kill')
    const checks = await act(context)
    return [...checks, ...(await judge(dirname(file), context))]
  } finally {
    await orderers?.stop()
    for (const network of networks) await network.stop().catch(() => {})
    await rm(folder, { recursive: true, force: true })
  }
}

/** Picks the orderers to kill: usually one, sometimes two (no quorum), sometimes all (only synced data survives). */
function victims(up: readonly string[], random: Random, total: number): string[] {
  const draw = random.float()
  const count = Math.min(total, draw < 0.7 ? 1 : draw < 0.85 ? 2 : 3)
  const left = [...up]
  const chosen: string[] = []
  while (chosen.length < count && left.length > 0) chosen.push(...left.splice(Math.floor(random.float() * left.length), 1))
  return chosen
}

async function runKills({ orderers, load, random }: Context, total: number): Promise<CheckResult[]> {
  const stuck: string[] = []
  const restarts: Promise<unknown>[] = []
  let kills = 0
  let whileStarting = 0
  while (kills < total) {
    // Usually, but not always, let the service recover before the next kill.
    if (random.float() < 0.7) {
      await Promise.all(restarts.splice(0))
      if (!(await load.next(STALL_TIMEOUT_MS))) stuck.push(`nothing was acknowledged after kill ${kills}`)
      if (stuck.length > 0) break
    }
    await sleep(random.float() * 700)
    const chosen = victims(orderers.up, random, total - kills)
    for (const name of chosen) if (!(await orderers.isServing(name))) whileStarting++
    await orderers.kill(chosen)
    kills += chosen.length
    log(`kill ${kills} of ${total}: ${chosen.join(', ')}; ${load.acknowledged.size} transactions acknowledged`)
    for (const name of chosen) restarts.push(sleep(random.float() * 600).then(() => orderers.start(name)))
  }
  await Promise.all(restarts)
  if (stuck.length === 0 && !(await load.next(STALL_TIMEOUT_MS))) stuck.push('nothing was acknowledged after the last kill')
  if (!(await load.end(STALL_TIMEOUT_MS))) stuck.push('some transactions were never acknowledged')
  log(`${whileStarting} of the kills hit an orderer that was starting; client errors: ${JSON.stringify([...load.refused])}`)
  return [
    { name: `after each of ${kills} kills transactions are acknowledged again`, complaints: stuck },
    { name: 'no orderer exited on its own', complaints: [...orderers.faults] },
  ]
}

/** Resolves to false if the promise does not resolve in time. */
async function inTime(promise: Promise<unknown>): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<boolean>((resolve) => {
    timer = setTimeout(() => resolve(false), STALL_TIMEOUT_MS)
  })
  try {
    return await Promise.race([promise.then(() => true), late])
  } finally {
    clearTimeout(timer)
  }
}

/** Resolves when an orderer delivers the block with this number. */
async function delivers({ clients }: Context, orderer: string, number: number): Promise<void> {
  const identity = clients.organization(ORGANIZATIONS[0]!).identity('client')
  const remote = await clients.remoteOrderer(orderer, CHANNEL, identity)
  for (const end = performance.now() + STALL_TIMEOUT_MS; performance.now() < end; ) {
    const reading = new AbortController()
    try {
      for await (const block of remote.deliver(number, reading.signal)) if (block.number === number) return
    } catch {
      // The orderer may have just been killed, which closes the connection.
      await sleep(100)
    } finally {
      reading.abort()
    }
  }
  throw new Error(`${orderer} did not deliver block ${number}`)
}

/** Waits for all orderers and peers to catch up, then checks the chains on disk. */
async function verdict(folder: string, context: Context): Promise<CheckResult[]> {
  const { orderers, peers, load } = context
  const late: string[] = []
  const height = (await load.last()) + 1
  for (const peer of peers.peers)
    if (!(await inTime(peer.reach(CHANNEL, height)))) late.push(`${peer.name} did not reach block ${height - 1}`)
  await Promise.all(
    ORDERERS.map((name) =>
      delivers(context, name, height - 1).catch((error: Error) => {
        late.push(error.message)
      }),
    ),
  )
  await orderers.stop()
  const chains = await chainsOnDisk(folder)
  return [
    { name: `all orderers and peers catch up (${height} blocks)`, complaints: late },
    ...checkOrderers(chains, height, load.acknowledged),
    ...(await checkPeers(peers.peers, [...chains.values()][0]!, height, load.acknowledged)),
  ]
}

/** The control run: kills all orderers on disks that ignore syncs, and passes if the loss is detected. */
async function controlRun(seed: string): Promise<CheckResult> {
  let acknowledged = 0
  const startFailures: string[] = []
  const checks = await withNetwork(
    seed,
    true,
    async ({ orderers, load }) => {
      for (let i = 0; i < 20; i++) await load.next(STALL_TIMEOUT_MS)
      await orderers.kill(orderers.up)
      acknowledged = load.acknowledged.size
      // Restart them on whatever their disks still hold.
      await Promise.all(ORDERERS.map((name) => orderers.start(name)))
      await load.end(1)
      return []
    },
    async (folder, { orderers, load }) => {
      await orderers.stop()
      startFailures.push(...orderers.faults)
      // Files that no longer form a chain count as empty.
      const chains = await Promise.all(ORDERERS.map((name) => chainOnDisk(folder, name).catch((): Block[] => [])))
      return chains.map((chain, i) => ({ name: ORDERERS[i]!, complaints: lost(chain, load.acknowledged) }))
    },
  )
  const least = Math.min(...checks.map(({ complaints }) => complaints.length))
  return {
    name: `the loss is detected with no-op syncs: ${least} of ${acknowledged} acknowledged transactions are missing from every orderer, ${startFailures.length} orderers refuse to start`,
    complaints: least > 0 ? [] : ['no orderer lost anything'],
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: { kills: { type: 'string' }, full: { type: 'boolean' }, seed: { type: 'string' }, help: { type: 'boolean' } },
  })
  if (values.help === true) {
    process.stdout.write(`${usage}\n`)
    return
  }
  const kills = Number(values.kills ?? (values.full === true ? FULL_KILLS : DEFAULT_KILLS))
  if (!Number.isSafeInteger(kills) || kills < 1) throw new RangeError(`--kills must be a positive integer, not ${values.kills}`)
  const seed = values.seed ?? String(randomInt(2 ** 32))
  log(`${kills} kills, seed ${seed}`)
  const started = performance.now()
  const checks = await withNetwork(seed, false, (context) => runKills(context, kills), verdict)
  log('control run with no-op syncs: the loss must be detected')
  checks.push(await controlRun(seed))
  const report = new Checks()
  for (const each of checks) report.record(each)
  process.stdout.write(`${kills} kills, seed ${seed}, ${((performance.now() - started) / 1000).toFixed(1)} s\n`)
  report.end()
}

try {
  await main()
} catch (error) {
  // Show the usage for invalid arguments, and the stack for any other error.
  const isUsage = error instanceof RangeError || String((error as { code?: string }).code).startsWith('ERR_PARSE_ARGS')
  process.stderr.write(isUsage ? `${(error as Error).message}\n${usage}\n` : `${(error as Error).stack ?? String(error)}\n`)
  process.exitCode = 2
}
