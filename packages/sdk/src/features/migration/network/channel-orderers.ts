import type { IdentityProvider } from '@heddle/api'
import { bftQuorum } from '@heddle/api/internal/channel/consenters'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import type { EnvelopeView } from '@heddle/api/ledger'
import { Config } from '@heddle/api/model'
import type { Ordered } from '@heddle/api/ordering-service'
import type { Clock, Random } from '@heddle/api/utilities'
import { realClock } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { hasAllLists } from '@heddle/core/internal/channel/config/listed-nodes'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import type { BroadcastEndpoint } from '@heddle/core/internal/gateway/broadcast/broadcast-endpoint'
import { NodeError } from '@heddle/core/internal/node/errors'
import type { OrderingSetup } from '../../../compose/plugins/ordering-setup.ts'
import { ordererNames } from '../../../compose/plugins/ordering-setup.ts'
import type { Member } from '../../../pki/identities.ts'
import { pullConfigs } from '../../../rpc/config-history.ts'
import { RemoteOrderer } from '../../../rpc/orderer-over-transport.ts'
import { MIGRATION_STATUS_TIMEOUT_MS } from '../limits.ts'
import type { MigrationConnection, TrustedStatus } from '../steps/connection.ts'
import { remoteTakeover } from '../takeover.ts'
import type { OrdererChainStatus, TakeoverEndpoint } from '../takeover-check.ts'
import type { MigrationDeps, MigrationScheme } from './scheme.ts'

/** The orderers of a channel as an administrator reaches them: directly in this process, and over the transport in others. */
export class ChannelOrderers implements MigrationConnection {
  readonly clock: Clock
  readonly random: Random
  readonly provider: IdentityProvider
  readonly closed: AbortSignal

  constructor(
    private readonly deps: MigrationDeps,
    readonly channel: string,
    private readonly scheme: MigrationScheme,
  ) {
    this.clock = deps.environment.clock
    this.random = deps.environment.random
    this.provider = deps.organizations.provider
    this.closed = deps.gateways.closed
  }

  async statuses(
    names = this.scheme.allOrderers(this.channel),
    timeoutMs = MIGRATION_STATUS_TIMEOUT_MS,
  ): Promise<ReadonlyMap<string, OrdererChainStatus>> {
    const statuses = new Map<string, OrdererChainStatus>()
    const askAll = (signal: AbortSignal) =>
      Promise.allSettled(names.map(async (name) => statuses.set(name, await this.takeover(name).status(signal))))
    await withTimeout(realClock(this.clock), timeoutMs, askAll, { hold: true })
    return statuses
  }

  /** If any orderer says that the channel is a BFT channel, f + 1 must agree, unless all are the administrator's own. */
  async latest(timeoutMs?: number): Promise<TrustedStatus> {
    const { channel, deps } = this
    const { hasOnlyOwnOrderers: areOwn } = this.scheme
    const names = ordererNames(deps.setups)
    // Without a key, every request would look like an orderer that does not respond.
    if (names.length === 0 || !names.every((name) => deps.nodes.orderers.has(name))) this.administrators()
    const groups = Map.groupBy([...(await this.statuses(names, timeoutMs)).values()], ({ config, epoch, isJustHandedOver }) =>
      [epoch, isJustHandedOver, Buffer.from(config).toString('latin1')].join(),
    )
    const claims = [...groups.values()].flatMap((same) => {
      const config = this.decode(same[0]!.config)
      return config === undefined ? [] : [{ config, same: same.sort((a, b) => b.height - a.height) }]
    })
    const faults = !areOwn && claims.some(({ config }) => config.ordering.quorum > 0) ? this.faults : 0
    const [trusted] = claims.filter(({ same }) => same.length > faults).sort((a, b) => b.config.sequence - a.config.sequence)
    if (trusted !== undefined) {
      if (areOwn) deps.directory.follow(trusted.config)
      return { ...trusted.same[faults]!, config: await this.withLists(trusted.config, names) }
    }
    const own = areOwn ? ' that this organization runs' : ''
    const message =
      faults === 0 ? `no orderer of channel ${channel}${own} responds` : `no ${faults + 1} orderers of channel ${channel} agree`
    throw new NodeError('NODE_STOPPED', message, { channel })
  }

