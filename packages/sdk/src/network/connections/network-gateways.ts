import type { Transport } from '@heddle/api/transport'
import type { Environment } from '@heddle/api/utilities'
import type { GatewayConnection } from '@heddle/client/internal/gateway/connection'
import { createGateway, type Gateway } from '@heddle/client/internal/gateway/gateway'
import { type ClientIdentity, checkGateway, type GatewayOptions } from '@heddle/client/internal/gateway/options'
import type { Semaphore } from '@heddle/client/internal/gateway/semaphore'
import { createStepSemaphores, type StepSemaphores } from '@heddle/client/internal/gateway/semaphore'
import type { Overrides } from '@heddle/core'
import { Tokens } from '@heddle/core'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { GATEWAY_PROVIDERS } from '@heddle/core/internal/compose/peer'
import { openSync, Scope } from '@heddle/core/internal/compose/scope'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import type { BroadcastEndpoint, ConsenterLookup } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { QuorumBroadcaster } from '@heddle/core/internal/gateway/broadcast/quorum-broadcaster'
import { ChannelDirectoryToken, GatewayPeersToken } from '@heddle/core/internal/gateway/gateway-service'
import type { ChannelDirectory, EndorserEndpoint } from '@heddle/core/internal/node/directory'
import { NodeError } from '@heddle/core/internal/node/errors'
import { RemoteConnections } from '../../clients/remote-connections.ts'
import type { NetworkDirectory } from '../../directory/network-directory.ts'
import type { PeerSupervisor } from '../../nodes/peer-supervisor.ts'
import type { Member } from '../../pki/identities.ts'
import { ClientTransports } from '../../rpc/client-transports.ts'
import { RemoteNodes } from '../../rpc/remote-nodes.ts'
import type { Wire } from '../../rpc/wire.ts'
import type { ChannelRegistry } from '../channels/channel-registry.ts'
import type { NodeRegistry } from '../hosting/node-registry.ts'
import type { Topology } from '../hosting/topology.ts'
import type { OrganizationRegistry } from '../identities/organization-registry.ts'
import type { Generation } from '../revert/generation.ts'
import { reverted } from '../revert/generation.ts'
import { RevertibleGateway, revertibleSigner } from '../revert/revertible-gateway.ts'
import { RetryingGateway } from './retrying-gateway.ts'

export interface NetworkGatewaysDeps {
  readonly config: NetworkConfig
  readonly topology: Topology
  readonly scope: Scope
  readonly override: Overrides['gateway']
  readonly environment: Environment
  readonly wire: Wire | undefined
  readonly nodes: NodeRegistry
  readonly channels: ChannelRegistry
  readonly directory: NetworkDirectory
  readonly organizations: OrganizationRegistry
  readonly generation: Generation
  readonly consentersOf: ConsenterLookup
}

/** Connects clients to a network: through the peers of this process if it has any, otherwise over gRPC. */
export class NetworkGateways {
  /** The connections over which administrators read configs from the nodes of other processes, update them and migrate. */
  readonly clients: ClientTransports
  private readonly byOrganization = new Map<string, GatewayConnection>()
  private readonly byPeer = new WeakMap<PeerSupervisor, GatewayConnection>()
  /** By organization. An entry is replaced when the administrator's certificate is renewed. */
  private readonly admins = new Map<string, { readonly member: Member; readonly gateway: Gateway }>()
  /** By channel. */
  private readonly quorums = new Map<string, QuorumBroadcaster>()
  private readonly remote: RemoteConnections
  private readonly stopped = new AbortController()
  /** Shared by all clients of this process, because they use the same peers. */
  private readonly semaphores: StepSemaphores

  constructor(private readonly deps: NetworkGatewaysDeps) {
    this.semaphores = createStepSemaphores(deps.config.limits.concurrentEndorsements)
    this.clients = new ClientTransports(deps.wire, deps.scope, deps.environment)
    this.remote = new RemoteConnections(deps.config, () => [...deps.channels.records.keys()])
  }

  /** Whether the clients of this process call peers in other processes. */
  get isRemote(): boolean {
    return !this.deps.topology.hasAllNodes && this.deps.nodes.peers.size === 0
  }

  /** Returns a client's gateway, which prefers the given peer of this process, or else the peers of the client's organization. */
  connect(identity: ClientIdentity, options: GatewayOptions, peer?: PeerSupervisor): Gateway {
    checkGateway(identity, options)
    const { config, generation, environment } = this.deps
    const { clock = environment.clock, random = environment.random } = options
    const connection = this.isRemote
      ? this.remote.of(identity, options)
      : this.retrying(peer ? this.ofPeer(peer) : this.ofOrganization(identity.mspId), options.timeouts?.submit)
    const settings = { identityProvider: this.deps.organizations.provider, ...options, clock, random, ended: this.stopped.signal }
    const signer = config.folder === undefined ? revertibleSigner(identity, generation) : identity.signer
    return createGateway(connection, identity, settings, this.semaphores, signer)
  }

  /** Returns the gateway of an organization's administrator. */
  admin(organization: string): Gateway {
    const { organizations } = this.deps
    const member = organizations.get(organization).member('admin', { role: 'admin' })
    const cached = this.admins.get(organization)
    if (cached?.member === member) return cached.gateway
    const gateway = this.connect({ ...member, ...organizations.clientIdentity(member) }, {})
    this.admins.set(organization, { member, gateway })
    return gateway
  }

  /**
   * Adds retries, which belong at the point where a client's call enters the network.
   *
   * @param timeout of a submit, in milliseconds
   */
  retrying(connection: GatewayConnection, timeout?: number): GatewayConnection {
    return new RetryingGateway(connection, this.deps.environment.clock, this.stopped.signal, timeout)
  }

