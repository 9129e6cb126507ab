import { ConfigError } from '@heddle/api/internal/config/errors'
import type { Clock } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { NetworkConfig, OrganizationConfig } from '@heddle/core/internal/config/definition'
import { ordererNames } from '../../compose/plugins/ordering-setup.ts'
import type { OrderingSetups } from '../../compose/plugins/ordering-setups.ts'
import { SnapshotError } from '../../features/snapshots/errors.ts'
import type { JoinBySnapshotOptions, LedgerSnapshot } from '../../features/snapshots/ledger-snapshot.ts'
import { openSnapshot } from '../../features/snapshots/snapshot-folder.ts'
import { OrdererSupervisor } from '../../nodes/orderer-supervisor.ts'
import { type PeerDeps, PeerSupervisor } from '../../nodes/peer-supervisor.ts'
import type { ChannelRegistry } from '../channels/channel-registry.ts'
import type { NetworkChaincodes } from '../deployment/network-chaincodes.ts'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'
import type { Generation } from '../revert/generation.ts'
import type { NodeRegistry } from './node-registry.ts'
import { startAll, stopAll } from './start-nodes.ts'
import type { Topology } from './topology.ts'

export interface NodeLauncherDeps {
  readonly config: NetworkConfig
  readonly topology: Topology
  readonly setups: OrderingSetups
  readonly clock: Clock
  readonly nodeDeps: PeerDeps
  readonly nodes: NodeRegistry
  readonly channels: ChannelRegistry
  readonly organizations: OrganizationRegistry
  readonly chaincodes: NetworkChaincodes
  readonly generation: Generation
}

/** Options for `Organization.addPeer`. `hash` and `progress` apply to the snapshot. */
export interface AddPeerOptions extends JoinBySnapshotOptions {
  /** A snapshot of one of the organization's channels, or its folder. The peer starts from it and fetches only the later blocks. */
  readonly snapshot?: LedgerSnapshot | string | undefined
}

/** Creates and starts the nodes of this process, at the start of the network or later. */
export class NodeLauncher {
  /** Called with nodes that have just started. */
  onNodesStarted: ((nodes: readonly (PeerSupervisor | OrdererSupervisor)[]) => void) | undefined

  constructor(private readonly deps: NodeLauncherDeps) {}

  /** Starts the orderers of this process that the network does not have yet. */
  async startOrderers(): Promise<void> {
    const { setups, nodes, organizations, nodeDeps, clock } = this.deps
    const added: OrdererSupervisor[] = []
    for (const organization of setups.orderers)
      for (const name of this.inThisProcess(organization.nodes)) {
        if (nodes.orderers.has(name)) continue
        const member = organizations.get(organization.name).member(name, { role: 'orderer' })
        added.push(new OrdererSupervisor(nodeDeps, name, member))
      }
    for (const orderer of added) nodes.orderers.set(orderer.name, orderer)
    await startAll(added, clock)
    this.onNodesStarted?.(added)
  }

  /**
   * Forgets the ordering plugins that no channel uses, and stops the orderers of this process that ran only those. Their data remains.
   *
   * @param ledgers the current config of every channel
   * @returns the names of the retired orderers, including those in other processes
   */
  async retireOrderers(ledgers: readonly ChannelConfig[]): Promise<readonly string[]> {
    const { setups, nodes, channels } = this.deps
    const before = ordererNames(setups)
    setups.retain(new Set(ledgers.map(({ ordering }) => ordering.consensusType)))
    const retired = before.filter((name) => !ordererNames(setups).includes(name))
    const running = retired.flatMap((name) => nodes.orderers.get(name) ?? [])
    for (const name of retired) {
      for (const record of channels.records.values()) record.orderers.delete(name)
      nodes.orderers.delete(name)
    }
    for (const orderer of running) orderer.drop()
    await stopAll(running)
    await setups.save()
    return retired
  }

