import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { channelConfigFromBlock } from '../../channel/config/load-config.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { OrderingOptionsToken } from '../../flow/order/chain-support.ts'
import { OrderError } from '../../flow/order/errors.ts'
import { TAKEOVER_CHECK_TIMEOUT_MS } from '../../flow/order/limits.ts'
import type { MigrationSupport } from '../../flow/order/migration/epoch.ts'
import type { TakeoverEndpoint } from '../../flow/order/migration/takeover-check.ts'
import { checkTakeover } from '../../flow/order/migration/takeover-check.ts'
import { type OrderingHost, OrderingHostToken } from '../../flow/order/ordering-host.ts'
import { nodesOf } from '../../node/channel-nodes.ts'
import type { ChannelRecord } from '../../node/channel-record.ts'
import { OrdererChannels } from '../../node/orderer/orderer-channels.ts'
import { type OrdererNode, OrdererNodeToken } from '../../node/orderer/orderer-node.ts'
import type { OrdererComponents } from '../../node/orderer/participation.ts'
import { readRecovery } from '../../node/orderer/recovery-file.ts'
import { LocalTakeover, remoteTakeover } from '../../node/orderer/takeover.ts'
import { serveBroadcast, withdrawBroadcast } from '../../node/rpc/orderer-over-transport.ts'
import type { Member } from '../../pki/identities.ts'
import { Context } from '../context.ts'
import { ORDERER_CHANNEL_PROVIDERS, ORDERER_PROVIDERS } from '../orderer.ts'
import { type OrderingSetup, ordererNames } from '../plugins/ordering-setup.ts'
import { pluginStep } from '../plugins/plugin-step.ts'
import type { Scope } from '../scope.ts'
import { Tokens } from '../tokens.ts'
import { ConsenterSetToken } from './consenter-set.ts'
import { type NodeDeps, RunningNode } from './running-node.ts'

/** An orderer of this process. */
export class RunningOrderer extends RunningNode<OrdererNode> {
  private readonly channels: OrdererChannels
  /** Those of the latest start. */
  private components: OrdererComponents | undefined

