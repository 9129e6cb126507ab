// Three organizations, each with its own configuration and data folder. Each node is a network of its own, like a process: it has its own
// clock, reaches the others over TCP, and remembers nothing across a restart that is not on its disk.

import { join } from 'node:path'
import { type ClientIdentity } from '@heddle/client'
import { serveConfigured } from '@heddle/fabric'
import {
  type CodeOptions,
  type Network,
  type NetworkConfig,
  openIdentity,
  prepareNetwork,
  resolveConfig,
  startNetwork,
} from '@heddle/sdk'
import { configEdits, exportBundle, foundChannel, joinChannel, nodeListEdit } from '@heddle/sdk/admin'
import { readChannelConfig } from '@heddle/sdk/host'
import { eventually } from '../support/halt.ts'
import { freePortRange } from '../support/ports.ts'
import { asFromConfigtxgen } from './fabric-tools.ts'
import { CHAINCODES, CHANNEL, DISSEMINATION, type Layout, MEMBERS, type Node, ORDERERS } from './layout.ts'
import type { Plan } from './plan.ts'

const { provider } = await openIdentity({})

type OptionsOf = (node: string, dataFolder: string) => CodeOptions

class NodeProcess implements Node {
  readonly name: string
  readonly organization: string
  readonly role: Node['role']
  readonly config: NetworkConfig
  readonly folder: string
  private readonly options: CodeOptions
  network: Network | undefined
  /** The last start or stop. Each waits for the one before, because both need the node's port and folder. */
  private last: Promise<void> = Promise.resolve()

  constructor(name: string, organization: string, config: NetworkConfig, options: CodeOptions) {
    this.name = name
    this.organization = organization
    this.role = organization === ORDERERS ? 'orderer' : 'peer'
    this.config = config
    this.folder = join(config.folder!, 'nodes', name)
    this.options = options
  }

  get peer() {
    return this.network?.peers.find(({ running }) => running)
  }

  get orderer() {
    return this.network?.orderers.find(({ running }) => running)
  }

  start(): Promise<void> {
    return this.next(async () => {
      this.network ??= await startNetwork(this.config, { ...this.options, only: [this.name] })
    })
  }

  stop(): Promise<void> {
    return this.next(async () => {
      const { network } = this
      this.network = undefined
      await network?.stop()
    })
  }

  private next(change: () => Promise<void>): Promise<void> {
    this.last = this.last.then(change, change)
    return this.last
  }
}

export class Consortium implements Layout {
  readonly nodes: NodeProcess[] = []
  private readonly plan: Plan
  private readonly folder: string
  private readonly optionsOf: OptionsOf
  private readonly configs = new Map<string, NetworkConfig>()
  private readonly clients = new Map<string, ClientIdentity>()
  private readonly addresses = new Map<string, string>()

  private constructor(plan: Plan, folder: string, optionsOf: OptionsOf) {
    this.plan = plan
    this.folder = folder
    this.optionsOf = optionsOf
  }

  /** Founds the channel, starts the nodes and deploys the chaincodes. */
  static async start(plan: Plan, folder: string, optionsOf: OptionsOf): Promise<Consortium> {
    const consortium = new Consortium(plan, folder, optionsOf)
    await consortium.found()
    await Promise.all(consortium.nodes.map((node) => node.start()))
    const setUp = (work: () => Promise<unknown>) => eventually('start', 'the consortium cannot be set up', work)
    // Without Fabric's gossip, which these peers do not run, they find each other only through their lists.
    if (plan.layout === 'configtxgen') for (const name of MEMBERS) await setUp(() => consortium.publish(name))
    // Only the deployment calls the peers from another process. The load uses each peer's own gateway.
    await using listeners = new AsyncDisposableStack()
    for (const { network } of consortium.nodes) listeners.use(await serveConfigured(network!))
    for (const name of MEMBERS) await setUp(() => consortium.administer(name, (network) => network.deploy()))
    return consortium
  }

  nameOf(known: string): string {
    return [...this.addresses].find(([, address]) => known.startsWith(`${address}@`))?.[0] ?? known
  }

