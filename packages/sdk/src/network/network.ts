import type { AuthorityEndpoint } from '@heddle/api/certificate-authority'
import type { SignaturePool } from '@heddle/api/identity'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import type { ConnectOptions } from '@heddle/client'
import { identityOf } from '@heddle/client/internal/connect/credentials'
import { gatewayOptionsOf } from '@heddle/client/internal/connect/options'
import { GatewayError } from '@heddle/client/internal/gateway/errors'
import type { Gateway } from '@heddle/client/internal/gateway/gateway'
import type { KnownName, NetworkNames } from '@heddle/client/internal/gateway/names'
import type { ClientIdentity, GatewayOptions } from '@heddle/client/internal/gateway/options'
import { Tokens } from '@heddle/core'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import type { NetworkComponents } from './components.ts'
import type { JoinChannelOptions, JoinedChannel } from './consortium/join-channel.ts'
import type { DeployedChaincode } from './deployment/network-chaincodes.ts'
import { NetworkChannel } from './handles/channel-handle.ts'
import { Orderer, type OrdererStatus, Peer, type PeerStatus } from './handles/node-handles.ts'
import { Organization } from './handles/organization-handle.ts'
import { HOST, NetworkHost, type NetworkServices } from './network-host.ts'
import type { NetworkImage } from './revert/network-images.ts'
import { unknownName } from './unknown-name.ts'

const IMAGE = Symbol('image')
const OWNER = Symbol('owner')

/** An opaque copy of a network's state, created by `Network.snapshot`. */
export interface NetworkSnapshot {
  /** @internal */
  readonly [IMAGE]: NetworkImage
  /** @internal */
  readonly [OWNER]: unknown
}

/** The state of the nodes in this process at one moment. */
export interface NetworkStatus {
  readonly name: string
  /** `ordering`, `stateDb`, `identity` and `dissemination` are the names of the plugins in use. */
  readonly ordering: string
  readonly stateDb: string
  readonly identity: string
  readonly dissemination: string
  /** The data folder, or `memory`. */
  readonly storage: string
  readonly peers: readonly PeerStatus[]
  readonly orderers: readonly OrdererStatus[]
  /** The certificate authorities that this process serves. `failed` is the error that stopped one. */
  readonly authorities: readonly { readonly name: string; readonly failed: Error | undefined }[]
  /** Counters of the signature work in this process since the network was created. */
  readonly signatureWork: SignaturePool['work']
}

/**
 * A running network, returned by `createNetwork`. Applications transact through {@link Network.gateway}; the channel,
 * organization, peer and orderer handles inspect and administer it.
 *
 * Call {@link Network.stop}, or declare it with `await using`, to release its ports, threads and files.
 *
 * The compiler accepts only the names that `createNetwork` was given. To use names that are added later, declare it as a plain `Network`.
 */
export class Network<out N extends NetworkNames = NetworkNames> {
  /** @internal */
  readonly [HOST]: NetworkHost
  private readonly components: NetworkComponents
  private readonly services: NetworkServices
  private stopping: Promise<void> | undefined
  /** Settles when the last pending revert has finished. */
  private reverting: Promise<void> | undefined

  /** @internal Use `createNetwork`. */
  constructor(components: NetworkComponents, services: NetworkServices) {
    this.services = services
    this.components = components
    this[HOST] = new NetworkHost(components, services)
  }

  get name(): string {
    return this.components.config.name
  }

  /** The resolved configuration, with all defaults filled in. */
  get config(): NetworkConfig {
    return this.components.config
  }

  /**
   * Returns a gateway through which a client evaluates and submits transactions and listens for events.
   *
   * @param identityOrOrganization the client's identity, or the name of an organization. For an organization, the
   * client is the identity named by `options.as`, or else its first configured client, or else its administrator.
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   * @throws ConnectError CONNECT_NO_SERVICE if the peers run in other processes, and none of the organization's has an address under `services`
   */
  gateway<Name extends string, Channel extends string>(
    identityOrOrganization: KnownName<Name, N['organization']> | ClientIdentity,
    options: Omit<GatewayOptions, 'channel'> & { readonly as?: string; readonly channel?: KnownName<Channel, N['channel']> } = {},
  ): Gateway<N> {
    if (typeof options === 'string')
      throw new GatewayError(
        'GATEWAY_BAD_ARGUMENT',
        `the options of a gateway must be an object; to call as a user, pass { as: '${options}' }`,
      )
    const { as, ...rest } = options
    return this.components.gateways.connect(
      typeof identityOrOrganization === 'string' ? this.client(identityOrOrganization, as) : identityOrOrganization,
      rest,
    ) as Gateway<N>
  }

