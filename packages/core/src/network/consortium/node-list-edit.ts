import { setAnchorPeers, setEndpoints, setNodes } from '../../channel/update/edit-config.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import type { Config } from '../../model/messages/configtx.ts'
import { NetworkError } from '../../ports/network-errors.ts'
import { channelAddresses, listedNodes } from '../channel-definition.ts'
import { chooseOrganization, nodeCertificates } from './export-bundle.ts'

/**
 * Returns an edit for `channel.update` that publishes an organization's peers and orderers, with their addresses and certificates, as
 * the configuration and its prepared data folder have them. If the nodes have no addresses, it sets only the anchor peers and endpoints.
 * The update needs only that organization's administrator.
 *
 * @param organization needed only if the configuration lists several
 * @throws NetworkError NETWORK_UNKNOWN_NAME, NETWORK_NOT_PREPARED. The edit throws NETWORK_UNKNOWN_NAME if the organization is not on
 * the channel.
 */
export async function nodeListEdit(
  network: NetworkConfig,
  channel: string,
  organization?: string,
): Promise<(config: Config) => Config> {
  const { name, group, mspId } = chooseOrganization(network, organization)
  const chosen = nodesOnChannel(network, channel)
  const { folder, nodes } = network
  const certificateOf = nodes.length > 0 && folder !== undefined ? await nodeCertificates(folder, mspId) : undefined
  const { anchorPeers, endpoints } = channelAddresses(chosen, name)
  return (config) => {
    const isIn = (section: string): boolean => config.channelGroup?.groups.get(section)?.groups.has(group) === true
    if (!isIn('Application') && !isIn('Orderer'))
      throw new NetworkError('NETWORK_UNKNOWN_NAME', `${name} is not a member of channel ${channel}`, { name, channel })
    let edited = config
    if (isIn('Application'))
      edited = certificateOf
        ? setNodes(edited, 'application', group, listedNodes(chosen, name, 'peer', certificateOf))
        : setAnchorPeers(edited, group, anchorPeers)
    if (isIn('Orderer'))
      edited = certificateOf
        ? setNodes(edited, 'orderer', group, listedNodes(chosen, name, 'orderer', certificateOf))
        : setEndpoints(edited, group, endpoints)
    return edited
  }
}
