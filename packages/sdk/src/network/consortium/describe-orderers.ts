import type { ChannelConfig } from '@heddle/core/internal/channel/config/channel-config'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { ChannelOrderers } from '../../features/migration/network/channel-orderers.ts'
import { schemeOf } from '../../features/migration/network/migrate-channel.ts'
import type { ChannelStatus } from '../../features/status/channel-status.ts'
import { OBSERVATION_TIMEOUT_MS } from '../../features/status/limits.ts'
import { statusFromOrderers } from '../../features/status/status-over-transport.ts'
import { openNetwork } from '../open-network.ts'

/**
 * Returns the status of a channel and its config, as the administrator of an orderer organization gets them from its orderers. An
 * organization without peers has no other node to ask. If none of its orderers responds, the config is undefined, and the status rests
 * on the config in the data folder.
 *
 * @throws NodeError NODE_STOPPED if the data folder has none either; NetworkError NETWORK_NOT_HERE
 */
export function describeOrderers(
  config: NetworkConfig,
  channel: string,
): Promise<{ readonly status: ChannelStatus; readonly config: ChannelConfig | undefined }> {
  return openNetwork(config, {}, [], async (network) => {
    const { directory, gateways, scope } = network
    const orderers = new ChannelOrderers(network, channel, schemeOf(network, channel, {}))
    const statusUnder = async (known: ChannelConfig): Promise<ChannelStatus> => {
      const administrator = orderers.administrators(known)[0]!
      const transport = await gateways.transportOf(administrator)
      return statusFromOrderers({ ...network, transport, config: known, mspId: administrator.mspId })
    }
    // Both requests wait for an orderer that hangs, so they run side by side.
    const stored = directory.config(channel)
    const [latest, early] = await Promise.allSettled([orderers.latest(OBSERVATION_TIMEOUT_MS), stored && statusUnder(stored)])
    const current = latest.status === 'fulfilled' ? latest.value.config : undefined
    let status = early.status === 'fulfilled' ? early.value : undefined
    if (current !== undefined && status?.observer === undefined) {
      directory.follow(current)
      status = await statusUnder(current)
    }
    if (status === undefined) throw (latest as PromiseRejectedResult).reason
    await scope.stop()
    return { status, config: current }
  })
}
