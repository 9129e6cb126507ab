import type { IdentityProvider } from '@heddle/api'
import type { Membership } from '@heddle/api/identity'
import { ChannelError } from '@heddle/api/internal/channel/errors'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { Block } from '@heddle/api/ledger'
import { Mutex } from '@heddle/api/utilities'
import type { Container } from '@heddle/core'
import { Tokens } from '@heddle/core'
import { channelConfigFromBlock } from '@heddle/core/internal/channel/config/load-config'
import { LedgerOriginToken } from '@heddle/core/internal/commit/pipeline/open-ledger'
import { Context } from '@heddle/core/internal/compose/context'
import { ChaincodeLoaderToken, ChaincodePreloaderToken, PEER_PROVIDERS } from '@heddle/core/internal/compose/peer'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { Scope } from '@heddle/core/internal/compose/scope'
import { awaitAll } from '@heddle/core/internal/concurrency/await-all'
import type { SnapshotInfo } from '@heddle/core/internal/extension-points/ledger-base'
import type { ChaincodePreloader } from '@heddle/core/internal/lifecycle/running/chaincode-preloader'
import { notRunning } from '@heddle/core/internal/node/errors'
import { type PeerAdministration, PeerAdministrationToken } from '@heddle/core/internal/node/peer/endorser-options'
import type { PeerChannel } from '@heddle/core/internal/node/peer/peer-channel'
import { type PeerNode, PeerNodeToken } from '@heddle/core/internal/node/peer/peer-node'
import type { PublicEndpoint } from '@heddle/core/internal/node/peer-state'
import { PEER_DEFAULTS } from '../compose/node-defaults.ts'
import type { ChannelRecord } from '../directory/channel-record.ts'
import type { JoinBySnapshotOptions, LedgerSnapshot } from '../features/snapshots/ledger-snapshot.ts'
import { continueInBackground, SnapshotJoins, SnapshotJoinsToken } from '../features/snapshots/snapshot-joins.ts'
import type { ChannelStatus, StatusCaller } from '../features/status/channel-status.ts'
import { openRepairing } from '../features/upkeep/closed-repair.ts'
import { AttemptTurnsToken } from '../features/upkeep/deaths/block-attempts.ts'
import { PEER_NODE_UPKEEP } from '../features/upkeep/providers.ts'
import { LOCAL_RULES, type Member, type OrganizationIdentities } from '../pki/identities.ts'
import { JoinedChannels } from './joined-channels.ts'
import type { NodeDeps, OtherNodes } from './node-deps.ts'
import { HostedServicesToken, OtherNodesToken } from './node-deps.ts'
import { NodeSupervisor } from './node-supervisor.ts'
import { PeerChaincodes } from './peer-chaincodes.ts'
import { PEER_CHANNEL } from './peer-channel-providers.ts'
import type { HostedService } from './service-plugins/hosted-service.ts'
import type { PeerHost } from './service-plugins/peer-host.ts'

/** What a peer needs from its network beyond what every node does. */
export interface PeerDeps extends NodeDeps, OtherNodes {
  /** Returns what the peer offers to its services, including the gateway for clients in other processes. */
  hostOf(peer: PeerSupervisor): PeerHost
}

/** Starts and stops a peer of this process, and joins it to channels. */
export class PeerSupervisor extends NodeSupervisor<PeerNode, PeerDeps> {
  readonly organization: string
  readonly chaincodes: PeerChaincodes
  /** Returns the MSP of the peer's organization. Undefined before the first start. */
  localMembership: (() => Membership) | undefined
  /** Undefined before the first start. */
  administration: PeerAdministration | undefined
  readonly snapshotJoins = new SnapshotJoins()
  /** The service plugins of the latest start. */
  services: readonly HostedService[] = []
  private preloader: ChaincodePreloader | undefined
  private publicEndpoint: PublicEndpoint | undefined
  private readonly joinMutex = new Mutex()
  /** The channels whose ledgers are being opened. */
  private readonly opening = new Map<string, Promise<void>>()