  constructor(deps: NodeDeps, name: string, member: Member) {
    super(deps, name, 'orderer', member)
    const setups = deps.scope.get(Context.Setups)
    this.channels = new OrdererChannels({
      name,
      config: deps.scope.get(Context.Config),
      consensusTypes: () => setups.all.map(({ consensusType }) => consensusType),
      runs: (consensusType) => setups.includes(consensusType, name),
      orderers: () => ordererNames(setups),
      channels: deps.channels,
      directory: deps.directory,
      running: () => this.current && this.components,
      identityOf: (node) => this.identityOf(node),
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
    const [host, scope] = [this.host(channel), this.channelScopes.get(channel)]
    return host && scope && this.localTakeover(scope, host)
  }

  /** Simulates a crash: the node notifies no other node and writes nothing more to its disk. */
  kill(): Promise<void> {
    return this.lifecycle.stop(async () => {
      if (this.scope === undefined) return
      this.deps.scope.get(Context.Resources).disks.sever(this.name)
      await this.transport?.stop()
      // Some components fail to stop, since the disk is gone.
      await this.shutDown().catch(() => {})
    })
  }

  protected async run(scope: Scope): Promise<void> {
    await this.openScope(scope, ORDERER_PROVIDERS)
    const node = scope.get(OrdererNodeToken)
    this.ownNode(scope, node)
    await orderingStep(scope, () => node.start())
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
    }
    this.current = node
    await this.channels.start(this.components)
    node.markChannelsOpen()
  }

  protected beforeStop(): Promise<void> {
    return this.channels.stop()
  }

  private async openChannel(channel: string): Promise<void> {
    const { scope: parent, components } = this
    const record = this.deps.channels.get(channel)
    if (parent === undefined || this.current === undefined || components === undefined || record === undefined) return
    const scope = this.addChannelScope(parent, record)
    try {
      await this.serveChannel(scope, record, components)
    } catch (error) {
      // The node was stopped meanwhile, and that stop missed the components that were created since.
      if (this.scope !== parent) await scope.stop().catch(() => {})
      throw error
    }
  }

  private async serveChannel(scope: Scope, record: ChannelRecord, components: OrdererComponents): Promise<void> {
    const { name: channel } = record
    const setups = this.deps.scope.get(Context.Setups)
    const { directory } = this.deps
    const onConfig = (config: ChannelConfig): void => {
      this.channels.onConfig(components, config)
      directory.follow(config, this.name)
    }
    scope.set(OrderingOptionsToken, {
      // The configured orderers remain members after a handover drops them from the config, because they may alone have its block.
      members: () => [...new Set([...record.orderers, ...directory.orderers(channel).map(({ name }) => name)])],
      recovery: await readRecovery(components.disk, channel),
      peers: (config) =>
        directory
          .peers(channel)
          .filter(({ mspId }) => config?.organizations.application.some((each) => each.mspId === mspId) ?? true)
          .map(({ name }) => name),
      // An orderer in another process may follow the chain without this process knowing.
      acceptsMessagesFrom: (node) => ordererNames(setups).includes(node),
      identityOf: (member) => directory.identityOf(member, channel) ?? this.identityOf(member),
      migration: this.migrationSupport(scope, channel),
      onConfig,
    })
    await this.openChannelScope(scope, channel, ORDERER_CHANNEL_PROVIDERS)
    const host = scope.get(OrderingHostToken)
    // The transport must know the members before the channel serves any request.
    onConfig(host.config)
    scope.assertOpen()
    await orderingStep(scope, () => components.node.join(host))
    const transport = scope.get(Tokens.Transport)
    serveBroadcast(transport, host, () => this.member.identity)
    scope.own('broadcast', () => withdrawBroadcast(transport, channel))
    scope.own('takeover', this.localTakeover(scope, host).serve(transport))
    await this.syncDirectory(scope, { config: () => host.config, height: () => host.height, block: (at) => host.block(at) })
  }

  private migrationSupport(scope: Scope, channel: string): MigrationSupport {
    const setups = scope.get(Context.Setups)
    const consenters = scope.get(ConsenterSetToken)
    const { transport, clock } = scope.get(Tokens.Environment)
    return {
      runs: (type) => consenters.runs(type) && !this.wouldFork(scope, type),
      // Which plugin an orderer runs is known only if the configuration has that orderer.
      isOrderer: (node, type) => setups.includes(type, node) || !ordererNames(setups).includes(node),
      isNewcomer: (type) =>
        setups.all.length > 1 &&
        setups.all.every(({ consensusType: other }) => other === type || !setups.includes(other, this.name)),
      checkTakeover: async (next) => {
        const to = next.ordering.consensusType
        const setup = setups.get(to)
        if (setup === undefined) {
          const message = `${this.name} has no plugin for the consensus type ${to}; to change consensus, use \`heddle channel migrate\` or channel.migrate()`
          throw new OrderError('ORDER_CONFIG_REFUSED', message, { reason: 'CONFIG_UPDATE_FORBIDDEN', to })
        }
        const endpointOf = (node: string): TakeoverEndpoint =>
          (node === this.name ? this.takeover(channel) : undefined) ?? remoteTakeover(transport, node, channel)
        const endpoints = new Map(this.takingOver(setup, next).map((node) => [node, endpointOf(node)]))
        await checkTakeover(next, endpoints, { clock, timeoutMs: TAKEOVER_CHECK_TIMEOUT_MS, preflight: false })
      },
    }
  }

  /**
   * Returns whether another orderer already runs a plugin that allows only one. No configuration of a consortium has all orderers, so this
   * is the one in the genesis block, or after a migration the only one. The others follow the chain.
   */
  private wouldFork(scope: Scope, type: string): boolean {
    if (!scope.get(Context.Config).consortium || scope.get(Context.Setups).get(type)?.faultModel !== 'none') return false
    const genesis = channelConfigFromBlock(scope.get(Context.Genesis), scope.get(Tokens.IdentityProvider))
    const config = genesis.ordering.consensusType === type ? genesis : (this.deps.directory.config(genesis.channel) ?? genesis)
    return nodesOf(config).some(({ role, name, mspId }) => role === 'orderer' && (name !== this.name || mspId !== this.mspId))
  }

  /** Returns the orderers that run a plugin once a config is in effect: its consenters, or else the channel's configured ones. */
  private takingOver(setup: OrderingSetup, next: ChannelConfig): readonly string[] {
    const configured = ordererNames(
      nodesOnChannel({ ...this.deps.scope.get(Context.Config), orderers: setup.orderers }, next.channel),
    )
    const consenters = this.deps.directory.consenters(next)
    return consenters.length > 0 ? consenters : configured
  }

  private localTakeover(scope: Scope, host: OrderingHost): LocalTakeover {
    const setups = scope.get(Context.Setups)
    return new LocalTakeover({
      host,
      identity: () => this.member.identity,
      provider: scope.get(Tokens.IdentityProvider),
      clock: scope.get(Tokens.Environment).clock,
      plugin: async (next) => {
        const type = next.ordering.consensusType
        const consenter = await scope.get(ConsenterSetToken).open(type)
        const setup = setups.get(type)!
        return { consenter, members: this.takingOver(setup, next), isByzantine: setup.faultModel === 'byzantine' }
      },
    })
  }

  private async closeChannel(channel: string): Promise<void> {
    const scope = this.channelScopes.get(channel)
    this.channelScopes.delete(channel)
    await this.current?.leave(channel)
    await scope?.stop()
  }

  private identityOf(node: string): Uint8Array | undefined {
    for (const organization of this.deps.organizations.values()) {
      const member = organization.find(node)
      if (member !== undefined) return member.identity
    }
    return undefined
  }
}

function orderingStep(scope: Scope, step: () => Promise<void>): Promise<void> {
  return pluginStep(scope.get(Context.Setups).preferred, scope.get(Context.PluginContext), step)
}
