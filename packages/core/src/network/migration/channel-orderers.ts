import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import { channelConfigFrom } from '../../channel/config/load-config.ts'
import { type OrderingSetup, ordererNames } from '../../compose/plugins/ordering-setup.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import type { EnvelopeView } from '../../model/envelope-view.ts'
import { Config } from '../../model/messages/configtx.ts'
import { NodeError } from '../../node/errors.ts'
import { type OrdererChainStatus, remoteTakeover, type TakeoverEndpoint } from '../../node/orderer/takeover.ts'
import { RemoteOrderer } from '../../node/rpc/orderer-over-transport.ts'
import type { Member } from '../../pki/identities.ts'
import type { Clock } from '../../ports/clock.ts'
import { NetworkError } from '../../ports/network-errors.ts'
import type { Transport } from '../../ports/transport.ts'
import { MIGRATION_STATUS_TIMEOUT_MS } from '../limits.ts'
import type { NetworkComponents } from '../open-network.ts'

export type ChannelOrderersDeps = Pick<
  NetworkComponents,
  'config' | 'directory' | 'only' | 'setups' | 'nodes' | 'organizations' | 'gateways'
>

/** The orderers of a channel as an administrator reaches them: directly in this process, and over TCP in others. */
export class ChannelOrderers {
  constructor(
    private readonly deps: ChannelOrderersDeps,
    private readonly channel: string,
    private readonly clock: Clock,
  ) {}

  /** Returns the orderers that run a setup's plugin on the channel. In a consortium they are the same for every plugin. */
  of(setup: OrderingSetup): readonly string[] {
    const { config, directory } = this.deps
    if (!config.consortium) return ordererNames(nodesOnChannel({ ...config, orderers: setup.orderers }, this.channel))
    const consenters = directory.consenters(directory.config(this.channel)!)
    return consenters.length > 0 ? consenters : directory.orderers(this.channel).map(({ name }) => name)
  }

  /** The orderers of all setups. */
  get all(): readonly string[] {
    const { config, setups } = this.deps
    return config.consortium ? this.of(setups.preferred) : ordererNames(setups)
  }

  /** Returns the status of those orderers that respond. */
  async statuses(names = this.all): Promise<ReadonlyMap<string, OrdererChainStatus>> {
    const statuses = new Map<string, OrdererChainStatus>()
    await this.withTimeout(MIGRATION_STATUS_TIMEOUT_MS, (signal) =>
      Promise.allSettled(names.map(async (name) => statuses.set(name, await this.takeover(name).status(signal)))),
    )
    return statuses
  }

  /**
   * Returns the most advanced status that can be trusted. If any orderer says that the channel is a BFT channel, f + 1 must agree. A
   * member of a consortium asks only its own orderers, and believes them.
   *
   * @throws NodeError NODE_STOPPED, NetworkError NETWORK_NOT_HERE
   */
  async latest(): Promise<Omit<OrdererChainStatus, 'config'> & { readonly config: ChannelConfig }> {
    const { channel, deps } = this
    if (deps.only !== undefined) this.administrators()
    const { consortium } = deps.config
    const groups = Map.groupBy(
      [...(await this.statuses(ordererNames(deps.setups))).values()],
      ({ config, epoch, isJustHandedOver }) => [epoch, isJustHandedOver, Buffer.from(config).toString('latin1')].join(),
    )
    const claims = [...groups.values()].flatMap((same) => {
      const config = this.decode(same[0]!.config)
      return config === undefined ? [] : [{ config, same: same.sort((a, b) => b.height - a.height) }]
    })
    const faults = !consortium && claims.some(({ config }) => config.ordering.quorum > 0) ? this.faults : 0
    const [trusted] = claims.filter(({ same }) => same.length > faults).sort((a, b) => b.config.sequence - a.config.sequence)
    if (trusted !== undefined) {
      if (consortium) deps.directory.follow(trusted.config)
      return { ...trusted.same[faults]!, config: trusted.config }
    }
    const own = consortium ? ' that this organization runs' : ''
    const message =
      faults === 0 ? `no orderer of channel ${channel}${own} responds` : `no ${faults + 1} orderers of channel ${channel} agree`
    throw new NodeError('NODE_STOPPED', message, { channel })
  }

  /** The number of orderers that may lie under the network's Byzantine fault tolerant plugins. */
  get faults(): number {
    const sizes = this.deps.setups.all.map((setup) => (setup.faultModel === 'byzantine' ? this.of(setup).length : 1))
    return Math.floor((Math.max(...sizes) - 1) / 3)
  }

  private decode(config: Uint8Array): ChannelConfig | undefined {
    try {
      return channelConfigFrom(this.channel, Config.decode(config), this.deps.organizations.provider)
    } catch {
      return undefined
    }
  }

  takeover(name: string): TakeoverEndpoint {
    const call = async <T>(work: (endpoint: TakeoverEndpoint) => Promise<T>): Promise<T> => {
      const local = this.deps.nodes.orderers.get(name)
      if (local === undefined) return this.asAnyAdministrator((transport) => work(remoteTakeover(transport, name, this.channel)))
      return work(local.takeover(this.channel) ?? this.notServing(name))
    }
    return {
      status: (signal) => call((endpoint) => endpoint.status(signal)),
      check: (...args) => call((endpoint) => endpoint.check(...args)),
    }
  }

  /** Resolves when the orderer reports the envelope as ordered. */
  async broadcast(node: string, envelope: EnvelopeView, submitter: Member, timeoutMs: number): Promise<void> {
    const { channel, clock } = this
    const local = this.deps.nodes.orderers.get(node)
    const transport = local === undefined ? await this.connect(submitter) : undefined
    const endpoint =
      transport === undefined
        ? (local?.host(channel) ?? this.notServing(node))
        : new RemoteOrderer({ node, mspId: '', channel, via: () => transport, clock })
    await this.withTimeout(timeoutMs, (signal) => endpoint.broadcast(envelope, signal))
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

  /** Which organizations an orderer accepts depends on how much of the chain it has. */
  private async asAnyAdministrator<T>(work: (transport: Transport) => Promise<T>): Promise<T> {
    let failure: unknown
    for (const administrator of this.administrators()) {
      try {
        return await work(await this.connect(administrator))
      } catch (error) {
        failure = error
        const { code } = error as { code?: string }
        if (code !== 'ORDER_FORBIDDEN' && code?.startsWith('TRANSPORT_') !== true) break
      }
    }
    throw failure
  }

  connect(member: Member): Promise<Transport> {
    const { gateways, organizations } = this.deps
    return gateways.clients.of({ ...member, ...organizations.clientIdentity(member) })
  }

  private notServing(node: string): never {
    const { channel } = this
    throw new NodeError('NODE_STOPPED', `orderer ${node} is stopped, or has not joined channel ${channel}`, { node, channel })
  }

  private async withTimeout<T>(milliseconds: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const timeout = new AbortController()
    const timer = this.clock.setTimer(milliseconds, () => timeout.abort(), true)
    try {
      return await work(timeout.signal)
    } finally {
      timer.cancel()
    }
  }
}
