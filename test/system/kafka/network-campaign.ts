import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { createNetworkFromFile, type Network, seededRandom } from '@heddle/sdk'
import { chainsOnDisk, checkOrderers, checkPeers } from '../support/killing/check-ledgers.ts'
import { Load } from '../support/killing/load.ts'
import { CHANNEL, ORDERERS, ORGANIZATIONS, PEERS, prepareKillNetwork } from '../support/killing/network.ts'
import { OrdererChildren } from '../support/killing/orderer-children.ts'
import type { ClusterAdmin } from './cluster-admin.ts'
import type { KafkaCluster } from './kafka-cluster.ts'

const PLUGIN = fileURLToPath(new URL('../../../packages/consensus-kafka/dist/index.js', import.meta.url))
/** The longest allowed time without an acknowledgment. It exceeds the time that brokers need to detect a failure. */
const STALL_TIMEOUT_MS = 60_000
/** The number of acknowledgments required between two faults. */
const ACKS_BETWEEN_FAULTS = 25

export interface NetworkCampaignOptions {
  readonly cluster: KafkaCluster
  readonly admin: ClusterAdmin
  /** The number of broker kills, and of orderer kills. */
  readonly kills: number
  readonly log: (line: string) => void
}

/**
 * Runs a complete network on three brokers: three orderer processes whose disks lose unsynced data when killed, two
 * peers, and clients that submit endorsed transactions and sometimes resubmit them. Brokers and orderers are killed
 * with -9 under load. The peers must find each acknowledged transaction VALID exactly once and have the same commit
 * hash.
 *
 * @returns a summary
 * @throws AssertionError if a guarantee is violated
 */
export async function networkCampaign({ cluster, admin, kills, log }: NetworkCampaignOptions): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'heddle-kafka-network-'))
  const topic = `network-${process.pid}`
  const networks: Network[] = []
  let orderers: OrdererChildren | undefined
  try {
    const ordering = { use: PLUGIN, options: { brokers: cluster.addresses, topics: { [CHANNEL]: topic } } }
    const file = await prepareKillNetwork(folder, ordering)
    orderers = new OrdererChildren(file, false)
    const started = await Promise.all(ORDERERS.map((name) => orderers!.start(name)))
    assert.ok(!started.includes(false), `the orderers failed to start: ${orderers.faults.join('; ')}`)
    const peers = await createNetworkFromFile(file, { only: PEERS })
    networks.push(peers)
    const clients = await createNetworkFromFile(file, { only: [] })
    networks.push(clients)
    const load = new Load(
      ORGANIZATIONS.map((name) => peers.gateway(clients.organization(name).identity('client'))),
      seededRandom(topic),
    )
    for (let round = 0; round < kills; round++) {
      await progress(load)
      const broker = await victim(admin, cluster, topic, round)
      await cluster.kill(broker)
      await progress(load)
      const orderer = ORDERERS[round % ORDERERS.length]!
      await orderers.kill([orderer])
      await progress(load)
      const [isUp] = await Promise.all([orderers.start(orderer), cluster.restart(broker)])
      assert.ok(isUp, `${orderer} failed to restart: ${orderers.faults.join('; ')}`)
      // Wait for all replicas, or the next kill would make the brokers reject every append.
      while ((await admin.inSync(topic).catch(() => 0)) < cluster.ids.length) await sleep(100)
      log(`${round + 1} of ${kills} rounds on a complete network, ${load.acknowledged.size} acknowledged`)
    }
    assert.ok(await load.end(STALL_TIMEOUT_MS), 'some transactions were never acknowledged')
    const violations = await verdict(dirname(file), { orderers, peers, load })
    const broken = Object.entries(violations).filter(([, found]) => found.length > 0)
    assert.deepEqual(broken, [])
    return `${load.acknowledged.size} acknowledged; client errors: ${JSON.stringify(Object.fromEntries(load.refused))}`
  } finally {
    await orderers?.stop()
    for (const network of networks) await network.stop().catch(() => {})
    await rm(folder, { recursive: true, force: true })
  }
}

async function progress(load: Load): Promise<void> {
  const goal = load.acknowledged.size + ACKS_BETWEEN_FAULTS
  while (load.acknowledged.size < goal)
    assert.ok(await load.next(STALL_TIMEOUT_MS), `no acknowledgment for ${STALL_TIMEOUT_MS / 1000} s`)
}

/** Selects the topic's leader, the controller and another broker in rotation. */
async function victim(admin: ClusterAdmin, cluster: KafkaCluster, topic: string, round: number): Promise<number> {
  const [leader, controller] = [await admin.leaderOf(topic), await admin.controller()]
  if (round % 3 === 0) return leader
  if (round % 3 === 1) return controller
  return cluster.ids.find((id) => id !== leader && id !== controller) ?? leader
}

async function verdict(
  folder: string,
  { orderers, peers, load }: { readonly orderers: OrdererChildren; readonly peers: Network; readonly load: Load },
): Promise<Record<string, readonly string[]>> {
  const height = (await load.last()) + 1
  for (const peer of peers.peers) await peer.reach(CHANNEL, height)
  // Each orderer reads the topic independently, so the one that started last needs time to catch up.
  let chains = await chainsAt(folder, orderers)
  for (const end = performance.now() + STALL_TIMEOUT_MS; performance.now() < end; ) {
    if ([...chains.values()].every((chain) => chain.length >= height)) break
    await Promise.all(ORDERERS.map((name) => orderers.start(name)))
    await sleep(1_000)
    chains = await chainsAt(folder, orderers)
  }
  return {
    unexpectedExits: [...orderers.faults],
    ...checkOrderers(chains, height, load.acknowledged),
    ...(await checkPeers(peers.peers, [...chains.values()][0]!, height, load.acknowledged)),
  }
}

/** Stops the orderers and reads the chains from their disks. */
async function chainsAt(folder: string, orderers: OrdererChildren) {
  await orderers.stop()
  return chainsOnDisk(folder)
}
