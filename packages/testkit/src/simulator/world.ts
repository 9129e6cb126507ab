import type { Block } from '@heddle/api/ledger'
import { HeddleError } from '@heddle/api/utilities'
import { consenterMapping } from '@heddle/consensus-kit'
import { genesisBlock } from '@heddle/sdk/testing'
import { keyedHashMsp } from '../ordering-conformance/keyed-hash-identity.ts'
import { Adversary } from './byzantine/adversary.ts'
import { behaviorsOf } from './byzantine/behaviors.ts'
import { ChainChecker, type Violation } from './chain-checker.ts'
import { type ClientContext, Clients } from './clients.ts'
import { type CompleteSubject, completeSubject } from './complete-subject.ts'
import { ConfigClient } from './config-client.ts'
import { Faults } from './faults.ts'
import type { SubjectHooks, World } from './hooks.ts'
import { injectLastingFault } from './lasting-fault.ts'
import { CHANNEL, errorName, faultCounter, printable } from './names.ts'
import { Peers } from './peers.ts'
import { LARGE_LIMIT_BYTES, type LastingFault, type Plan } from './plan.ts'
import type { Rng } from './rng.ts'
import type { Owner, Scheduler } from './scheduler.ts'
import type { DiskCopy } from './sim-disk.ts'
import { SimNetwork } from './sim-network.ts'
import { type Interposer, type NodeContext, SimNode } from './sim-node.ts'
import { runBurst } from './slow-links.ts'
import type { OrderingSubject } from './subject.ts'
import type { Trace } from './trace.ts'

/** The latency of the healed network. */
const HEALED_LATENCY_MS = 1
/** The interval at which the world checks whether everything has settled. */
const POLL_INTERVAL_MS = 250
/** The length of an idle period at the end of a Byzantine plan, in round timeouts. */
const IDLE_TIMEOUTS = 3
const IDLE_PERIODS = 3
/** Buffers are measured after every so many events, because a measurement costs more than an event. */
const BUFFER_SAMPLE_EVENTS = 31

/** A violation may quote a plugin's error, of any length. */
const MAX_VIOLATION_CHARS = 4_000

/** Runs the orderers, network, clients, faults and checkers of one seed. */
export class SimWorld implements World, NodeContext, ClientContext {
  readonly subject: CompleteSubject
  readonly plan: Plan
  readonly scheduler: Scheduler
  readonly trace: Trace
  readonly rng: Rng
  readonly network: SimNetwork
  readonly nodes: readonly SimNode[]
  readonly honest: readonly SimNode[]
  readonly names: readonly string[]
  readonly genesis: Block
  readonly checker: ChainChecker
  readonly clients: Clients
  readonly administrator: ConfigClient
  readonly peers: Peers
  readonly hooks: SubjectHooks
  readonly adversary: Adversary | undefined
  readonly interposer: Interposer | undefined
  readonly violations: Violation[] = []
  readonly counts = new Map<string, number>()
  readonly segmentBytes: number
  healed = false
  serving: readonly SimNode[]
  /** Called for every block that becomes durable on a node. */
  onStored: ((node: SimNode, blocks: readonly Block[]) => void) | undefined
  /** Disk backups taken before healing, if the plan needs them. */
  readonly backups = new Map<SimNode, DiskCopy>()
  private readonly faults: Faults

  /** @param interpose creates what stands between the nodes and their ports, in place of the adversary */
  constructor(subject: OrderingSubject, plan: Plan, scheduler: Scheduler, rng: Rng, interpose?: (world: SimWorld) => Interposer) {
    this.subject = completeSubject(subject)
    this.plan = plan
    this.scheduler = scheduler
    this.trace = scheduler.trace
    this.rng = rng
    this.network = new SimNetwork(scheduler, plan.network, rng.fork('network in use'))
    this.names = Array.from({ length: plan.nodes }, (_, i) => `orderer${i}`)
    this.segmentBytes = plan.segmentBytes ?? rng.fork('segments').pick([4_000, 20_000, 64 << 20])
    this.nodes = this.names.map((_, i) => new SimNode(this, i))
    this.honest = this.nodes.filter(({ faulty }) => !faulty)
    this.serving = this.honest
    this.genesis = this.genesisBlock()
    const clients = new Clients(this)
    this.clients = clients
    this.administrator = new ConfigClient(this)
    this.checker = new ChainChecker({
      genesis: this.genesis,
      violate: (checker, message) => this.violate(checker, message),
      find: (bytes) => clients.find(bytes),
      isUpdate: (bytes) => this.administrator.isMine(bytes),
      atMostOnce: plan.byzantine !== undefined,
    })
    this.peers = new Peers(this)
    this.adversary = interpose ? undefined : plan.byzantine && new Adversary(this, behaviorsOf(this.subject))
    this.interposer = interpose?.(this) ?? this.adversary
    this.hooks = this.subject.prepare(this)
    this.faults = new Faults(this)
    scheduler.settled = (actor) => this.settled(actor)
  }