  /** Makes the network a target for `connect` of `@heddle/client`. */
  async openGateway(options: ConnectOptions): Promise<Gateway<N>> {
    const { identity, user, identityProvider = this[HOST].identityProvider } = options
    const { name, mspId } = (await import('../clients/peers-and-users.ts')).organizationOf(this.config, options)
    const client = identity === undefined ? this.client(name, user) : await identityOf(identity, { identityProvider }, mspId)
    const { gateways } = this.components
    if (!gateways.isRemote) {
      const named = [options.peer ?? []].flat().map((peer) => this.components.nodes.peers.get(this.peer(peer).name))
      return gateways.connect(client, gatewayOptionsOf(options), named[0]) as Gateway<N>
    }
    const { connectByConfig } = await import('../clients/connect-by-file.ts')
    const settings = { ...options, identity: client, identityProvider, ended: gateways.closed }
    return (await connectByConfig(this.config, settings)) as Gateway<N>
  }

  /**
   * Returns an organization by its name (not its MSP ID).
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  organization<Name extends string>(name: KnownName<Name, N['organization']>): Organization {
    return new Organization(this.components, this.components.organizations.get(name))
  }

  /** The names of all organizations, including the orderer organizations. */
  get organizations(): readonly string[] {
    return [...this.components.organizations.byName.keys()]
  }

  /**
   * Returns a channel by name.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  channel<Name extends string>(name: KnownName<Name, N['channel']>): NetworkChannel {
    const names = [...this.components.channels.records.keys()]
    if (!names.includes(name)) throw unknownName('channel', name, names)
    return new NetworkChannel(this.components, name)
  }

  /** The names of all channels. */
  get channels(): readonly string[] {
    return [...this.components.channels.records.keys()]
  }

  /**
   * Does what `joinChannel` does, and also makes the running nodes of this process serve the channel. Stopped nodes join when the
   * network is started again.
   */
  async joinChannel(genesis: Block, options: JoinChannelOptions = {}): Promise<JoinedChannel> {
    const { config, nodes, channels, organizations } = this.components
    const joined = await (await import('./consortium/join-channel.ts')).joinChannel(config, genesis, options)
    for (const block of [genesis, options.configBlock ?? genesis])
      channels.directory.follow(channelConfigFromBlock(block, organizations.provider))
    for (const orderer of this.orderers)
      if (orderer.running && joined.orderers.includes(orderer.name) && !orderer.channels.includes(joined.channel))
        await orderer.join(genesis)
    for (const peer of joined.peers.flatMap((name) => nodes.peers.get(name) ?? []))
      if (peer.node !== undefined && peer.channel(joined.channel) === undefined) await peer.administration!.join(genesis)
    return joined
  }

  /** The peers of this process, including stopped ones. */
  get peers(): readonly Peer[] {
    return [...this.components.nodes.peers.values()].map((peer) => new Peer(this.components, peer))
  }

  /**
   * Returns a peer of this process by name, such as `peer0.org1`.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  peer(name: string): Peer {
    const peer = this.components.nodes.peers.get(name)
    if (peer === undefined) throw unknownName('peer', name, [...this.components.nodes.peers.keys()])
    return new Peer(this.components, peer)
  }

  /** The orderers of this process, including stopped ones. */
  get orderers(): readonly Orderer[] {
    return [...this.components.nodes.orderers.values()].map((orderer) => new Orderer(orderer))
  }

  /**
   * Returns an orderer of this process by name, such as `orderer0.orderer`.
   *
   * @throws NetworkError NETWORK_UNKNOWN_NAME
   */
  orderer(name: string): Orderer {
    const orderer = this.components.nodes.orderers.get(name)
    if (orderer === undefined) throw unknownName('orderer', name, [...this.components.nodes.orderers.keys()])
    return new Orderer(orderer)
  }