  client(organization: string): ClientIdentity {
    return this.clients.get(organization)!
  }

  async administer<T>(organization: string, command: (network: Network) => Promise<T>): Promise<T> {
    await using network = await startNetwork(this.configs.get(organization)!, { only: [] })
    if (organization !== ORDERERS) this.clients.set(organization, network.organization(organization).identity('client'))
    return await command(network)
  }

  /** Makes the channel list the nodes that an organization's configuration has. */
  async publish(organization: string): Promise<void> {
    const own = this.configs.get(organization)!
    const list = await nodeListEdit(own, CHANNEL)
    // On a channel from Fabric that edit only adds nodes, so the operator drops the former ones by hand.
    const edit: typeof list = (config, current) => {
      const edited = list(config, current)
      const listed = readChannelConfig(CHANNEL, edited, provider, current).organizations.application.find(
        ({ name }) => name === organization,
      )
      const kept = listed?.nodes.filter(({ name }) => own.nodes.some((each) => each.name === name))
      return kept === undefined ? edited : configEdits.setNodes(edited, 'application', organization, kept)
    }
    await this.administer(organization, (network) => network.channel(CHANNEL).update(edit)).catch((error: { code?: string }) =>
      error.code === 'CONFIG_UPDATE_NO_CHANGE' ? undefined : Promise.reject(error),
    )
  }

  /** Gives an organization a configuration with only these peers, and returns them. They are not started. */
  async addPeers(organization: string, labels: readonly string[]): Promise<readonly Node[]> {
    const config = this.configure(organization, labels, await freePortRange(labels.length))
    await prepareNetwork(config)
    return this.addNodes(organization, config)
  }

  private async found(): Promise<void> {
    const { orderers, ordering, layout } = this.plan
    const labels = Object.entries({
      [ORDERERS]: Array.from({ length: orderers }, (_, i) => `orderer${i}`),
      Org1: ['peer0', 'peer1'],
      Org2: ['peer0'],
    })
    const firstPort = await freePortRange(labels.length * 4)
    const configure = () => labels.map(([name, own], i) => this.configure(name, own, firstPort + i * 4))
    const configs = configure()
    const bundles = await Promise.all(configs.map((config) => prepareNetwork(config).then(() => exportBundle(config))))
    const founded = await foundChannel({ name: CHANNEL, bundles, ordering, base: import.meta.url })
    const genesis = layout === 'configtxgen' ? asFromConfigtxgen(founded, [...this.configs.keys()]) : founded
    for (const config of configs) await joinChannel(config, genesis)
    // A configuration has only the channels that were joined before it was loaded.
    for (const [i, config] of configure().entries()) this.addNodes(labels[i]![0], config)
  }

  private configure(name: string, labels: readonly string[], firstPort: number): NetworkConfig {
    const nodes = labels.map((label, i) => [`${label}.${name.toLowerCase()}`, `127.0.0.1:${firstPort + i}`] as const)
    const definition = {
      consortium: true,
      ...(name === ORDERERS
        ? { organizations: [], orderers: { organization: name, nodes: labels } }
        : { organizations: [{ name, peers: labels }], chaincodes: CHAINCODES, dissemination: DISSEMINATION }),
      ordering: this.plan.ordering,
      nodes: Object.fromEntries(nodes),
      services: labels[0] === 'peer0' ? { [nodes[0]![0]]: `127.0.0.1:${firstPort + labels.length}` } : {},
      storage: { folder: join(this.folder, name) },
      log: { level: this.plan.logLevel },
    }
    for (const [node, address] of nodes) this.addresses.set(node, address)
    this.configs.set(name, resolveConfig(definition, { from: 'code', base: import.meta.url }))
    return this.configs.get(name)!
  }

  private addNodes(organization: string, config: NetworkConfig): readonly Node[] {
    const added = config.nodes.map(
      ({ name }) => new NodeProcess(name, organization, config, this.optionsOf(name, config.folder!)),
    )
    this.nodes.push(...added)
    return added
  }
}