  constructor(deps: PeerDeps, name: string, organization: string, member: Member) {
    super(deps, name, 'peer', member)
    this.organization = organization
    const environment = { clock: deps.scope.get(Tokens.Clock), logger: deps.scope.get(Tokens.Logger).child({ node: name }) }
    this.chaincodes = new PeerChaincodes({
      organization,
      ...environment,
      isOnChannel: (channel) => deps.channels.get(channel)?.peers.has(name) === true,
      settled: () => this.lifecycle.settled,
      loader: () => this.current && this.scope?.get(ChaincodeLoaderToken),
    })
  }

  channel(name: string): PeerChannel | undefined {
    return this.current?.channel(name)
  }

  /** @throws NodeError NODE_STOPPED if the peer does not serve the channel now */
  async status(channel: string, caller?: StatusCaller): Promise<ChannelStatus> {
    const observer = this.observers.find((each) => each.channel === channel)
    if (observer === undefined) throw notRunning('peer', this.name)
    return { ...(await observer.status(caller)), mspChanges: this.channel(channel)?.privateData.trust.changes ?? [] }
  }

  /** Records where the peer serves clients. It also applies after a restart. */
  announce(endpoint: PublicEndpoint): void {
    this.publicEndpoint = endpoint
    if (this.current !== undefined) this.current.publicEndpoint = endpoint
  }

  /** Opens the ledger of a known channel and serves it. Concurrent calls share one attempt, since two would write the same ledger. */
  join(channel: string, onReplay?: () => void): Promise<void> {
    const inFlight = this.opening.get(channel)
    if (inFlight !== undefined) return inFlight
    const opened = this.openChannel(channel, onReplay).finally(() => {
      if (this.opening.get(channel) === opened) this.opening.delete(channel)
    })
    this.opening.set(channel, opened)
    return opened
  }

  /**
   * Joins a channel by a snapshot, now and at every later start.
   *
   * @throws SnapshotError; NetworkError NETWORK_CHANNEL_KNOWN
   */
  async joinBySnapshot(snapshot: LedgerSnapshot | string, options: JoinBySnapshotOptions): Promise<SnapshotInfo> {
    const { scope } = this
    if (scope === undefined || this.current === undefined) throw notRunning('peer', this.name)
    const exclusively = (channel: string, task: () => Promise<void>) =>
      this.joinMutex.run(() => {
        if (this.channel(channel) === undefined) return task()
        throw ledgerExists(channel, 'already exists with state [ACTIVE]', 'snapshot')
      })
    return this.snapshotJoins.join(scope, snapshot, options, exclusively, (channel) => this.openWithoutGenesis(scope, channel))
  }

  protected async run(scope: Scope): Promise<void> {
    const { organizations } = this.deps
    this.opening.clear()
    const localMembership = cachedMembership(organizations.get(this.organization)!, () => scope.get(Tokens.IdentityProvider))
    this.administration = {
      localMembership,
      join: (genesis) => this.joinByGenesis(genesis),
      startJoinBySnapshot: (folder) => continueInBackground(scope, this.joinBySnapshot(folder, {})),
      status: (channel, caller) => this.status(channel, caller),
      joiningBy: () => this.snapshotJoins.joining?.folder,
    }
    scope.set(PeerAdministrationToken, this.administration)
    const plugins = scope.get(Context.Plugins).services.filter(({ peers }) => peers?.includes(this.name) ?? true)
    if (plugins.length > 0) {
      const { HostedService } = await import('./service-plugins/hosted-service.ts')
      scope.assertOpen()
      this.services = plugins.map((plugin) => new HostedService(plugin))
    }
    scope.set(OtherNodesToken, this.deps).set(HostedServicesToken, this.services).set(SnapshotJoinsToken, this.snapshotJoins)
    await this.openScope(scope, [...PEER_PROVIDERS, ...PEER_DEFAULTS, ...PEER_NODE_UPKEEP])
    this.localMembership = localMembership
    this.preloader = scope.get(ChaincodePreloaderToken)
    const loader = scope.get(ChaincodeLoaderToken)
    for (const chaincode of this.chaincodes.list) await loader.load(chaincode)
    const node = scope.get(PeerNodeToken)
    this.ownNode(scope, node)
    await pluginStep(scope.get(Context.Plugins).dissemination, scope.get(Context.PluginContext), () => node.start())
    scope.assertOpen()
    node.publicEndpoint = this.publicEndpoint
    this.current = node
    for (const genesis of await new JoinedChannels(scope.get(Tokens.Disk)).list())
      await this.chaincodes.loadForChannel(this.record(scope, genesis), scope.get(Context.Config).chaincodes, loader)
    await this.openChannels(scope)
    // Chaincodes may have been installed during this start. Their installation reports any error.
    for (const chaincode of this.chaincodes.list) await loader.load(chaincode).catch(() => {})
    node.serve()
    void this.preloader.loadApproved(node.channelNames.map((channel) => node.channel(channel)!.forEndorser()))
  }

