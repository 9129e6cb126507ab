// The network that the random operator administers, in which each node has a machine of its own.
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { Block } from '@heddle/api/ledger'
import { type CodeOptions, HeddleError, type Network, systemClock, Tokens } from '@heddle/sdk'
import { fileDisk } from '@heddle/sdk/testing'
import { type ChannelStatus } from '@heddle/sdk/types'
import type { Rng } from '@heddle/testkit/simulator'
import { Machine } from '../histories/machine.ts'
import { Halt } from '../support/halt.ts'
import { report } from '../support/scenario-process.ts'
import { ChainRecord } from './chain-record.ts'
import { Consortium } from './consortium.ts'
import { CHANNEL, isRunning, type Layout, MEMBERS, type Node, SingleProcess } from './layout.ts'
import { Links } from './links.ts'
import type { Plan } from './plan.ts'

export const namesOf = (nodes: readonly Node[]): string[] => nodes.map(({ name }) => name)

export class World {
  readonly plan: Plan
  readonly record = new ChainRecord()
  /** Rejects at the first violation that is found in the background. */
  readonly violated: Promise<never>
  /** The peers that were replaced, or whose organizations were removed. They stay off. */
  readonly retired = new Set<string>()
  /** Only the nodes of a consortium have links and clocks of their own. */
  readonly links = new Links()
  /** By how many milliseconds the clock of each node is ahead. */
  readonly skews = new Map<string, number>()
  /** Whether an orderer has lost blocks or votes since the network last settled. */
  hasLostData = false
  layout!: Layout
  private readonly failure = Promise.withResolvers<never>()
  private readonly machines = new Map<string, Machine>()
  private readonly commands = new Set<Promise<unknown>>()
  /** The nodes that the operator is working on. */
  private readonly busy = new Set<string>()

  private constructor(plan: Plan) {
    this.plan = plan
    this.violated = this.failure.promise
  }

  static async start(plan: Plan, folder: string): Promise<World> {
    const world = new World(plan)
    world.layout =
      plan.layout === 'process'
        ? await SingleProcess.start(plan, folder, world.optionsOf(undefined, folder))
        : await Consortium.start(plan, folder, (node, data) => world.optionsOf(node, data))
    return world
  }

  /** Only for the operations of a single process. */
  get network(): Network {
    return (this.layout as SingleProcess).network
  }

  get channel() {
    return this.network.channel(CHANNEL)
  }

  get nodes(): readonly Node[] {
    return this.layout.nodes.filter(({ name }) => !this.retired.has(name))
  }

  get orderers(): readonly Node[] {
    return this.nodes.filter(({ role }) => role === 'orderer')
  }

  get peers(): readonly Node[] {
    return this.nodes.filter(({ role }) => role === 'peer')
  }

  /** The peers that serve the clients. */
  get gateways(): readonly Node[] {
    return this.peers.filter(({ organization }) => MEMBERS.some((member) => member === organization))
  }

  /** The organizations that were added to the channel and are still on it. */
  get guests(): readonly string[] {
    return this.peers.map(({ organization }) => organization).filter((name) => name.startsWith('Guest'))
  }

  /** Returns those of some nodes that still exist, given the names by which other nodes know them. */
  named(names: readonly string[]): Node[] {
    return names.flatMap((known) => this.nodes.find(({ name }) => name === this.layout.nameOf(known)) ?? [])
  }

  /** Asks a peer as a client of its organization, whose clock is right. Undefined if the peer is down. */
  async statusOf({ peer }: Node): Promise<ChannelStatus | undefined> {
    return peer?.host
      .status(CHANNEL, { mspId: peer.mspId, time: Date.now() })
      .catch((error: unknown) => (error instanceof HeddleError ? undefined : Promise.reject(error)))
  }

  count(event: string): void {
    void report({ count: event })
  }

