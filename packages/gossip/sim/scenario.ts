import type { Random } from '@heddle/api/utilities'
import { percentile } from '@heddle/testkit/benchmark'
import type { GossipOptions } from '../src/options.ts'
import { fastRandom } from './fast-random.ts'
import { MESH } from './model-topic.ts'
import { SimMembers, SimOrderer } from './sim-ledger.ts'
import { SimWorld } from './sim-network.ts'
import { type Misbehavior, SimPeer } from './sim-peer.ts'
import { VirtualTime } from './virtual-time.ts'

export interface ScenarioOptions {
  readonly peers: number
  /** The percentage of messages that are lost. */
  readonly loss: number
  readonly seed: string
  /** The numbers of blocks in the calm phase (message loss only) and in the storm phase (all faults). */
  readonly calmBlocks?: number
  readonly stormBlocks?: number
  /** Called periodically. */
  readonly progress?: (state: ScenarioProgress) => void
}

export interface ScenarioProgress {
  /** One of start, calm, storm and recovery. */
  readonly phase: string
  readonly blocks: number
  readonly virtualSeconds: number
  readonly events: number
}

export interface ScenarioReport {
  readonly peers: number
  readonly loss: number
  readonly organizations: number
  readonly seed: string
  readonly blocks: number
  /** The fraction of honest peers that have every block at the end. */
  readonly coverage: number
  /** The hops that a block took to reach the last peer, in the calm phase. */
  readonly rounds: { readonly p50: number; readonly p99: number; readonly max: number }
  /** The virtual milliseconds until the last peer had a block, in the calm phase. */
  readonly timeToAll: { readonly p50: number; readonly p99: number }
  /** The mean number of duplicates per block and peer, in the calm phase. */
  readonly duplicates: number
  /** The percentage of blocks from each source, in the calm phase. */
  readonly came: { readonly gossip: number; readonly pull: number; readonly orderer: number }
  /** The number of peers pulling from the orderer at the end, and its deliveries per block in the calm phase. */
  readonly orderer: { readonly readers: number; readonly perBlock: number }
  readonly malicious: number
  /** The number of forging, lying or revoked peers that still have a neighbor at the end. */
  readonly malicesUnpunished: number
  readonly restarts: number
  readonly killedLeaders: number
  readonly partitions: number
  readonly virtualSeconds: number
  readonly events: number
  readonly seconds: number
  readonly violations: readonly string[]
}

const BLOCK_INTERVAL_MS = 500
/** The virtual time within which all peers must catch up once the faults have ended. */
const RECOVERY_TIMEOUT_MS = 120_000
/** The real time between progress reports. */
const PROGRESS_INTERVAL_MS = 2_000

/** Simulates a calm phase, then a storm (churn, killed leaders, a partition, malicious peers), then recovery. */
export async function scenario(options: ScenarioOptions): Promise<ScenarioReport> {
  return new Scenario(options).run()
}

class Scenario {
  private readonly options: ScenarioOptions
  private readonly started = performance.now()
  private readonly time = new VirtualTime()
  private readonly random: Random
  private readonly world: SimWorld
  private readonly orderer: SimOrderer
  private readonly members = new SimMembers()
  private readonly peers: SimPeer[] = []
  private readonly organizations: number
  private readonly violations: string[] = []
  /** The hop count of each block at each peer. */
  private readonly hops: Map<string, number>[] = []
  private readonly arrivedAt: number[][] = []
  private restarts = 0
  private killedLeaders = 0
  private partitions = 0
  private phase = 'start'
  private reportedAt = performance.now()

  constructor(options: ScenarioOptions) {
    this.options = options
    this.random = fastRandom(`gossip ${options.seed} ${options.peers} ${options.loss}`)
    this.organizations = Math.max(1, Math.min(10, Math.round(Math.sqrt(options.peers / 2))))
    const conditions = { latency: { min: 2, max: 40 }, bandwidth: 12_500, loss: options.loss / 100 }
    this.world = new SimWorld(this.time, this.random.fork('world'), conditions, MESH)
    this.orderer = new SimOrderer(this.time)
  }

