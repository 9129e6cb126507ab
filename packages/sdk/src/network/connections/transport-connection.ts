import type { Transport } from '@heddle/api/transport'
import { messageOf, realClock } from '@heddle/api/utilities'
import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import { withTimeout } from '@heddle/core/internal/concurrency/with-timeout'
import { NodeError } from '@heddle/core/internal/node/errors'
import { poll } from '../../admin/poll.ts'
import type { Member } from '../../pki/identities.ts'
import type { FetchedConfig } from '../../rpc/config-history.ts'
import { fetchNextConfig, hasConfig } from '../../rpc/config-history.ts'
import { CONFIG_REQUEST_TIMEOUT_MS, LAGGING_PEER_TIMEOUT_MS } from '../limits.ts'
import type { ConnectionDeps, NetworkConnection } from './network-connection.ts'
import { baseConnection, noneRunning } from './network-connection.ts'

/**
 * Connects to a channel whose nodes are all in other processes, as the administrators whose keys are here. It believes a config only if
 * it has verified each config block up to it, so any node may supply them.
 */
export function transportConnection(deps: ConnectionDeps, channel: string): NetworkConnection {
  const { scope, directory, organizations, gateways, environment } = deps
  const { clock } = environment
  const base = baseConnection(deps, channel, false)
  const known = (): ChannelConfig => directory.config(channel)!
  const administrators = (): Member[] => {
    const isMember = ({ mspId }: Member): number => Number(known().membership.mspIds.includes(mspId))
    return organizations.administrators(channel).sort((a, b) => isMember(b) - isMember(a))
  }
  const ownPeers = () => directory.peers(channel).filter(({ mspId }) => administrators().some((each) => each.mspId === mspId))
  const ask = <T>(request: (transport: Transport, signal: AbortSignal) => Promise<T>, signal = base.closed): Promise<T> =>
    gateways.asAnyOf(administrators(), (transport) =>
      withTimeout(realClock(clock), CONFIG_REQUEST_TIMEOUT_MS, (bounded) => request(transport, bounded), { signal, hold: true }),
    )

  /** Returns the first answer that has a block, because the other nodes may be behind. */
  async function nextConfig(current: ChannelConfig): Promise<FetchedConfig | undefined> {
    const done = new AbortController()
    const signal = AbortSignal.any([done.signal, base.closed])
    const requests = [...ownPeers(), ...directory.preferredOrderers(channel)].map(({ name: to }) =>
      ask((transport, bounded) => fetchNextConfig({ transport, provider: organizations.provider }, to, current, bounded), signal),
    )
    const found = await Promise.any(requests.map(async (request) => (await request) ?? Promise.reject())).catch(() => undefined)
    done.abort()
    if (found !== undefined) directory.follow(found.config)
    else
      await Promise.any(requests).catch(({ errors }: AggregateError) => {
        scope.assertOpen()
        const message = `no node of channel ${channel} responds: ${errors.map(messageOf).join('; ')}`
        throw new NodeError('NODE_STOPPED', message, { channel }, { cause: errors[0] })
      })
    return found
  }

  async function config(): Promise<ChannelConfig> {
    while ((await nextConfig(known())) !== undefined);
    for (
      let from = directory.gapAfter(channel);
      from !== undefined;
      from = (await nextConfig(from)) && directory.gapAfter(channel)
    );
    return known()
  }

  return {
    ...base,
    config,
    async *configBlocksAfter(from) {
      for (let next = await nextConfig(from); next !== undefined; next = await nextConfig(next.config)) yield next.block
    },
    async orderers(current) {
      const transport = await gateways.transportOf(administrators()[0]!)
      const orderers = gateways.remoteOrderers(current, transport)
      if (orderers.length === 0) throw noneRunning(scope, 'orderer', channel)
      return orderers
    },
    async waitForPeers() {
      const { sequence } = await config().catch(known)
      const isBehind = async (to: string): Promise<boolean> => {
        // A peer that does not respond does not count as running.
        const has = () => ask((transport, signal) => hasConfig(transport, { to, channel }, sequence, signal)).catch(() => true)
        return (await poll(base, LAGGING_PEER_TIMEOUT_MS, async () => (await has()) || undefined)) === undefined
      }
      return (await Promise.all(ownPeers().map(async ({ name }) => ((await isBehind(name)) ? name : [])))).flat()
    },
  }
}
