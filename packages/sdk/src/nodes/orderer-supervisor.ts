import { Tokens } from '@heddle/core'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { privateKeyFingerprint } from '@heddle/core/internal/channel/config/raft-consenters'
import { isBlockDamage } from '@heddle/core/internal/commit/errors'
import { Context } from '@heddle/core/internal/compose/context'
import { ORDERER_PROVIDERS } from '@heddle/core/internal/compose/orderer'
import { pluginStep } from '@heddle/core/internal/compose/plugins/plugin-step'
import type { Scope } from '@heddle/core/internal/compose/scope'
import { type OrdererNode, OrdererNodeToken } from '@heddle/core/internal/node/orderer-node'
import type { OrderingHost } from '@heddle/core/internal/order/ordering-host'
import { ORDERER_DEFAULTS } from '../compose/node-defaults.ts'
import { ordererNames } from '../compose/plugins/ordering-setup.ts'
import { ProcessContext } from '../compose/process-context.ts'
import { LocalTakeoverToken } from '../features/migration/providers.ts'
import type { TakeoverEndpoint } from '../features/migration/takeover-check.ts'
import { UnlistedPeers } from '../features/recovery/unlisted-peers.ts'
import { openRepairing } from '../features/upkeep/closed-repair.ts'
import { damagedStore } from '../features/upkeep/scrub/errors.ts'
import { delegateTls } from '../pki/external-key.ts'
import type { Member } from '../pki/identities.ts'
import type { NodeDeps } from './node-deps.ts'
import { NodeSupervisor } from './node-supervisor.ts'
import type { OrdererComponents } from './onboarding/participation.ts'
import { ORDERER_CHANNEL } from './orderer-channel-providers.ts'
import { OrdererChannels } from './orderer-channels.ts'
import { ServedChannelToken, storedIdentity } from './served-channel.ts'

/** Starts and stops an orderer of this process, and opens its channels. */
export class OrdererSupervisor extends NodeSupervisor<OrdererNode> {
  private readonly channels: OrdererChannels
  /** By channel. They outlive a restart, whose purpose may be to ask one of them. */
  private readonly unlisted = new Map<string, UnlistedPeers>()
  /** Those of the latest start. */
  private components: OrdererComponents | undefined
  /** The scope of a killed node. Its writes fail, which must not make it restart itself. */
  private killed: Scope | undefined

  constructor(deps: NodeDeps, name: string, member: Member) {
    super(deps, name, 'orderer', member)
    const setups = deps.scope.get(ProcessContext.Setups)
    this.channels = new OrdererChannels({
      name,
      config: deps.scope.get(Context.Config),
      consensusTypes: () => setups.all.map(({ consensusType }) => consensusType),
      runs: (consensusType) => setups.includes(consensusType, name),
      orderers: () => ordererNames(setups),
      channels: deps.channels,
      directory: deps.directory,
      running: () => this.current && this.components,
      identityOf: (node) => storedIdentity(deps, node),
      tlsKey: () => this.member.tlsKey,
      adoptClusterKey: (config) => this.adoptClusterKey(config),
      open: (channel) => this.openChannel(channel),
      close: (channel) => this.closeChannel(channel),
    })
  }

  /** Fabric's channel participation API. */
  get participation(): Pick<OrdererChannels, 'names' | 'info' | 'join' | 'leave'> {
    return this.channels
  }

  /** Returns why the node must not switch to another identity: a channel config names the current one as a consenter, but not the next. */
  pinned(next: Uint8Array): string | undefined {
    if (this.current === undefined || this.components === undefined) return undefined
    const { consenter } = this.components
    for (const channel of this.channelScopes.keys()) {
      const config = this.host(channel)?.config.ordering
      if (config === undefined || !consenter.isConsenter(config, this.member.identity) || consenter.isConsenter(config, next))
        continue
      return `the configuration of channel ${channel} names the current certificate; change it with a config update, then restart the node with the new one`
    }
    return undefined
  }

  host(channel: string): OrderingHost | undefined {
    return this.current?.channel(channel)
  }

  /** Returns what a migration asks of this orderer, or undefined if it does not serve the channel. */
  takeover(channel: string): TakeoverEndpoint | undefined {
    return this.host(channel) && this.find(channel, LocalTakeoverToken)
  }

