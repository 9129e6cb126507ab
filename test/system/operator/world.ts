// The network that the random operator administers: one process with a data folder, in which each node has a machine of its own.
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { createNetwork, defineChaincode, HeddleError, type Network, type Orderer, type Peer, Tokens } from '@heddle/core'
import type { Block } from '@heddle/core/model'
import { fileDisk } from '@heddle/core/testing'
import type { Rng } from '@heddle/testkit/simulator'
import { Machine } from '../histories/machine.ts'
import { Halt } from '../support/halt.ts'
import { report } from '../support/scenario-process.ts'
import { ChainRecord } from './chain-record.ts'
import type { Plan } from './plan.ts'

export const CHANNEL = 'main'
export const CHAINCODE = 'notes'
/** The peers of the configuration. Only they can be backed up and rebuilt. */
export const FIRST_PEERS = ['peer0.org1', 'peer1.org1', 'peer0.org2'] as const

const EITHER = (role: string): string => `OR('Org1MSP.${role}', 'Org2MSP.${role}')`

export const notes = (version: number) => ({
  chaincode: defineChaincode({
    put: (stub, key = '') => stub.putState(key, Buffer.from('v')),
    hide: (stub, key = '') => stub.putPrivateData('secrets', key, Buffer.from('v')),
  }),
  version: String(version),
  endorsement: EITHER('peer'),
  collections: [{ name: 'secrets', policy: EITHER('member'), requiredPeerCount: 0 }],
})

export type Node = Peer | Orderer

export class World {
  readonly plan: Plan
  readonly record = new ChainRecord()
  /** Rejects at the first violation that is found in the background. */
  readonly violated: Promise<never>
  /** The peers of organizations that were removed. They stay off. */
  readonly retired = new Set<string>()
  network!: Network
  private readonly folder: string
  private readonly failure = Promise.withResolvers<never>()
  private readonly machines = new Map<string, Machine>()
  private readonly commands = new Set<Promise<unknown>>()
  /** The nodes that the operator is working on. */
  private readonly busy = new Set<string>()
  /** The orderers that have lost their disks, and have not been told to recover, since the network last settled. */
  private readonly emptied = new Set<string>()

  private constructor(plan: Plan, folder: string) {
    this.plan = plan
    this.folder = folder
    this.violated = this.failure.promise
  }

  static async start(plan: Plan, folder: string): Promise<World> {
    const world = new World(plan, folder)
    world.network = await createNetwork({
      organizations: [{ name: 'Org1', peers: 2 }, 'Org2'],
      ordering: plan.ordering,
      orderers: plan.orderers,
      chaincodes: { [CHAINCODE]: notes(1) },
      storage: { folder },
      dissemination: { use: 'deliver', options: { minBackOff: 20, maxBackOff: 200 } },
      log: { level: plan.logLevel },
      base: import.meta.url,
      overrides: {
        node: (container, { name }) => void container.registerInstance(Tokens.Disk, world.machine(name).boot()),
        channel: (container, { node }) =>
          void container.wrap(Tokens.BlockStore, (store) => ({
            append: (block) => store.append(block).then(() => world.stored(node.name, [block])),
            appendAll: (blocks) => store.appendAll(blocks).then(() => world.stored(node.name, blocks)),
          })),
      },
    })
    return world
  }

  get channel() {
    return this.network.channel(CHANNEL)
  }

  get peers(): readonly Peer[] {
    return this.network.peers.filter(({ name }) => !this.retired.has(name))
  }

  get nodes(): readonly Node[] {
    return [...this.network.orderers, ...this.peers]
  }

  node(name: string): Node {
    return this.nodes.find((each) => each.name === name)!
  }

  count(event: string): void {
    void report({ count: event })
  }

  log(line: string): void {
    if (this.plan.logLevel !== 'silent') console.error(`operator: ${line}`)
  }

  /** Keeps track of a command that may outlast its step. */
  track(command: Promise<void>): Promise<void> {
    const tracked = command.catch(this.failure.reject).finally(() => this.commands.delete(tracked))
    this.commands.add(tracked)
    return tracked
  }

  get isIdle(): boolean {
    return this.commands.size === 0
  }