  async run(): Promise<ScenarioReport> {
    // With a thousand peers, fewer blocks give as many samples.
    const many = this.options.peers > 500
    const { calmBlocks = many ? 12 : 30, stormBlocks = many ? 16 : 40 } = this.options
    this.createPeers()
    for (const peer of this.peers) {
      const at = this.random.float() * 1_000
      this.time.after(at, () => void peer.start())
    }
    await this.pass(15_000)
    await this.until('one leader per organization', () => this.orderer.readers === this.organizations, RECOVERY_TIMEOUT_MS)
    await this.until('all peers have the genesis block', () => this.honest.every((peer) => peer.height >= 1), RECOVERY_TIMEOUT_MS)

    this.phase = 'calm'
    const calmFrom = this.orderer.chain.length
    const before = { delivered: this.orderer.delivered, duplicates: this.duplicates(), came: this.came() }
    await this.produce(calmBlocks)
    await this.until(
      'all peers have the blocks of the calm phase',
      () => this.allHave(this.orderer.chain.length),
      RECOVERY_TIMEOUT_MS,
    )
    const calm = this.measure(calmFrom, calmFrom + calmBlocks)
    const duplicates = (this.duplicates() - before.duplicates) / (calmBlocks * this.peers.length)
    const came = share(this.came(), before.came)
    const perBlock = (this.orderer.delivered - before.delivered) / calmBlocks

    this.phase = 'storm'
    await this.storm(stormBlocks)
    this.phase = 'recovery'
    await this.until(
      'all peers have all blocks after the storm',
      () => this.allHave(this.orderer.chain.length),
      RECOVERY_TIMEOUT_MS,
    )
    await this.until('one leader per organization again', () => this.orderer.readers === this.organizations, RECOVERY_TIMEOUT_MS)
    const wanted = this.orderer.chain.length
    const complete = this.honest.filter((peer) => peer.height === wanted).length
    this.compareChains()
    for (const peer of this.peers) if (peer.isHonest) this.violations.push(...peer.violations)
    return {
      peers: this.options.peers,
      loss: this.options.loss,
      organizations: this.organizations,
      seed: this.options.seed,
      blocks: wanted,
      coverage: complete / this.honest.length,
      ...calm,
      duplicates: round(duplicates),
      came,
      orderer: { readers: this.orderer.readers, perBlock: round(perBlock) },
      malicious: this.peers.filter((peer) => !peer.isHonest).length,
      malicesUnpunished: this.unpunished(),
      restarts: this.restarts,
      killedLeaders: this.killedLeaders,
      partitions: this.partitions,
      virtualSeconds: Math.round(this.time.now / 1000),
      events: this.time.events,
      seconds: round((performance.now() - this.started) / 1000),
      violations: this.violations,
    }
  }

  private get honest(): SimPeer[] {
    return this.peers.filter((peer) => peer.isHonest)
  }

  /** Creates the peers, including the malicious ones. */
  private createPeers(): void {
    const { peers } = this.options
    const options: GossipOptions = {
      // Fewer state messages and connections than the defaults, so that a thousand peers can be simulated.
      antiEntropy: { interval: 2_000 },
      neighbors: { own: 10, others: 3 },
    }
    const maliciousCount = peers >= 5 ? Math.max(1, Math.floor(peers / 20)) : 0
    const kinds: Misbehavior[] = ['forges', 'lies', 'silent', 'replays']
    const nameOf = (i: number): string => `peer${i}`
    for (let i = 0; i < peers; i++) {
      const mspId = `Org${i % this.organizations}`
      // Each peer bootstraps from the first two peers of its organization and one peer of the next.
      const own = [i % this.organizations, (i % this.organizations) + this.organizations]
      const other = (i + 1) % this.organizations
      const bootstrap = [...own, other].filter((j) => j !== i && j < peers).map((j) => `/sim/${nameOf(j)}`)
      const misbehavior = i >= peers - maliciousCount ? kinds[i % kinds.length] : undefined
      this.peers.push(
        new SimPeer({
          world: this.world,
          orderer: this.orderer,
          members: this.members,
          random: this.random,
          node: nameOf(i),
          mspId,
          bootstrap,
          options: misbehavior === undefined ? options : { ...options, leaders: ['nobody'] },
          misbehavior: this.options.stormBlocks === 0 ? undefined : misbehavior,
          onBlock: (peer, number, from) => this.onBlock(peer, number, from),
        }),
      )
    }
  }

  private onBlock(peer: SimPeer, number: number, from: string): void {
    const hops = this.hops[number] ?? new Map<string, number>()
    this.hops[number] = hops
    hops.set(peer.deps.node, (hops.get(from) ?? 0) + (from === this.orderer.name ? 0 : 1))
    const arrived = this.arrivedAt[number] ?? []
    this.arrivedAt[number] = arrived
    if (peer.isHonest) arrived.push(this.time.now - this.orderer.madeAt[number]!)
  }

  private measure(from: number, to: number): Pick<ScenarioReport, 'rounds' | 'timeToAll'> {
    const rounds: number[] = []
    const times: number[] = []
    for (let number = from; number < to; number++) {
      const byPeer = this.hops[number]!
      rounds.push(Math.max(...this.honest.map((peer) => byPeer.get(peer.deps.node) ?? Number.POSITIVE_INFINITY)))
      times.push(Math.max(...this.arrivedAt[number]!))
    }
    return {
      rounds: { p50: percentile(rounds, 0.5), p99: percentile(rounds, 0.99), max: Math.max(...rounds) },
      timeToAll: { p50: round(percentile(times, 0.5)), p99: round(percentile(times, 0.99)) },
    }
  }

  private async produce(blocks: number): Promise<void> {
    for (let i = 0; i < blocks; i++) {
      this.orderer.order(this.random.bytes(200))
      await this.pass(BLOCK_INTERVAL_MS)
    }
  }