  /** Simulates a crash: the node notifies no other node and writes nothing more to its disk. */
  kill(): Promise<void> {
    void this.disk.cancel()
    return this.lifecycle.stop(async () => {
      if (this.scope === undefined) return
      this.killed = this.scope
      this.deps.scope.get(ProcessContext.Resources).disks.sever(this.name)
      await this.transport?.stop()
      // Some components fail to stop, since the disk is gone.
      await this.shutDown().catch(() => {})
    })
  }

  protected async run(scope: Scope): Promise<void> {
    await this.openScope(scope, [...ORDERER_PROVIDERS, ...ORDERER_DEFAULTS])
    await this.adoptClusterKey()
    const node = scope.get(OrdererNodeToken)
    this.ownNode(scope, node)
    await pluginStep(scope.get(ProcessContext.Setups).preferred, scope.get(Context.PluginContext), () => node.start())
    scope.assertOpen()
    this.components = {
      node,
      disk: scope.get(Tokens.Disk),
      environment: scope.get(Tokens.Environment),
      provider: scope.get(Tokens.IdentityProvider),
      signer: scope.get(Tokens.Signer),
      blockStores: scope.get(Tokens.BlockStoreProvider),
      consenter: scope.get(Tokens.Consenter),
      assertOpen: () => scope.assertOpen(),
      onHalt: (error) => this.onHalt(scope, error),
    }
    this.current = node
    await this.channels.start(this.components)
    node.markChannelsOpen()
  }

  protected override onHalt(scope: Scope, error: unknown): void {
    if (scope !== this.killed) super.onHalt(scope, error)
  }

  protected beforeStop(): Promise<void> {
    return this.channels.stop()
  }

  private async openChannel(channel: string): Promise<void> {
    const { scope: parent, components } = this
    const record = this.deps.channels.get(channel)
    if (parent === undefined || this.current === undefined || components === undefined || record === undefined) return
    const usesAnchors = parent.get(Context.Config).consortium || this.deps.fabricOf(channel) !== undefined
    const unlisted = this.unlisted.get(channel) ?? new UnlistedPeers(channel, this.deps.directory, usesAnchors)
    this.unlisted.set(channel, unlisted)
    const addScope = () =>
      this.addChannelScope(parent, record).set(ServedChannelToken, {
        record,
        unlisted,
        identity: () => this.member.identity,
        adoptClusterKey: (config) => this.adoptClusterKey(config),
        importProblem: async (source, height) => {
          const bridge = parent.get(ProcessContext.Resources).wire?.bridges.get(this.name)
          return bridge === undefined
            ? "its services, which look for Fabric's orderers, are not running"
            : bridge.importProblem(channel, source, height)
        },
        onConfig: (config) => {
          this.channels.onConfig(components, config)
          this.deps.directory.follow(config, this.name)
        },
      })
    const open = (scope: Scope) => this.serveChannel(parent, scope, channel)
    return openRepairing(addScope, open)
  }

  private async serveChannel(parent: Scope, scope: Scope, channel: string): Promise<void> {
    try {
      await this.openChannelScope(scope, channel, ORDERER_CHANNEL)
    } catch (error) {
      // The node was stopped meanwhile, and that stop missed the components that were created since.
      if (this.scope !== parent) await scope.stop().catch(() => {})
      else if (isBlockDamage(error) || damagedStore(error) !== undefined) await this.closeChannel(channel).catch(() => {})
      throw error
    }
  }

  /** Makes new connections prove the TLS key by which a channel names this orderer or, without a config, the stored one. */
  private async adoptClusterKey(channel?: ChannelConfig): Promise<void> {
    const network = this.deps.scope.get(Context.Config)
    const { name, signer } = this
    if (network.folder === undefined || signer === undefined) return
    const { findClusterKey, readClusterKey, writeClusterKey } = await import('../pki/cluster-key.ts')
    const key = await (channel ? findClusterKey(network, name, channel.ordering) : readClusterKey(network.folder, name))
    if (key === undefined || (channel && privateKeyFingerprint(key) === this.member.tlsKey)) return
    const tls = await delegateTls(this.member, signer, key)
    if (channel) await writeClusterKey(network.folder, name, key)
    this.rotate({ ...this.member, tls, tlsKey: privateKeyFingerprint(key) })
  }

  private async closeChannel(channel: string): Promise<void> {
    const scope = this.channelScopes.get(channel)
    this.channelScopes.delete(channel)
    await this.current?.leave(channel)
    await scope?.stop()
  }
}
