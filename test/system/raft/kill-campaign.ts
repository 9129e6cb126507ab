// Three orderer processes over TCP with mutual TLS, on disks that lose unsynced data, with clients and two peers in this process.

import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Block } from '@heddle/api/ledger'
import type { Random } from '@heddle/api/utilities'
import { createNetworkFromFile, type Network, seededRandom } from '@heddle/sdk'
import { hostOf } from '@heddle/sdk/host'
import { within } from '@heddle/testkit'
import {
  chainOnDisk,
  chainsOnDisk,
  checkOrderers,
  checkPeers,
  lost,
  type OrdererViolations,
  type PeerViolations,
} from '../support/killing/check-ledgers.ts'
import { Load } from '../support/killing/load.ts'
import { CHANNEL, ORDERERS, ORGANIZATIONS, PEERS, prepareKillNetwork } from '../support/killing/network.ts'
import { OrdererChildren } from '../support/killing/orderer-children.ts'

const PLUGIN = fileURLToPath(new URL('../../../packages/consensus-raft/dist/index.js', import.meta.url))
/** The service counts as down after this long without an acknowledgement while all orderers are up. */
const STALL_TIMEOUT_MS = 40_000

const log = (text: string): boolean => process.stderr.write(`raft: ${text}\n`)

/** The outcome of a campaign. Each list names violations, and must be empty. */
export interface CampaignReport extends OrdererViolations, PeerViolations {
  readonly acknowledged: number
  readonly blocks: number
  /** The times when the service did not come back. */
  readonly stalls: readonly string[]
  readonly unexpectedExits: readonly string[]
  /** The nodes that did not catch up. */
  readonly late: readonly string[]
}

interface Context {
  readonly folder: string
  readonly orderers: OrdererChildren
  readonly peers: Network
  /** A network handle with clients but no nodes. */
  readonly clients: Network
  readonly load: Load
  readonly random: Random
}

/** Runs the network in a temporary folder, calls `act` once it has ordered a transaction, and then stops it. */
async function withNetwork<T>(seed: string, ignoreSync: boolean, act: (context: Context) => Promise<T>): Promise<T> {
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
    if (!(await load.next(STALL_TIMEOUT_MS))) throw new Error('nothing was ordered before the first kill')
    return await act({ folder: dirname(file), orderers, peers, clients, load, random })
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

/** Returns the times when the service did not come back. */
async function runKills({ orderers, load, random }: Context, total: number): Promise<string[]> {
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
  return stuck
}

/** Resolves when an orderer delivers the block with this number. */
async function delivers({ clients }: Context, orderer: string, number: number): Promise<void> {
  const identity = clients.organization(ORGANIZATIONS[0]!).identity('client')
  const remote = await hostOf(clients).remoteOrderer(orderer, CHANNEL, identity)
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

/** Kills and restarts one, two or all orderers under load, waits for all nodes to catch up, and examines their chains. */
export function killCampaign(seed: string, kills: number): Promise<CampaignReport> {
  return withNetwork(seed, false, async (context) => {
    const { folder, orderers, peers, load } = context
    log(`${kills} kills, seed ${seed}`)
    const stalls = await runKills(context, kills)
    const height = (await load.last()) + 1
    const waits = await Promise.allSettled([
      ...peers.peers.map((peer) =>
        within(STALL_TIMEOUT_MS, peer.reach(CHANNEL, height), `${peer.name} to reach block ${height - 1}`),
      ),
      ...ORDERERS.map((name) => delivers(context, name, height - 1)),
    ])
    const unexpectedExits = [...orderers.faults]
    await orderers.stop()
    const chains = await chainsOnDisk(folder)
    return {
      acknowledged: load.acknowledged.size,
      blocks: height,
      stalls,
      unexpectedExits,
      late: waits.flatMap((wait) => (wait.status === 'rejected' ? String(wait.reason) : [])),
      ...checkOrderers(chains, height, load.acknowledged),
      ...(await checkPeers(peers.peers, [...chains.values()][0]!, height, load.acknowledged)),
    }
  })
}

/** Kills all orderers on disks that ignore syncs, and returns how many acknowledged transactions each of them has lost. */
export function lossesWithoutSync(seed: string): Promise<number[]> {
  return withNetwork(seed, true, async ({ folder, orderers, load }) => {
    for (let i = 0; i < 20; i++) await load.next(STALL_TIMEOUT_MS)
    await orderers.kill(orderers.up)
    // Restart them on whatever their disks still hold.
    await Promise.all(ORDERERS.map((name) => orderers.start(name)))
    await load.end(1)
    await orderers.stop()
    // Files that no longer form a chain count as empty.
    const chains = await Promise.all(ORDERERS.map((name) => chainOnDisk(folder, name).catch((): Block[] => [])))
    return chains.map((chain) => lost(chain, load.acknowledged).length)
  })
}