  /** Stops nodes, works on their folders, and starts them in the given order. It refuses to work on a node twice at once. */
  async offline(nodes: readonly Node[], work: () => Promise<void>): Promise<'inapplicable' | undefined> {
    if (nodes.some(({ name }) => this.busy.has(name))) return 'inapplicable'
    for (const { name } of nodes) this.busy.add(name)
    try {
      for (const node of nodes) await this.stopNode(node)
      await work()
    } finally {
      // A start may wait for another node.
      await Promise.all(nodes.map((node, i) => pause(i * 20).then(() => this.startNode(node))))
      for (const { name } of nodes) this.busy.delete(name)
    }
    return undefined
  }

  async stopNode(node: Node): Promise<void> {
    // A node without power cannot close its files.
    await node.stop().catch((error: unknown) => (this.machine(node.name).isOff ? undefined : Promise.reject(error)))
    this.noteAbsence()
  }

  async startNode(node: Node): Promise<void> {
    this.noteAbsence(node.name)
    await node.start().catch((error: Error) => {
      if (this.machine(node.name).isOff || (error instanceof HeddleError && error.code === 'NODE_STOPPED')) return
      this.failure.reject(new Halt('start', `${node.name} does not start: ${error.stack}`))
    })
  }

  isBusy(name: string): boolean {
    return this.busy.has(name)
  }

  /** Cuts the power of a node at one of its next disk operations, and starts it again. */
  async crashSomeNode(rng: Rng): Promise<void> {
    await pause(rng.int(0, 150))
    const node = rng.pick(this.nodes)
    if (this.busy.has(node.name) || !node.running) return
    this.busy.add(node.name)
    const machine = this.machine(node.name)
    machine.failAfter(rng.int(0, 30))
    await pause(rng.int(0, 100))
    machine.failAfter(0)
    await node.stop().catch(() => {})
    this.noteAbsence()
    this.count('crashes')
    this.log(`${node.name} has crashed`)
    await pause(rng.int(0, 300))
    await this.startNode(node)
    this.busy.delete(node.name)
  }

  /** Empties the folder of a stopped node. */
  async wipe(node: Node): Promise<void> {
    const folder = this.folderOf(node.name)
    await mkdir(folder, { recursive: true })
    for (const entry of await readdir(folder)) await rm(join(folder, entry), { recursive: true })
    this.record.replace(node.name, [])
    if (this.network.orderers.some(({ name }) => name === node.name)) this.emptied.add(node.name)
    this.log(`${node.name} has lost its disk`)
  }

  /** Records that orderers know of their loss, and must therefore wait for the nodes that have the later blocks. */
  warned(orderers: readonly string[]): void {
    for (const name of orderers) this.emptied.delete(name)
  }

  /** Turns off the peers whose organizations are not on the channel, because they were removed or their admission was set aside. */
  async retire(isOutside: (peer: Peer) => boolean): Promise<void> {
    for (const peer of this.peers.filter(isOutside)) {
      this.retired.add(peer.name)
      await this.stopNode(peer)
      this.record.replace(peer.name, [])
    }
  }

  /** The organizations that were added to the channel and are still on it. */
  get guests(): readonly string[] {
    return this.peers.map(({ organization }) => organization).filter((name) => name.startsWith('Guest'))
  }

  settled(): void {
    this.emptied.clear()
    this.record.settled(this.network.orderers[0]!.name)
  }

  folderOf(node: string): string {
    return join(this.folder, 'nodes', node)
  }

  /** A fork is excused only if an emptied orderer lacks blocks at a time when no running node has them. */
  private noteAbsence(starting?: string): void {
    const highest = (nodes: readonly Node[]): number => Math.max(0, ...nodes.map(({ name }) => this.record.height(name)))
    const isAsking = (name: string): boolean => name === starting || this.node(name).running
    const reachable = highest(this.nodes.filter(({ name, running }) => running && !this.machine(name).isOff))
    if ([...this.emptied].some(isAsking) && reachable < highest(this.nodes)) this.record.mayFork = true
  }

  private stored(node: string, blocks: readonly Block[]): void {
    for (const block of blocks) {
      const transactions = block.data.map((_, i) => block.envelope(i).txId)
      const violation = this.record.stored(node, block.number, Buffer.from(block.hash()).toString('hex'), transactions)
      if (violation !== undefined) this.failure.reject(new Halt('fork', violation))
    }
  }

  private machine(name: string): Machine {
    if (!this.machines.has(name)) this.machines.set(name, new Machine(() => fileDisk(this.folderOf(name)), 0))
    return this.machines.get(name)!
  }
}