  /** Returns the gateway service for an organization's clients in this process. */
  ofOrganization(mspId: string): GatewayConnection {
    if (!this.byOrganization.has(mspId)) this.byOrganization.set(mspId, this.openService(mspId, undefined))
    return this.byOrganization.get(mspId)!
  }

  /** Returns the gateway service that a peer offers to clients in other processes. It prefers that peer. */
  ofPeer(peer: PeerSupervisor): GatewayConnection {
    if (!this.byPeer.has(peer)) this.byPeer.set(peer, this.openService(peer.mspId, peer))
    return this.byPeer.get(peer)!
  }

  /** Returns the endorsers of a channel in all processes. */
  endorsers(channel: string): readonly EndorserEndpoint[] {
    return this.directory().endorsers(channel)
  }

  /** Returns the orderers of a channel in all processes. On a BFT channel, one endpoint stands for all consenters. */
  orderers(channel: string): readonly BroadcastEndpoint[] {
    return this.directory().orderers(channel)
  }

  /** Returns the nodes of other processes; undefined if the network has only one. */
  remoteNodes(via: (channel: string) => Transport): RemoteNodes | undefined {
    const { wire, directory, environment, topology } = this.deps
    return wire && new RemoteNodes({ directory, isLocal: (name) => topology.isLocal(name), clock: environment.clock }, via)
  }

  /** Like `orderers`, for a client that reaches them over its own transport. */
  remoteOrderers(config: ChannelConfig, transport: Transport): readonly BroadcastEndpoint[] {
    return this.believable(config, this.remoteNodes(() => transport)?.preferredOrderers(config.channel) ?? [])
  }

  /** Returns the transport over which a member of an organization calls the nodes of other processes. */
  transportOf(member: Member): Promise<Transport> {
    return this.clients.of({ ...member, ...this.deps.organizations.clientIdentity(member) })
  }

  /** Makes a call as each member in turn until a node accepts one. Which it accepts depends on how much of the chain it has. */
  async asAnyOf<T>(members: readonly Member[], call: (transport: Transport) => Promise<T>): Promise<T> {
    let failure: unknown
    for (const member of members) {
      try {
        return await call(await this.transportOf(member))
      } catch (error) {
        failure = error
        const { code = '' } = error as { code?: string }
        if (code === 'TRANSPORT_ABORTED' || (code !== 'ORDER_FORBIDDEN' && !code.startsWith('TRANSPORT_'))) break
      }
    }
    throw failure
  }

  /** Aborts when the network stops. */
  get closed(): AbortSignal {
    return this.stopped.signal
  }

  /** Fails the calls that have not started yet, because the network is reverted to a snapshot. */
  revert(): void {
    for (const semaphore of Object.values(this.semaphores) as Semaphore[]) semaphore.rejectWaiting(reverted())
  }

  /** Fails the calls that are waiting, and all later ones. */
  stop(): void {
    this.stopped.abort()
    this.remote.close()
  }

  private openService(mspId: string, peer: PeerSupervisor | undefined): GatewayConnection {
    const { config, scope: network, nodes, channels, generation, override } = this.deps
    const scope = new Scope('gateway', peer?.name ?? mspId, network)
      .set(ChannelDirectoryToken, this.directory())
      .set(GatewayPeersToken, {
        mspId,
        get channels() {
          return [...channels.records.keys()]
        },
        peers(channel) {
          const all = nodes.channelPeers(channel, mspId)
          const own = peer?.channel(channel)
          // A peer that is still starting is not among them.
          return own !== undefined && all.indexOf(own) > 0 ? [own, ...all.filter((each) => each !== own)] : all
        },
        halted: (channel) => nodes.haltedPeers(channel),
      })
    openSync(scope, GATEWAY_PROVIDERS, (container) => override?.(container, { mspId, peer: peer?.name }))
    const service = scope.get(Tokens.GatewayService)
    return config.folder === undefined ? new RevertibleGateway(service, generation) : service
  }

  /** Lists the nodes of this process before those of others. */
  private directory(): ChannelDirectory {
    const { nodes, channels } = this.deps
    const remote = this.remoteNodes((channel) => this.anyTransport(channel))
    return {
      endorsers: (channel) => nodes.endorsers(channel).concat(remote?.endorsers(channel) ?? []),
      stoppedPeers: (channel) => nodes.stoppedPeers(channel, channels.records.get(channel)?.peers ?? []),
      orderers: (channel) =>
        this.believable(
          nodes.latestConfig(channel) ?? nodes.haltedPeers(channel)[0]?.config,
          nodes.broadcasters(channel).concat(remote?.preferredOrderers(channel) ?? []),
        ),
    }
  }

  /** Combines the orderers of a BFT channel into one endpoint. */
  private believable(config: ChannelConfig | undefined, orderers: readonly BroadcastEndpoint[]): readonly BroadcastEndpoint[] {
    const { consentersOf, environment } = this.deps
    const consenters = config && consentersOf(config.channel, config.ordering)
    if (config === undefined || consenters === undefined) return orderers
    const quorum = this.quorums.get(config.channel) ?? new QuorumBroadcaster(environment.clock)
    this.quorums.set(config.channel, quorum)
    return [quorum.endpoint({ orderers, consenters, configSequence: config.sequence })]
  }

  /** A gateway service reaches other processes under the identity of one of this process's nodes. */
  private anyTransport(channel: string): Transport {
    const { peers, orderers } = this.deps.nodes
    for (const peer of peers.values()) if (peer.channel(channel) !== undefined) return peer.transport!
    for (const node of [...peers.values(), ...orderers.values()]) if (node.transport !== undefined) return node.transport
    throw new NodeError('NODE_STOPPED', 'no node of this process is running', {})
  }
}