  /** Injects churn, leader kills and a partition while blocks are produced and malicious peers are active. */
  private async storm(blocks: number): Promise<void> {
    if (blocks === 0) return
    const { peers } = this.options
    const half = (node: string): number => Number(node.slice(4)) % 2
    for (let i = 0; i < blocks; i++) {
      if (i % 10 === 3)
        for (const leader of this.honest.filter((peer) => peer.isUp && peer.isLeader)) {
          this.killedLeaders++
          this.fail(leader, true)
        }
      for (const peer of this.some(Math.max(1, Math.floor(peers / 50)))) this.fail(peer, this.random.float() < 0.5)
      if (i === Math.floor(blocks / 3)) {
        this.partitions++
        this.world.cut(half)
      }
      if (i === Math.floor(blocks / 3) * 2) this.world.cut(undefined)
      if (i === Math.floor(blocks / 2)) this.revokeOne()
      await this.produce(1)
    }
    this.world.cut(undefined)
    await this.until('all peers are back', () => this.peers.every((peer) => peer.isUp), RECOVERY_TIMEOUT_MS)
  }

  /** Kills or stops a peer, and restarts it a few seconds later. */
  private fail(peer: SimPeer, killed: boolean): void {
    if (!peer.isUp) return
    this.restarts++
    if (killed) peer.crash()
    else void peer.stop()
    this.time.after(1_000 + this.random.float() * 5_000, () => void peer.start())
  }

  private revokeOne(): void {
    const chosen = this.peers.find((peer) => !peer.isHonest)
    if (chosen !== undefined) this.members.revoke(chosen.deps.mspId, chosen.deps.node)
  }

  private some(count: number): SimPeer[] {
    return Array.from({ length: count }, () => this.honest[Math.floor(this.random.float() * this.honest.length)]!)
  }

  private allHave(height: number): boolean {
    return this.honest.every((peer) => peer.isUp && peer.height >= height)
  }

  private compareChains(): void {
    const { chain } = this.orderer
    for (const peer of this.honest)
      for (const [number, block] of peer.chain.entries())
        if (Buffer.compare(block.hash(), chain[number]!.hash()) !== 0)
          this.violations.push(`${peer.deps.node} has a block ${number} that differs from the ordered one`)
  }

  /** Counts the forging, lying and revoked peers that still have neighbors. */
  private unpunished(): number {
    let count = 0
    for (const peer of this.peers) {
      const { misbehavior, node, mspId } = peer.deps
      const isRevoked = this.members.revoked.has(`${mspId}/${node}`)
      if (misbehavior !== 'forges' && misbehavior !== 'lies' && !isRevoked) continue
      const neighbors = (peer.status().neighbours as { node: string }[] | undefined) ?? []
      if (isRevoked && neighbors.some((each) => this.honest.some((other) => other.deps.node === each.node)))
        this.violations.push(`${node} was revoked and still has neighbors`)
      if (neighbors.length > 0) count++
    }
    return count
  }

  private duplicates(): number {
    return this.peers.reduce((sum, peer) => sum + Number(peer.status().duplicates ?? 0), 0)
  }

  private came(): { gossip: number; pull: number; orderer: number } {
    const sum = { gossip: 0, pull: 0, orderer: 0 }
    for (const peer of this.peers) {
      const blocks = peer.status().blocks as typeof sum | undefined
      for (const source of ['gossip', 'pull', 'orderer'] as const) sum[source] += blocks?.[source] ?? 0
    }
    return sum
  }

  private async pass(milliseconds: number): Promise<void> {
    const end = this.time.now + milliseconds
    while (this.time.now < end) {
      await this.time.run(NEVER, Math.min(end, this.time.now + 100))
      this.reportProgress()
    }
  }

  private reportProgress(): void {
    const { progress } = this.options
    if (progress === undefined || performance.now() - this.reportedAt < PROGRESS_INTERVAL_MS) return
    this.reportedAt = performance.now()
    const virtualSeconds = Math.round(this.time.now / 1000)
    progress({ phase: this.phase, blocks: this.orderer.chain.length, virtualSeconds, events: this.time.events })
  }

  private async until(what: string, holds: () => boolean, milliseconds: number): Promise<void> {
    const end = this.time.now + milliseconds
    // Poll the condition, because with a thousand peers it costs more than an event.
    while (!holds() && this.time.now < end) await this.pass(100)
    if (holds()) return
    const leaders = this.peers.filter((peer) => peer.isLeader).map(({ deps }) => `${deps.node} of ${deps.mspId}`)
    const state = `${this.orderer.readers} readers; leaders: ${leaders.join(', ')}; height ${this.orderer.chain.length}, least ${Math.min(...this.honest.map(({ height }) => height))}`
    this.violations.push(`${what}: not within ${milliseconds / 1000} virtual seconds: ${state}`)
  }
}

const NEVER = (): boolean => false

type BlockSources = { gossip: number; pull: number; orderer: number }

function share(after: BlockSources, before: BlockSources): BlockSources {
  const made = {
    gossip: after.gossip - before.gossip,
    pull: after.pull - before.pull,
    orderer: after.orderer - before.orderer,
  }
  const all = Math.max(1, made.gossip + made.pull + made.orderer)
  return {
    gossip: round((100 * made.gossip) / all),
    pull: round((100 * made.pull) / all),
    orderer: round((100 * made.orderer) / all),
  }
}

function round(value: number): number {
  return Math.round(value * 100) / 100
}
