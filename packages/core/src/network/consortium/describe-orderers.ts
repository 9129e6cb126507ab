import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import { statusFromOrderers } from '../../node/rpc/status-over-transport.ts'
import type { ChannelStatus } from '../../node/status/channel-status.ts'
import { ChannelOrderers } from '../migration/channel-orderers.ts'
import { schemeOf } from '../migration/migrate-channel.ts'
import { openNetwork } from '../open-network.ts'

/**
 * Returns the status of a channel and its config, as the administrator of an orderer organization gets them from its orderers. An
 * organization without peers has no other node to ask.
 *
 * @throws NodeError NODE_STOPPED if none of the configured orderers responds; NetworkError NETWORK_NOT_HERE
 */
export function describeOrderers(
  config: NetworkConfig,
  channel: string,
): Promise<{ readonly status: ChannelStatus; readonly config: ChannelConfig }> {
  return openNetwork(config, {}, [], async (network) => {
    const orderers = new ChannelOrderers(network, channel, schemeOf(network, channel, {}))
    const current = (await orderers.latest()).config
    network.directory.follow(current)
    const administrator = orderers.administrators(current)[0]!
    const transport = await network.gateways.transportOf(administrator)
    const status = await statusFromOrderers({ ...network, transport, config: current, mspId: administrator.mspId })
    await network.scope.stop()
    return { status, config: current }
  })
}