  /**
   * Approves and commits the definitions of the configured chaincodes. A definition that is already committed stays as
   * it is and is returned with `isNew: false`.
   *
   * A single-process network does this when it starts. With several processes, call it once the nodes are running, from
   * a process that has the keys of the organizations' administrators. In a consortium each organization calls it: it
   * approves, and commits only if the approvals suffice. Otherwise the result has `awaiting`.
   *
   * @throws ConfigError CONFIG_DIFFERS_FROM_LEDGER if a channel has a different definition and `sequence` was not
   * increased
   * @throws NetworkError NETWORK_NOT_HERE, NETWORK_CHAINCODE_NOT_DEPLOYED, NETWORK_DEPLOY_UNAVAILABLE
   */
  deploy(): Promise<readonly DeployedChaincode[]> {
    return this.components.chaincodes.deployConfigured()
  }

  /** Returns the plugins in use and the current state of each node in this process. */
  status(): NetworkStatus {
    const { plugins, setups, config } = this.components
    return {
      name: config.name,
      ordering: setups.preferred.name,
      stateDb: plugins.stateDb.name,
      identity: plugins.identity.name,
      dissemination: plugins.dissemination.name,
      storage: config.folder ?? 'memory',
      peers: this.peers.map((peer) => peer.status()),
      orderers: this.orderers.map((orderer) => orderer.status()),
      authorities: [...this.services.authorities].map(([name, { failed }]) => ({ name, failed: failed() })),
      signatureWork: { ...this.components.scope.get(Tokens.SignaturePool).work },
    }
  }

  /**
   * The certificate authorities that this process serves, each with its address and the TLS root (PEM) that its clients
   * must trust.
   */
  get authorities(): readonly { readonly name: string; readonly address: AuthorityEndpoint; readonly tlsRoot: string }[] {
    return [...this.services.authorities].map(([name, { address, tlsRoot }]) => ({ name, address, tlsRoot }))
  }

  /** The advertised URL of the operations endpoint, such as `http://127.0.0.1:9443`, if this process serves one. */
  get operationsUrl(): string | undefined {
    return this.services.operations?.url
  }

  /**
   * Captures the state of an in-memory network for {@link Network.revert}. It is cheap, because blocks are shared and
   * not copied.
   *
   * @throws NetworkError NETWORK_NOT_IN_MEMORY if blocks, state or ordering are not in memory
   */
  snapshot(): NetworkSnapshot {
    const { config, plugins } = this.components
    const hasDurableState = this.peers.some(({ name }) => plugins.stateDbOf(name).capabilities.durable)
    if (config.folder !== undefined || hasDurableState || !plugins.ordering.capabilities.simulable) {
      const message = 'snapshots need a network whose blocks, state and ordering are all in memory'
      throw new NetworkError('NETWORK_NOT_IN_MEMORY', message, {
        storage: config.folder,
        stateDb: plugins.stateDb.name,
        ordering: plugins.ordering.name,
      })
    }
    return { [IMAGE]: this.components.images.take(), [OWNER]: this.components }
  }

  /**
   * Restores a snapshot, discarding the transactions, config updates and peers that were added since. Transactions in
   * flight fail and event streams end; gateways and identities remain usable.
   *
   * @throws NetworkError NETWORK_WRONG_SNAPSHOT or NETWORK_STOPPED, in which case nothing has changed
   */
  async revert(snapshot: NetworkSnapshot): Promise<void> {
    if (snapshot?.[OWNER] !== this.components) {
      throw new NetworkError('NETWORK_WRONG_SNAPSHOT', 'revert requires a snapshot of this same network')
    }
    // Each revert stops and starts all nodes, so reverts run one at a time and `stop` waits for them.
    const reverted = (this.reverting ?? Promise.resolve()).then(() => {
      if (this.stopping !== undefined) throw new NetworkError('NETWORK_STOPPED', 'cannot revert: the network was stopped')
      return this.components.images.revert(snapshot[IMAGE])
    })
    const settled = reverted
      .catch(() => {})
      .then(() => {
        if (this.reverting === settled) this.reverting = undefined
      })
    this.reverting = settled
    return reverted
  }

  private client(organization: string, name: string | undefined): ClientIdentity {
    const first = this.components.organizations.configs.find((each) => each.name === organization)?.clients[0]
    return this.organization(organization).identity(name ?? first ?? 'admin')
  }

  /** Stops all nodes and services in the reverse order of their start. Later calls return the same promise. */
  stop(): Promise<void> {
    this.stopping ??= this.reverting === undefined ? this.shutDown() : this.reverting.then(() => this.shutDown())
    return this.stopping
  }

  private shutDown(): Promise<void> {
    const { gateways, scope } = this.components
    gateways.stop()
    scope.close()
    return scope.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