  log(line: string): void {
    if (this.plan.logLevel !== 'silent') console.error(`operator at ${(performance.now() / 1000).toFixed(1)} s: ${line}`)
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

  /** Keeps other commands away from some nodes while it works. It refuses if one of them is busy. */
  async reserve(nodes: readonly Node[], work: () => Promise<void>): Promise<'inapplicable' | undefined> {
    if (nodes.some(({ name }) => this.busy.has(name))) return 'inapplicable'
    for (const { name } of nodes) this.busy.add(name)
    try {
      await work()
    } finally {
      for (const { name } of nodes) this.busy.delete(name)
    }
    return undefined
  }

  /** Stops nodes, works on their folders, and starts them in the given order. */
  offline(nodes: readonly Node[], work: () => Promise<unknown>): Promise<'inapplicable' | undefined> {
    return this.reserve(nodes, async () => {
      try {
        for (const node of nodes) await this.stopNode(node)
        await work()
      } finally {
        await this.startNodes(nodes)
      }
    })
  }

  async stopNode(node: Node): Promise<void> {
    // A node without power cannot close its files.
    await node.stop().catch((error: unknown) => (this.machines.get(node.name)?.isOff ? undefined : Promise.reject(error)))
  }

  /** Starts nodes one shortly after the other, because a start may wait for another node. */
  async startNodes(nodes: readonly Node[]): Promise<void> {
    const start = async (node: Node, i: number): Promise<void> => {
      await pause(i * 20)
      if (this.retired.has(node.name)) return
      await node.start().catch((error: Error) => {
        if (this.machines.get(node.name)?.isOff || (error instanceof HeddleError && error.code === 'NODE_STOPPED')) return
        this.failure.reject(new Halt('start', `${node.name} does not start: ${error.stack}`))
      })
    }
    await Promise.all(nodes.map(start))
  }

  isBusy(name: string): boolean {
    return this.busy.has(name)
  }

  /** Cuts the power of a node at one of its next disk operations, and starts it again. */
  async crashSomeNode(rng: Rng): Promise<void> {
    await pause(rng.int(0, 150))
    const node = rng.pick(this.nodes)
    if (!isRunning(node)) return
    await this.reserve([node], async () => {
      const machine = this.machines.get(node.name)!
      machine.failAfter(rng.int(0, 30))
      await pause(rng.int(0, 100))
      machine.failAfter(0)
      await node.stop().catch(() => {})
      this.count('crashes')
      this.log(`${node.name} has crashed`)
      await pause(rng.int(0, 300))
      await this.startNodes([node])
    })
  }

  /** Empties the folder of a stopped node, except for its keys. */
  async wipe({ name, role, folder }: Node): Promise<void> {
    await mkdir(folder, { recursive: true })
    for (const entry of await readdir(folder))
      if (entry !== 'msp' && entry !== 'tls') await rm(join(folder, entry), { recursive: true, force: true })
    this.record.replace(name, [])
    this.hasLostData ||= role === 'orderer'
    this.log(`${name} has lost its disk`)
  }

  /** Turns peers off for good. */
  async retire(peers: readonly Node[]): Promise<void> {
    for (const peer of peers) {
      this.retired.add(peer.name)
      await this.stopNode(peer)
      this.record.replace(peer.name, [])
    }
  }

  settled(): void {
    this.hasLostData = false
    this.record.settled(this.orderers[0]!.name)
  }

  /** @param clockOwner the node that has the process to itself, if there is one */
  private optionsOf(clockOwner: string | undefined, dataFolder: string): CodeOptions {
    return {
      clock: { ...systemClock, now: () => systemClock.now() + (this.skews.get(clockOwner ?? '') ?? 0) },
      overrides: {
        node: (container, { name }) => {
          if (!this.machines.has(name)) this.machines.set(name, new Machine(() => fileDisk(join(dataFolder, 'nodes', name)), 0))
          container.registerInstance(Tokens.Disk, this.machines.get(name)!.boot())
          if (clockOwner !== undefined)
            container.wrap(Tokens.Transport, (transport) => this.links.restrict(transport, (to) => this.layout?.nameOf(to) ?? to))
        },
        channel: (container, { node }) =>
          void container.wrap(Tokens.BlockStore, (store) => ({
            append: (block) => store.append(block).then(() => this.stored(node.name, [block])),
            appendAll: (blocks) => store.appendAll(blocks).then(() => this.stored(node.name, blocks)),
          })),
      },
    }
  }

  private stored(node: string, blocks: readonly Block[]): void {
    for (const block of blocks) {
      const transactions = block.data.map((_, i) => block.envelope(i).txId)
      const violation = this.record.stored(node, block.number, Buffer.from(block.hash()).toString('hex'), transactions)
      if (violation !== undefined) this.failure.reject(new Halt('fork', violation))
    }
  }
}
