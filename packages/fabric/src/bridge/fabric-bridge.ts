import { HeddleError } from '@heddle/api'
import { Status as FabricStatus } from '@heddle/api/model'
import {
  type Bridge,
  type BridgeHost,
  type ForeignNode,
  formatAddress,
  type LedgerNode,
  nodesOf,
  type SharedChannel,
} from '@heddle/sdk/host'
import { type ServerTls } from '../tls/listener-tls.ts'
import { Connections, targetOf } from './connections.ts'
import { FabricNode } from './fabric-node.ts'
import { FollowerDiscovery } from './follower-discovery.ts'
import { Gossip } from './gossip/gossip.ts'
import { MAX_PEERS_PER_ORGANIZATION } from './limits.ts'

/** Connects one node to Fabric's nodes on the channels that it shares with them. */
export class FabricBridge implements Bridge {
  /** Undefined on an orderer. */
  readonly gossip: Gossip | undefined
  private readonly discovery: FollowerDiscovery | undefined
  private readonly connections: Connections
  /** Each remembers a height. */
  private readonly nodes = new WeakMap<LedgerNode, FabricNode>()

  /** @param address the `host:port` at which the node serves clients */
  constructor(
    private readonly host: BridgeHost,
    private readonly address: string,
    tls: () => ServerTls,
  ) {
    this.connections = new Connections(() => tls().client ?? tls(), host.environment.logger)
    if (host.role === 'orderer') return
    this.gossip = new Gossip({ host, address, tls, connections: this.connections })
    this.discovery = new FollowerDiscovery(host, this.connections)
  }

  async foreign(node: LedgerNode, channel: string): Promise<ForeignNode | undefined> {
    const { host, connections } = this
    const { role, mspId, name, identity } = node
    const shared = host.channels().get(channel)!
    const { follow } = shared.settings
    const target = () => targetOf(host.channels().get(channel) ?? shared, mspId, formatAddress(node.service ?? node.address))
    const connect = () => connections.connect(target())
    const gossip = role === 'peer' && !follow ? this.gossip!.foreignPeer(identity, channel) : undefined
    // Whether an address has an orderer of Fabric or of Heddle changes with a takeover, without any change in the config.
    const isForeignOrderer = async () =>
      node.isUnlisted === true &&
      connect().then(
        ({ isHeddle }) => !isHeddle,
        () => false,
      )
    if (!follow && !(role === 'peer' ? gossip : await isForeignOrderer())) return undefined
    if (!this.nodes.has(node))
      this.nodes.set(node, new FabricNode({ channel, role, name, connect, gossip, signer: () => host.signer }))
    return this.nodes.get(node)
  }

  async importProblem(channel: string, source: string, height: number): Promise<string | undefined> {
    const shared = this.host.channels().get(channel)
    if (shared === undefined) return `channels.${channel}.fabric is false, so it cannot look for Fabric's orderers`
    const { config } = shared
    const consenters = nodesOf(config).flatMap(({ isConsenter, address }) => (isConsenter ? formatAddress(address) : []))
    const others = [...new Set([...consenters, ...config.ordererAddresses.slice(0, MAX_PEERS_PER_ORGANIZATION)])].filter(
      (each) => each !== this.address,
    )
    const answers = await Promise.all(others.map((address) => this.servesChannel(shared, address)))
    const running = others.filter((_, i) => answers[i])
    if (running.length > 0) return `Fabric's orderer at ${running.join(', ')} still answers; stop it, and import it`
    return (await import('../adopt/fabric-ledgers.ts')).continuedSince(source, channel, height)
  }

  stop(): void {
    this.gossip?.stop()
    this.discovery?.stop()
    this.connections[Symbol.dispose]()
  }

  /** An orderer of Fabric counts unless it says that it does not have the channel. */
  private async servesChannel(shared: SharedChannel, address: string): Promise<boolean> {
    const connect = () => this.connections.connect(targetOf(shared, '', address))
    if ((await connect().catch(() => undefined))?.isHeddle !== false) return false
    const orderer = new FabricNode({
      channel: shared.config.channel,
      role: 'orderer',
      name: address,
      connect,
      signer: () => this.host.signer,
    })
    return orderer.newest().then(
      () => true,
      (error: HeddleError) => error.data?.status !== FabricStatus.NOT_FOUND,
    )
  }
}