  get faults(): number {
    const size = (setup: OrderingSetup) =>
      setup.faultModel === 'byzantine' ? this.scheme.orderersOf(setup, this.channel).length : 1
    return bftQuorum(Math.max(...this.deps.setups.all.map(size))).faults
  }

  takeover(name: string): TakeoverEndpoint {
    const { channel, deps } = this
    const call = async <T>(work: (endpoint: TakeoverEndpoint) => Promise<T>): Promise<T> => {
      const local = deps.nodes.orderers.get(name)
      if (local !== undefined) return work(local.takeover(channel) ?? this.notServing(name))
      return deps.gateways.asAnyOf(this.administrators(), (transport) => work(remoteTakeover(transport, name, channel)))
    }
    return {
      status: (signal) => call((endpoint) => endpoint.status(signal)),
      check: (...args) => call((endpoint) => endpoint.check(...args)),
    }
  }

  orderers(config: ChannelConfig): ReturnType<MigrationConnection['orderers']> {
    const { channel, deps, scheme } = this
    const setup = deps.setups.get(config.ordering.consensusType)
    const administrator = this.administrators(config)[0]!
    const reach = async (
      node: string,
    ): Promise<{ broadcast(envelope: EnvelopeView, signal?: AbortSignal): Promise<Ordered> }> => {
      const local = deps.nodes.orderers.get(node)
      if (local !== undefined) return local.host(channel) ?? this.notServing(node)
      const transport = await deps.gateways.transportOf(administrator)
      return new RemoteOrderer({ node, mspId: '', channel, via: () => transport, clock: realClock(this.clock) })
    }
    const endpoints = (setup === undefined ? scheme.allOrderers(channel) : scheme.orderersOf(setup, channel)).map(
      (node): BroadcastEndpoint => ({
        node,
        mspId: '',
        alive: true,
        broadcast: async (envelope, signal) => (await reach(node)).broadcast(envelope, signal),
      }),
    )
    return { endpoints, submitter: deps.organizations.signer(administrator) }
  }

  assertOpen(): void {
    this.deps.scope.assertOpen()
  }

  /** An orderer reports only the config itself, which may lack a list of nodes that an earlier config block has. */
  private async withLists(config: ChannelConfig, orderers: readonly string[]): Promise<ChannelConfig> {
    const { channel, provider } = this
    const { directory, gateways, topology } = this.deps
    const pull = (to: string, signal: AbortSignal) =>
      gateways.asAnyOf(this.administrators(), (transport) =>
        pullConfigs({ transport, directory, provider }, { to, channel }, signal),
      )
    const pullAll = (signal: AbortSignal) => Promise.allSettled(orderers.map(async (to) => pull(to, signal)))
    if (topology.isDistributed && !hasAllLists(directory.withLists(config)))
      await withTimeout(realClock(this.clock), MIGRATION_STATUS_TIMEOUT_MS, pullAll, { hold: true })
    return directory.withLists(config)
  }

  private decode(config: Uint8Array): ChannelConfig | undefined {
    try {
      return channelConfigFrom(this.channel, Config.decode(config), this.provider)
    } catch {
      return undefined
    }
  }

  /**
   * Returns the administrators of orderer organizations whose keys are here. In maintenance mode, only they can reach a channel.
   *
   * @throws NetworkError NETWORK_NOT_HERE if there is none
   */
  administrators(config?: ChannelConfig): readonly Member[] {
    const { setups, organizations } = this.deps
    const found = setups.orderers
      .filter(({ mspId }) => config?.organizations.orderer.some((each) => each.mspId === mspId) ?? true)
      .flatMap(({ name }) => organizations.byName.get(name) ?? [])
      .flatMap((identities) => (identities.hasAdminKey ? identities.member('admin', { role: 'admin' }) : []))
    if (found.length > 0) return found
    const { channel } = this
    const message = `migrating ${channel} needs the administrator's key of one of its orderer organizations`
    throw new NetworkError('NETWORK_NOT_HERE', message, { channel })
  }

  private notServing(node: string): never {
    const { channel } = this
    throw new NodeError('NODE_STOPPED', `orderer ${node} is stopped, or has not joined channel ${channel}`, { node, channel })
  }
}
