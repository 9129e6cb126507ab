// Ten peers in three organizations on a config with gossip: leaders are stopped, peers restarted, and one is added.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { loadConfigFile, MemoryMetrics, type Network, type Peer, startNetwork } from '@heddle/sdk'
import { beforeAll, expect } from 'vitest'
import { sequence } from '../support/sequence.ts'

const CHANNEL = 'trade'
const ORGANIZATIONS = ['North', 'South', 'West']

/** A peer's gossip status. */
interface GossipStatus {
  readonly isLeader?: boolean
  readonly neighbours?: readonly { readonly node: string; readonly mspId: string }[]
  readonly mesh?: number
  readonly blocks?: { readonly gossip: number; readonly pull: number; readonly orderer: number }
}

const organizationOf = ({ name }: Peer): string => name.split('.')[1]!

const gossipOf = (peer: Peer): GossipStatus =>
  (peer.status().channels.find(({ channel }) => channel === CHANNEL)?.dissemination ?? {}) as GossipStatus

/** A network under load, with its orderer's metrics. */
class TenPeers {
  readonly network: Network
  private readonly metrics: MemoryMetrics
  private sent = 0
  private loading = false
  private load: Promise<void> = Promise.resolve()
  failures: string[] = []

  constructor(network: Network, metrics: MemoryMetrics) {
    this.network = network
    this.metrics = metrics
  }

  /** The number of peers that are currently pulling from the orderer. */
  get readers(): number {
    return this.counted('heddle_order_deliver_opened_total') - this.counted('heddle_order_deliver_closed_total')
  }

  /** The number of blocks that the orderer delivered, excluding the first of each stream, which the peer already has. */
  get delivered(): number {
    return this.counted('heddle_order_deliver_blocks_total') - this.counted('heddle_order_deliver_opened_total')
  }

  get running(): Peer[] {
    return this.network.peers.filter((peer) => peer.running)
  }

  get leaders(): Peer[] {
    return this.running.filter((peer) => gossipOf(peer).isLeader === true)
  }

  get height(): number {
    return Math.max(...this.running.map((peer) => peer.height(CHANNEL)))
  }

  async submit(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const number = this.sent++
      // Submit through a running peer's organization, since peers stop and start here.
      const through = organizationOf(this.running[number % this.running.length]!)
      const organization = ORGANIZATIONS.find((each) => each.toLowerCase() === through)!
      try {
        await this.network
          .gateway(organization, { channel: CHANNEL })
          .contract('counter')
          .submit('put', `key${number}`, `${number}`)
      } catch (error) {
        this.failures.push((error as Error).message)
      }
    }
  }

  startLoad(): void {
    this.loading = true
    this.load = (async () => {
      while (this.loading) await this.submit(1)
    })()
  }

  async stopLoad(): Promise<void> {
    this.loading = false
    await this.load
  }

  /** Waits until all running peers have the same blocks and commit hash, and returns the height. */
  async agreed(): Promise<number> {
    const { height } = this
    const behind = () => this.running.filter((peer) => peer.height(CHANNEL) < height)
    await expect
      .poll(() => behind().map((peer) => [peer.name, peer.height(CHANNEL), gossipOf(peer)]), {
        message: `peers below height ${height}`,
      })
      .toEqual([])
    const top = Math.max(...this.running.map((peer) => peer.height(CHANNEL)))
    await Promise.all(this.running.map((peer) => peer.reach(CHANNEL, top)))
    const hashes = new Map(this.running.map((peer) => [peer.name, peer.commitHash(CHANNEL)]))
    if (new Set(hashes.values()).size !== 1) throw new Error(`commit hashes differ: ${JSON.stringify([...hashes])}`)
    const blocks = new Set<string>()
    for (const peer of this.running) blocks.add(Buffer.from((await peer.block(CHANNEL, top - 1))!.hash()).toString('hex'))
    if (blocks.size !== 1) throw new Error('the last blocks differ')
    return top
  }

  /** Waits until each running organization has one leader and only the leaders pull from the orderer. */
  async settled(): Promise<void> {
    const organizations = [...new Set(this.running.map(organizationOf))].sort()
    await expect
      .poll(() => ({ leaders: this.leaders.map(organizationOf).sort(), readers: this.readers }))
      .toEqual({ leaders: organizations, readers: organizations.length })
  }

  private counted(name: string): number {
    return this.metrics.value(name, { node: 'orderer0.orderer', channel: CHANNEL }) ?? 0
  }
}