  protected override addServices(container: Container, scope: Scope, kind: 'node' | 'channel'): void {
    for (const service of this.services)
      container.addService({
        useFactory: (resolver) =>
          kind === 'node' ? service.forNode(scope, this.deps.hostOf(this)) : service.forChannel(resolver),
      })
  }

  protected beforeStop(): void {
    this.preloader?.stop()
  }

  /** Opens the channels in order, but goes on to the next as soon as one has blocks to replay, because any of those may be slow. */
  private async openChannels(scope: Scope): Promise<void> {
    const { suspects } = scope.get(AttemptTurnsToken)
    const opened: Promise<void>[] = []
    const begin = (open: (onReplay: () => void) => Promise<void>): Promise<void> => {
      const replaying = Promise.withResolvers<void>()
      // A death while the next channel opens must not count against a suspected block of this one.
      opened.push(open(() => suspects.size === 0 && replaying.resolve()))
      return Promise.race([opened.at(-1), replaying.promise])
    }
    try {
      const bySnapshot = await this.snapshotJoins.joined(scope)
      for (const name of bySnapshot) await begin((onReplay) => this.openWithoutGenesis(scope, name, onReplay))
      for (const { name, peers } of this.deps.channels.values())
        if (peers.has(this.name) && !bySnapshot.includes(name)) await begin((onReplay) => this.join(name, onReplay))
    } finally {
      await awaitAll(opened)
    }
  }

  private async openChannel(channel: string, onReplay?: () => void): Promise<void> {
    const { scope: parent, current } = this
    const record = this.deps.channels.get(channel)
    if (parent === undefined || current === undefined || record === undefined || current.channel(channel) !== undefined) return
    const addScope = () =>
      this.addChannelScope(parent, record).set(LedgerOriginToken, {
        genesis: record.genesis,
        readJoinBlock: async () => {
          const { consortium, folder } = parent.get(Context.Config)
          if (!consortium || folder === undefined) return undefined
          return (await import('../pki/stored-genesis.ts')).readJoinBlock(folder, channel)
        },
        onReplay: (done, height) => {
          this.activity = `replaying channel ${channel}: ${done} of ${height} blocks`
          onReplay?.()
        },
      })
    const open = (scope: Scope) => this.serveChannel(parent, scope, channel)
    return openRepairing(addScope, open)
  }

  private async serveChannel(parent: Scope, scope: Scope, channel: string): Promise<void> {
    try {
      await this.openChannelScope(scope, channel, PEER_CHANNEL)
    } catch (error) {
      if (this.scope === parent) this.channelScopes.delete(channel)
      // The peer is stopping: its channels must stop before their stores close.
      else await this.lifecycle.stopped
      await scope.stop().catch(() => {})
      throw error
    }
  }

