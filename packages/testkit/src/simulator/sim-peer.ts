import type { NodeDirectory } from '@heddle/api/dissemination'
import type { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import { noMetrics, silentLogger } from '@heddle/api/utilities'
import {
  BlockFileStore,
  DeliverDissemination,
  MemoryHistory,
  MemoryStateDB,
  openPeerChannel,
  type PeerChannel,
  RemoteOrderer,
} from '@heddle/sdk/testing'
import { keyedHashProvider, keyedHashSigner } from '../ordering-conformance/keyed-hash-identity.ts'
import type { SimContext } from './context.ts'
import { CHANNEL } from './names.ts'
import { NodeClock } from './node-clock.ts'
import { RecordingStore } from './recording-store.ts'
import type { Rng } from './rng.ts'
import { SimDisk } from './sim-disk.ts'
import type { Incarnation, NodeState } from './sim-node.ts'

const NO_DIRECTORY: NodeDirectory = { publish() {}, withdraw() {}, entries: () => [], onChange: () => () => {} }

/** The checker to which a peer reports its blocks. */
interface PeerChecker {
  readonly firstUnchecked: number
  checkResult(name: string, block: Block): void
  reopened(name: string, height: number): void
  stored(peer: SimPeer, blocks: readonly Block[]): void
}

/** A peer: core's production code from deliver to commit, on a simulated disk, clock and network, with its state in memory. */
export class SimPeer {
  readonly name: string
  readonly disk: SimDisk
  state: NodeState = 'down'
  incarnation: Incarnation | undefined
  channel: PeerChannel | undefined
  ledger: PeerChannel['ledger'] | undefined
  private readonly world: SimContext
  private readonly checker: PeerChecker
  private readonly index: number
  private readonly rng: Rng
  private readonly clock: NodeClock
  private database = new MemoryStateDB()
  private history = new MemoryHistory()
  private incarnations = 0

  constructor(world: SimContext, checker: PeerChecker, index: number) {
    this.checker = checker
    this.world = world
    this.index = index
    this.name = `peer${index}`
    const { plan, scheduler, rng } = world
    this.rng = rng.fork(this.name)
    this.disk = new SimDisk(scheduler, plan.disks[0]!, this.rng.fork('disk'), this.name)
    this.clock = new NodeClock(scheduler, plan.clocks[0]!)
  }

  start(): void {
    if (this.state !== 'down') return
    const { network, scheduler, trace } = this.world
    this.state = 'starting'
    this.incarnations++
    trace.record(this.name, `starts (life ${this.incarnations})`)
    const signer = keyedHashSigner('ClientMSP', 'peer', this.name)
    // The orderers have the lower IDs.
    const owner: Incarnation = {
      alive: true,
      pausedUntil: 0,
      id: this.world.plan.nodes + this.index,
      transport: undefined as never,
    }
    owner.transport = network.connect({ name: this.name, identity: signer.identity }, owner)
    this.incarnation = owner
    this.open(owner).then(
      () => {
        if (owner.alive) this.state = 'up'
      },
      (error: Error) => {
        if (owner.alive) this.world.violate('starts', `${this.name} does not start: ${error.stack ?? error.message}`)
      },
    )
    scheduler.actor = owner
  }

  /**
   * Ends the incarnation. With `power`, unsynced data may be lost. The state database is sometimes lost too, and is
   * rebuilt from the blocks.
   */
  end(power: boolean): void {
    const { incarnation } = this
    if (incarnation === undefined) return
    this.world.trace.record(this.name, power ? 'loses power' : 'is killed')
    this.world.count('peers crashed')
    incarnation.alive = false
    void incarnation.transport.stop()
    this.incarnation = undefined
    this.channel = undefined
    this.ledger = undefined
    this.state = 'down'
    if (power) this.disk.crash()
    else this.disk.kill()
    if (this.rng.chance(0.3)) {
      this.database = new MemoryStateDB()
      this.history = new MemoryHistory()
    }
  }

  private async open(incarnation: Incarnation): Promise<void> {
    const world = this.world
    const random = this.rng.fork(`life ${this.incarnations}`)
    const environment: Environment = {
      clock: this.clock.mount(incarnation, random.int(0, 1_000_000)),
      random,
      disk: this.disk.mount(incarnation),
      transport: incarnation.transport,
      logger: silentLogger,
      metrics: noMetrics,
    }
    const place = { disk: environment.disk, folder: `ledgers/${CHANNEL}/blocks`, random, logger: silentLogger }
    const store = await BlockFileStore.open(place, { segmentBytes: world.segmentBytes })
    if (!incarnation.alive) return
    this.checker.reopened(this.name, store.height)
    // A block that was being written when the process died, and is synced only now, has not been checked yet.
    for await (const block of store.read(this.checker.firstUnchecked)) this.checker.checkResult(this.name, block)
    const blocks = new RecordingStore(store, (stored) => {
      if (incarnation.alive) this.checker.stored(this, stored)
    })
    const channel = await openPeerChannel({
      channel: CHANNEL,
      genesis: world.genesis,
      store: blocks,
      state: this.database,
      history: this.history,
      environment,
      signer: keyedHashSigner('ClientMSP', 'peer', this.name),
      provider: keyedHashProvider,
      sources: { directory: NO_DIRECTORY, orderers: () => this.orderers(incarnation, environment) },
      pendingBlocks: random.pick([1, 3, 20]),
    })
    if (!incarnation.alive) return
    await incarnation.transport.start()
    this.ledger = channel.ledger
    this.channel = channel
    const dissemination = new DeliverDissemination({})
    await dissemination.start()
    await dissemination.join(channel.host)
  }

  private orderers(incarnation: Incarnation, { clock }: Environment): RemoteOrderer[] {
    return this.world.names.map(
      (node) => new RemoteOrderer({ node, mspId: 'OrdererMSP', channel: CHANNEL, via: () => incarnation.transport, clock }),
    )
  }
}