let network: Network
let ten: TenPeers

beforeAll(async () => {
  const metrics = new MemoryMetrics()
  const file = fileURLToPath(new URL('network.yaml', import.meta.url))
  const folder = await mkdtemp(join(tmpdir(), 'heddle-gossip-'))
  network = await startNetwork({ ...(await loadConfigFile(file)), folder }, { metrics })
  ten = new TenPeers(network, metrics)
  return async () => {
    await ten.stopLoad()
    await network.stop()
    await rm(folder, { recursive: true, force: true })
  }
})

const step = sequence()

step('connects ten peers in three organizations, each with a mesh in its own', async () => {
  const isIsolated = (peer: Peer): boolean =>
    (gossipOf(peer).mesh ?? 0) < ten.running.filter((other) => organizationOf(other) === organizationOf(peer)).length - 1
  await expect.poll(() => ten.running.filter(isIsolated).map((peer) => [peer.name, gossipOf(peer)])).toEqual([])
})

step('elects one leader per organization, and the orderer serves only the leaders', async () => {
  await ten.settled()
  return ten.leaders.map(({ name }) => name).join(', ')
})

step('transactions reach all peers: same height, same commit hash', async () => {
  await ten.submit(30)
  return `height ${await ten.agreed()}`
})

step('the orderer delivers each block three times for ten peers', async () => {
  const [before, from] = [ten.delivered, ten.height]
  await ten.submit(20)
  const blocks = (await ten.agreed()) - from
  const given = ten.delivered - before
  if (given !== 3 * blocks) throw new Error(`${given} deliveries of ${blocks} blocks`)
  return `${given} deliveries of ${blocks} blocks`
})

let stopped: Peer[] = []

step('replaces all three leaders under load without losing blocks', async () => {
  ten.startLoad()
  stopped = ten.leaders
  await Promise.all(stopped.map((peer) => peer.stop()))
  await ten.settled()
  await ten.stopLoad()
  await ten.submit(10)
  return `${stopped.map(({ name }) => name).join(', ')} stopped; ${ten.leaders.map(({ name }) => name).join(', ')} lead; height ${await ten.agreed()}`
})

step('restarted peers catch up from their neighbors, not from the orderer', async () => {
  const [before, from] = [ten.delivered, ten.height]
  await Promise.all(stopped.map((peer) => peer.start()))
  await ten.agreed()
  const given = ten.delivered - before
  if (given > 3 * (ten.height - from)) throw new Error(`${given} deliveries while ${ten.height - from} blocks were ordered`)
  const pulled = stopped.map((peer) => gossipOf(peer).blocks?.pull ?? 0)
  if (pulled.some((count) => count === 0)) throw new Error(`blocks pulled: ${pulled.join(', ')}`)
  return `${pulled.join(' + ')} blocks from neighbors`
})

step('some peers restart under load: all reach the same height and commit hash', async () => {
  ten.startLoad()
  const chosen = ['peer3.north', 'peer2.south', 'peer0.west', 'peer1.north'].map((name) => network.peer(name))
  for (const peer of chosen) {
    await peer.stop()
    await peer.start()
  }
  await ten.stopLoad()
  await ten.settled()
  return `height ${await ten.agreed()}`
})

step('a new peer gets the full chain from its neighbors', async () => {
  const before = ten.delivered
  const from = ten.height
  await network.organization('South').addPeer('peer9.south')
  await ten.agreed()
  const added = network.peer('peer9.south')
  const given = ten.delivered - before
  if (given > 3 * (ten.height - from)) throw new Error(`the orderer delivered ${given} blocks`)
  return `${gossipOf(added).blocks?.pull} of ${added.height(CHANNEL)} blocks pulled`
})

step('eleven peers, three readers at the orderer', async () => {
  await ten.settled()
  await ten.submit(10)
  return `height ${await ten.agreed()}`
})

step('transactions fail only because a peer is stopping', async () => {
  const unexpected = ten.failures.filter((message) => !/stop|not running|not reach|unavailable|no .*peer|endors/i.test(message))
  if (unexpected.length > 0) throw new Error(unexpected.slice(0, 5).join('\n'))
  return `${ten.failures.length} refused`
})