  /**
   * Joins a channel that need not be in the network's configuration, now and at every later start.
   *
   * @throws ChannelError if the block is not a genesis block; NetworkError NETWORK_CHANNEL_KNOWN
   */
  private joinByGenesis(genesis: Block): Promise<void> {
    return this.joinMutex.run(async () => {
      const { scope } = this
      if (scope === undefined) throw notRunning('peer', this.name)
      const { channel } = channelConfigFromBlock(genesis, scope.get(Tokens.IdentityProvider))
      if (genesis.number !== 0 || !genesis.hasDataHash())
        throw new ChannelError('CHANNEL_NOT_A_CONFIG_BLOCK', `block ${genesis.number} is not a genesis block`, { channel })
      if (this.channel(channel) !== undefined) throw ledgerExists(channel, 'already exists with state [ACTIVE]')
      this.record(scope, genesis)
      const joined = new JoinedChannels(scope.get(Tokens.Disk))
      await joined.add(channel, genesis)
      try {
        await this.chaincodes.loadForChannel(channel, scope.get(Context.Config).chaincodes, scope.get(ChaincodeLoaderToken))
        await this.join(channel)
      } catch (error) {
        // Otherwise every later start of the peer would fail on it.
        this.deps.channels.get(channel)?.peers.delete(this.name)
        this.deps.directory.unfollow(channel, this.name)
        await joined.delete(channel)
        throw error
      }
    })
  }

  private async openWithoutGenesis(scope: Scope, channel: string, onReplay?: () => void): Promise<void> {
    const config = scope.get(Context.Config)
    const isKnown = this.deps.channels.has(channel)
    const record = this.recordOf(scope, channel)
    try {
      await this.chaincodes.loadForChannel(channel, config.chaincodes, scope.get(ChaincodeLoaderToken))
      await this.join(channel, onReplay)
    } catch (error) {
      record.peers.delete(this.name)
      if (!isKnown && record.peers.size === 0 && record.genesis === undefined) this.deps.channels.delete(channel)
      throw error
    }
    if (this.channel(channel) === undefined) throw notRunning('peer', this.name)
  }

  private recordOf(scope: Scope, name: string): ChannelRecord {
    const { channels } = this.deps
    const orderers = new Set(scope.get(Context.Config).orderers.flatMap(({ nodes }) => nodes))
    const record: ChannelRecord = channels.get(name) ?? { name, genesis: undefined, peers: new Set(), orderers }
    record.peers.add(this.name)
    channels.set(name, record)
    return record
  }

  /**
   * Records for the whole process that this peer is on a channel, and returns its name.
   *
   * @throws NetworkError NETWORK_CHANNEL_KNOWN
   */
  private record(scope: Scope, genesis: Block): string {
    const name = genesis.envelope(0).channelId
    const known = this.deps.channels.get(name)?.genesis
    if (known !== undefined && Buffer.compare(known.hash(), genesis.hash()) !== 0)
      throw ledgerExists(name, 'has a different genesis block')
    const config = channelConfigFromBlock(genesis, scope.get(Tokens.IdentityProvider))
    const record = this.recordOf(scope, name)
    record.genesis ??= genesis
    this.deps.directory.follow(config)
    return name
  }
}

/** The membership is rebuilt only when the organization's MSP config changes, as it does with a revocation. */
function cachedMembership(identities: OrganizationIdentities, provider: () => IdentityProvider): () => Membership {
  let cached: { readonly config: Uint8Array; readonly membership: Membership } | undefined
  return () => {
    const config = identities.mspConfig()
    if (cached === undefined || Buffer.compare(cached.config, config) !== 0)
      cached = { config, membership: provider().createMembership([config], LOCAL_RULES) }
    return cached.membership
  }
}

/** Fabric's wording, which its tools look for. */
function ledgerExists(channel: string, detail: string, from = 'genesis block'): NetworkError {
  const message = `cannot create ledger from ${from}: ledger [${channel}] ${detail}`
  return new NetworkError('NETWORK_CHANNEL_KNOWN', message, { channel })
}
