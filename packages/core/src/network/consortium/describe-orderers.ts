import type { ChannelConfig } from '../../channel/config/channel-config.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import type { ChannelNode } from '../../node/peer/service-plugins/peer-host.ts'
import { nodeDescriber } from '../describe-node.ts'
import { ChannelOrderers } from '../migration/channel-orderers.ts'
import { schemeOf } from '../migration/migrate-channel.ts'
import { openNetwork } from '../open-network.ts'

/**
 * Asks each orderer of a channel for its progress and its config, as the administrator of an orderer organization. An organization without peers has no
 * node that it could ask about the others.
 *
 * @throws NodeError NODE_STOPPED if none of the configured orderers responds; NetworkError NETWORK_NOT_HERE
 */
export function describeOrderers(
  config: NetworkConfig,
  channel: string,
): Promise<{ readonly nodes: readonly ChannelNode[]; readonly config: ChannelConfig }> {
  return openNetwork(config, {}, [], async (network) => {
    const orderers = new ChannelOrderers(network, channel, schemeOf(network, channel, {}))
    const current = (await orderers.latest()).config
    network.directory.follow(current)
    const transport = await network.gateways.transportOf(orderers.administrators(current)[0]!)
    // This connects to the orderers, which may take longer than a node has to respond.
    await orderers.statuses()
    const describe = nodeDescriber(network.clock, () => current.membership)
    const remote = network.gateways.remoteNodes(() => transport)!.orderers(channel)
    const nodes = await Promise.all(remote.map((orderer) => describe('orderer', orderer, (signal) => orderer.progress(signal))))
    await network.scope.stop()
    return { nodes, config: current }
  })
}