  /** Starts the peers of an organization, each on the channels whose record names it. */
  async startPeers(
    organization: Pick<OrganizationConfig, 'name' | 'peers'>,
    prepare?: (peer: PeerSupervisor) => void,
  ): Promise<void> {
    const { config, nodes, channels, organizations, chaincodes, nodeDeps, clock } = this.deps
    const identities = organizations.get(organization.name)
    const peers = this.inThisProcess(organization.peers).map((name) => {
      const peer = new PeerSupervisor(nodeDeps, name, organization.name, identities.member(name, { role: 'peer' }))
      prepare?.(peer)
      nodes.peers.set(name, peer)
      return peer
    })
    // Before the start: as soon as a peer serves a channel, clients in other processes may invoke any chaincode.
    const deployed = [...channels.records.keys()].flatMap((channel) => chaincodes.code(channel))
    for (const chaincode of new Set([...config.chaincodes, ...deployed]))
      for (const peer of peers) if (peer.chaincodes.needs(chaincode)) await peer.chaincodes.install(chaincode)
    await startAll(peers, clock)
    this.onNodesStarted?.(peers)
  }

  /**
   * Starts a new peer on those channels of its organization that do not name their peers one by one.
   *
   * @throws ConfigError CONFIG_CONTRADICTION, NetworkError
   */
  async addPeer(organization: string, name: string, options: AddPeerOptions = {}): Promise<void> {
    const { nodes, channels, organizations, generation } = this.deps
    const identities = organizations.get(organization)
    const started = generation.current
    const own = channels.members
      .filter(
        ({ organizations: members, peers = [organization] }) => members.includes(organization) && peers.includes(organization),
      )
      .map((channel) => channel.name)
    const snapshot = options.snapshot === undefined ? undefined : await openSnapshot(options.snapshot)
    if (snapshot !== undefined && !own.includes(snapshot.info.channel)) {
      const message = `the snapshot ${snapshot.source.place} belongs to channel ${snapshot.info.channel}, which ${organization} is not on`
      throw new SnapshotError('SNAPSHOT_FOREIGN', message, { ...snapshot.info })
    }
    if (nodes.peers.has(name) || nodes.orderers.has(name))
      throw new ConfigError('CONFIG_CONTRADICTION', `there is a node '${name}' already`, {
        name,
        organization,
        mspId: identities.mspId,
      })
    // This rejects an invalid name, or another member's, before anything has changed.
    if (organizations.provider.generateKey === undefined) identities.member(name, { role: 'peer' })
    else await identities.node(name, 'peer', organizations.provider)
    for (const ledger of own.flatMap((channel) => nodes.latestConfig(channel) ?? [])) channels.checkNodeKeys(ledger, [name])
    for (const channel of own) channels.addMember(channel, organization, [name])
    try {
      await this.startPeers(
        { name: organization, peers: [name] },
        (peer) => snapshot && peer.snapshotJoins.offer(snapshot, options),
      )
    } catch (error) {
      if (!(error instanceof SnapshotError)) throw error
      // The name stays free for another attempt.
      nodes.peers.delete(name)
      for (const channel of own) channels.records.get(channel)!.peers.delete(name)
      throw error
    }
    await organizations.store.save()
    generation.assertStill(started)
  }

  /** Joins the peers of an organization to a channel, starting them if necessary, and installs the channel's chaincodes. */
  async joinOrganization(channel: string, organization: OrganizationConfig): Promise<void> {
    const { nodes, channels, chaincodes, generation } = this.deps
    const started = generation.current
    const own = this.inThisProcess(organization.peers)
    const peers = () => own.map((name) => nodes.peers.get(name)!)
    channels.addMember(channel, organization.name, organization.peers)
    if (own.some((name) => !nodes.peers.has(name))) await this.startPeers(organization)
    else await Promise.all(peers().map((peer) => peer.join(channel)))
    generation.assertStill(started)
    const joined = peers()
    for (const chaincode of chaincodes.code(channel))
      if (chaincode.organizations?.includes(organization.name) ?? true)
        await Promise.all(joined.map((peer) => peer.chaincodes.install(chaincode)))
    await chaincodes.recordSettings()
  }

  private inThisProcess(names: readonly string[]): readonly string[] {
    return names.filter((name) => this.deps.topology.runs(name))
  }
}
