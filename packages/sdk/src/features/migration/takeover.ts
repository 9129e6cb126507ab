import type { IdentityProvider } from '@heddle/api'
import { VOTE_VERSION } from '@heddle/api/internal/channel/consenters'
import { bool, bytes, message, string, uint64 } from '@heddle/api/model'
import type { Consenter } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Transport } from '@heddle/api/transport'
import type { Clock } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { channelConfigFrom } from '@heddle/core/internal/channel/config/load-config'
import { memberOf } from '@heddle/core/internal/order/member-of'
import type { OrderingHost } from '@heddle/core/internal/order/ordering-host'
import { decodeProposedConfig } from './proposed-config.ts'
import type { OrdererChainStatus, TakeoverEndpoint } from './takeover-check.ts'

const SERVICE = 'takeover'
const ORDERER_READERS = '/Channel/Orderer/Readers'
const ORDERER_WRITERS = '/Channel/Orderer/Writers'
const BLOCK_VALIDATION = '/Channel/Orderer/BlockValidation'

/** Without `next`, a request for the status. */
const Request = message('heddle.TakeoverRequest', { next: bytes(1), preflight: bool(2) })
const Response = message('heddle.TakeoverResponse', {
  height: uint64(1),
  config: bytes(2),
  epoch: uint64(3),
  isJustHandedOver: bool(4),
  recovering: string(5),
  voteVersion: uint64(6),
})

export interface LocalTakeoverDeps {
  readonly host: OrderingHost
  readonly identity: () => Uint8Array
  readonly provider: IdentityProvider
  readonly clock: Clock
  /** Returns the started plugin for the consensus type of a config, and the orderers that run it. */
  readonly plugin: (next: ChannelConfig) => Promise<{ consenter: Consenter; members: readonly string[]; isByzantine: boolean }>
}

/** The takeover endpoint of an orderer in this process. */
export class LocalTakeover implements TakeoverEndpoint {
  /** The config for which the plugin's preflight last passed. Repeating it at the handover would lengthen the pause of writes. */
  private tried: Uint8Array | undefined

  constructor(private readonly deps: LocalTakeoverDeps) {}

  async status(): Promise<OrdererChainStatus> {
    const { height, tip, config, epoch } = this.deps.host
    return {
      height: Math.max(height, tip.lastConfig + 1),
      config: config.configBytes,
      epoch: epoch.number,
      isJustHandedOver: epoch.number > 0 && epoch.config.sequence === config.sequence,
      recovering: this.recovering,
    }
  }

  /** A recovery that is over but for the plugin's next block does not count, since a migration begins with one. */
  private get recovering(): string {
    const { recovery, notReadyReason = '' } = this.deps.host.status()
    return recovery === undefined ? '' : notReadyReason
  }

  async check(encoded: Uint8Array, preflight: boolean, signal: AbortSignal): Promise<void> {
    const { host, provider, plugin } = this.deps
    const { channel } = host
    const { halted } = host.status()
    if (halted !== undefined) throw refused(`it has halted: ${halted.message}`)
    if (this.recovering !== '') throw refused(this.recovering)
    const next = channelConfigFrom(channel, decodeProposedConfig(host.config, encoded), provider)
    const { ordering } = next
    const { consenter, members, isByzantine } = await plugin(next)
    consenter.validateMetadata(undefined, ordering)
    const identity = this.deps.identity()
    if (!consenter.isConsenter(ordering, identity)) throw refused('the configuration does not list it as a consenter')
    // In maintenance mode an orderer needs these policies to fetch blocks and to order the update that ends it.
    for (const policy of [ORDERER_READERS, ORDERER_WRITERS]) this.authorize(next, identity, policy)
    if (isByzantine !== ordering.quorum > 0)
      throw refused(`the configuration must ${isByzantine ? '' : 'not '}have a consenter mapping and its quorum policy`)
    if (!isByzantine) this.authorize(next, identity, BLOCK_VALIDATION)
    // No preflight precedes a handover that was written by hand.
    if (!preflight && this.tried !== undefined && Buffer.compare(this.tried, encoded) === 0) return
    this.tried = undefined
    await consenter.preflight?.({ channel, config: ordering, members }, signal)
    this.tried = Uint8Array.from(encoded)
  }

  /** Serves the members of orderer organizations until the returned function is called. */
  serve(transport: Transport): () => void {
    const { host } = this.deps
    transport.onRequest(SERVICE, host.channel, async (from, request, signal) => {
      this.authorize(host.config, from.identity, ORDERER_READERS)
      const { next, preflight } = Request.decode(request)
      if (next.length === 0) return Response.encode({ ...(await this.status()), voteVersion: VOTE_VERSION })
      await this.check(next, preflight, signal)
      return Response.encode({})
    })
    return () => transport.withdraw(SERVICE, host.channel)
  }

  private authorize(config: ChannelConfig, serialized: Uint8Array, policy: string): void {
    const identity = memberOf(config, serialized, 'sender', this.deps.clock.now())
    if (config.policies.policy(policy)?.evaluate([identity]) === true) return
    throw new OrderError('ORDER_FORBIDDEN', `its identity (${identity.mspId}) does not satisfy ${policy}`, { policy })
  }
}

/** Returns the takeover endpoint of an orderer, reached over a transport. */
export function remoteTakeover(transport: Transport, to: string, channel: string): TakeoverEndpoint {
  const route = { to, service: SERVICE, channel }
  return {
    async status(signal) {
      const {
        height,
        epoch,
        voteVersion: _,
        ...rest
      } = Response.decode(await transport.request(route, Request.encode({}), signal))
      return { height: Number(height), epoch: Number(epoch), ...rest }
    },
    async check(next, preflight, signal) {
      await transport.request(route, Request.encode({ next, preflight }), signal)
    },
  }
}

function refused(reason: string): OrderError {
  return new OrderError('ORDER_CONFIG_REFUSED', reason)
}