  node(name: string): SimNode | undefined {
    return this.nodes.find((node) => node.name === name)
  }

  violate(checker: string, text: string): void {
    const message = printable(text, MAX_VIOLATION_CHARS)
    this.trace.record('checker', `${checker}: ${message}`)
    this.violations.push({ checker, message, time: this.scheduler.now })
    this.scheduler.stop()
  }

  count(what: string, by = 1): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + by)
  }

  /** Runs the seed: injects faults under load, heals them, and waits for everything to settle. */
  async run(): Promise<void> {
    const { lasting, duration, slowLinks } = this.plan
    const bandwidth = slowLinks?.underFaults === true ? slowLinks.bandwidth : Number.POSITIVE_INFINITY
    this.network.setBandwidth(bandwidth)
    for (const node of this.nodes) node.start()
    this.peers.start()
    this.clients.start()
    this.faults.plan()
    this.adversary?.start()
    if (lasting?.kind === 'older disk')
      this.scheduler.after(duration * lasting.part, undefined, () => {
        for (const node of this.nodes) this.backUp(node)
      })
    await this.scheduler.run(this.plan.duration)
    if (this.violations.length > 0) return
    this.heal()
    this.network.setBandwidth(bandwidth)
    await this.settle(() => this.unsettled())
    if (this.violations.length > 0) return
    this.network.setBandwidth(Number.POSITIVE_INFINITY)
    if (this.plan.lasting !== undefined) await this.runLastingFault(this.plan.lasting)
    if (this.violations.length > 0) return
    if (slowLinks !== undefined) await runBurst(this, slowLinks)
    if (this.violations.length > 0) return
    const last = this.honest.map((node) => this.clients.send(node))
    await this.settle(() => (last.some(({ state }) => state === 'waiting') ? 'new envelopes are not ordered' : this.unsettled()))
    if (this.violations.length === 0 && this.plan.byzantine !== undefined)
      await this.idle(IDLE_TIMEOUTS * this.plan.byzantine.timeoutMs)
    if (this.violations.length > 0) return
    await this.finish()
  }

  /**
   * Checks that the chain stops growing once no client sends anything, whatever the faulty nodes do. It may take a few periods,
   * because an envelope that one orderer has refused can still be waiting at another.
   */
  private async idle(time: number): Promise<void> {
    const { checker, scheduler } = this
    for (let period = 0; period < IDLE_PERIODS; period++) {
      const { height } = checker
      await scheduler.run(scheduler.now + time)
      if (checker.height === height || this.violations.length > 0) return
    }
    this.violate('no blocks while idle', `the chain still grows ${IDLE_PERIODS * time} ms after all envelopes had an answer`)
  }

  /** Backs up a node's disk, waiting first until it has no known corruption. */
  private backUp(node: SimNode): void {
    if (this.faults.disks.damages.has(node)) this.scheduler.after(1_000, undefined, () => this.backUp(node))
    else this.backups.set(node, node.disk.copy())
  }

  started(node: SimNode): void {
    node.state = 'up'
    this.trace.record(node.address, `serves from height ${node.host!.height}`)
    this.faults.disks.serves(node)
    this.hooks.started?.(node)
  }

  ending(node: SimNode): void {
    this.hooks.ended?.(node)
  }

  startFailed(node: SimNode, error: Error): void {
    this.trace.record(node.name, `does not start: ${errorName(error)}`)
    if (node.faulty) {
      this.restartEmpty(node)
      return
    }
    const expected = node.injectedFault !== undefined || this.faults.disks.isDamaged(node)
    if (!expected || !(error instanceof HeddleError)) {
      this.violate(
        'starts',
        `${node.name} does not start (${node.injectedFault ?? 'no fault struck it'}): ${errorName(error)} ${error.message}`,
      )
      return
    }
    this.faults.disks.cannotStart(node, error)
  }

  /** Restarts a faulty node on an empty disk, since its own attacks may have corrupted its files. */
  private restartEmpty(node: SimNode): void {
    node.end(true)
    node.disk.wipe()
    node.blockIndex.clear()
    this.scheduler.after(this.plan.byzantine!.timeoutMs, undefined, () => node.start())
  }

  stopFailed(node: SimNode, error: Error): void {
    if (!node.faulty && node.injectedFault === undefined && !this.faults.disks.isDamaged(node))
      this.violate('stops', `${node.name} does not stop: ${error.message}`)
    else this.faults.outage(node, true, 100)
  }

  stored(node: SimNode, blocks: readonly Block[]): void {
    for (const block of blocks) {
      const names = (): string[] => block.data.map((bytes) => this.clients.find(bytes)?.name ?? 'configuration')
      this.trace.log(node.address, () => `stored block ${block.number}: ${names().join(' ')}`, 'block')
    }
    if (node.faulty) return
    this.checker.stored(node.name, blocks)
    for (const block of blocks) this.adversary?.stored(node, block)
    this.onStored?.(node, blocks)
  }

  halted(node: SimNode, error: Error): void {
    this.trace.record(node.name, `halts: ${errorName(error)}`)
    if (!node.faulty && node.injectedFault === undefined && !this.faults.disks.isDamaged(node))
      this.violate('halts', `${node.name} halted for no fault: ${errorName(error)} ${error.message}`)
    else this.faults.afterHalt(node)
  }

  private settled(actor: Owner | undefined): void {
    const node = actor && this.nodes[actor.id]
    if (node === undefined || node.incarnation !== actor || !actor?.alive || node.faulty) return
    this.hooks.observe?.(node)
    this.faults.ambushes.observe(node)
    if (this.scheduler.events % BUFFER_SAMPLE_EVENTS !== 0) return
    for (const [buffer, [size, limit]] of Object.entries(this.hooks.buffers?.(node) ?? {}))
      if (size > limit) this.violate('bounded buffers', `${node.name} holds ${size} ${buffer}, at most ${limit} are allowed`)
  }

  private heal(): void {
    this.healed = true
    this.trace.record('world', 'heals')
    this.network.healAll(HEALED_LATENCY_MS)
    this.faults.heal()
    this.peers.heal()
    this.adversary?.heal()
    this.hooks.heal?.()
  }

  /** Checks that envelopes are still ordered while one node or link stays broken. */
  private async runLastingFault(fault: LastingFault): Promise<void> {
    const { serving: running, end } = injectLastingFault(this, fault, this.backups)
    this.count(faultCounter(`lasting ${fault.kind}`))
    const serving = running.filter(({ faulty }) => !faulty)
    this.serving = serving
    for (let i = 0; i < fault.envelopes && this.violations.length === 0; i++) {
      const record = this.clients.send(serving[i % serving.length], fault.kind === 'narrow network')
      await this.settle(() =>
        record.state === 'waiting' ? `${record.name} is not ordered while one thing stays broken: ${fault.kind}` : undefined,
      )
    }
    if (this.violations.length > 0) return
    this.count('lasting faults endured')
    this.serving = this.honest
    end()
    await this.settle(() => this.unsettled())
  }

  async settle(open: () => string | undefined, extraMs = 0): Promise<void> {
    const { scheduler } = this
    const timeout = Math.round(this.plan.patience + extraMs)
    const deadline = scheduler.now + timeout
    while (this.violations.length === 0) {
      const reason = open()
      if (reason === undefined || this.violations.length > 0) return
      if (scheduler.now >= deadline) {
        this.violate('liveness', `${timeout} ms after healing: ${reason}`)
        return
      }
      await scheduler.run(scheduler.now + POLL_INTERVAL_MS)
    }
  }

  /** Describes what has not yet settled after healing, if anything. */
  unsettled(): string | undefined {
    for (const node of this.honest) if (node.state !== 'up') return `${node.name} is ${node.state}`
    if (!this.clients.done) {
      const open = this.clients.records.filter(({ state }) => state === 'waiting').map(({ name }) => name)
      return `${open.length} envelopes have no answer: ${open.slice(0, 5).join(' ')}`
    }
    if (this.administrator.open > 0) return `${this.administrator.open} config updates have no answer`
    if (this.hooks.settled?.() === false) return 'the subject has not settled'
    if (this.adversary?.reconfiguration.settled === false) return 'the consenters are not restored'
    const heights = this.honest.map((node) => node.host!.height)
    if (heights.some((height) => height !== this.checker.height))
      return `heights are ${heights.join(' ')} of ${this.checker.height}`
    return this.peers.unsettled()
  }

  private async finish(): Promise<void> {
    const { checker, clients } = this
    let read = 0
    for (const node of this.honest) {
      const reading = async (): Promise<void> => {
        for await (const block of node.blocks()) checker.compare(node.name, block)
        read++
      }
      reading().catch((error) => this.violate('durability', `${node.name} cannot read its blocks: ${errorName(error)}`))
    }
    await this.settle(() => (read === this.honest.length ? undefined : 'chains cannot be read'))
    for (const record of clients.records) {
      if (record.state === 'acknowledged' && !record.blocks.includes(record.acknowledgedIn!))
        this.violate(
          'acknowledged is ordered',
          `${record.name} was acknowledged in block ${record.acknowledgedIn} and is not there`,
        )
      if (record.state === 'gave up' && record.blocks.length > 0)
        this.violate(
          'refused is not ordered',
          `${record.name} was refused as not ordered, and is in block ${record.blocks.join(', ')}`,
        )
    }
    this.peers.finish()
    this.countCoverage()
    this.hooks.finish?.()
    for (const { block } of checker.agreed) this.trace.mixBytes(block.header.previousHash)
  }

  /** Adds the disk, network and client counters to the coverage counts. */
  private countCoverage(): void {
    for (const { disk } of this.nodes) {
      this.count('crashes with unsynced data', disk.counts.dirtyCrashes)
      this.count('torn writes', disk.counts.tornFiles)
      this.count('folder entries lost', disk.counts.lostEntries)
      this.count('disk faults', disk.counts.failedSyncs + disk.counts.failedWrites)
    }
    const { lost, replayed, overtaken, broken } = this.network.counts
    this.count('messages lost', lost)
    this.count('messages replayed', replayed)
    this.count('messages overtaken', overtaken)
    this.count('streams broken', broken)
    if (this.adversary !== undefined) this.count(`seeds with ${this.nodes.length} nodes`)
    this.count('blocks', this.checker.height)
    this.count('config changes', this.checker.agreed.filter(({ isConfig }) => isConfig).length - 1)
    for (const { unknown, state, blocks } of this.clients.records) {
      if (unknown) this.count('outcomes unknown')
      if (state === 'gave up') this.count('refusals believed')
      if (blocks.length > 1) this.count('envelopes ordered twice')
    }
  }

  private genesisBlock(): Block {
    const { plugin } = this.subject
    const { batchTimeout, ...limits } = this.plan.batch
    const nodes = this.nodes.map(({ name, identity }) => ({ name, mspId: 'OrdererMSP', identity }))
    return genesisBlock({
      channel: CHANNEL,
      ordering: {
        type: plugin.capabilities.consensusType ?? plugin.name,
        metadata: plugin.genesisMetadata?.(nodes, this.plan.options) ?? new Uint8Array(0),
        consenters: this.plan.byzantine === undefined ? [] : consenterMapping(nodes),
        batchSize: { absoluteMaxBytes: LARGE_LIMIT_BYTES, ...limits },
        batchTimeout,
        organizations: [{ name: 'OrdererOrg', mspConfig: keyedHashMsp('OrdererMSP') }],
      },
      application: { organizations: [{ name: 'ClientOrg', mspConfig: keyedHashMsp('ClientMSP') }] },
    })
  }
}
