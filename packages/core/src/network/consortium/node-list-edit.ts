import { readChannelConfig } from '../../admin/check-config-edit.ts'
import { type ListedNode } from '../../channel/config/channel-config.ts'
import { endpointsOf } from '../../channel/config/listed-nodes.ts'
import { groupNameOf } from '../../channel/config/msp-ids.ts'
import { setAnchorPeers, setEndpoints, setNodes } from '../../channel/update/edit-config.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import type { NetworkConfig } from '../../config/definition.ts'
import type { Config } from '../../model/messages/configtx.ts'
import { compareUtf8 } from '../../model/utf8.ts'
import { fabricSettings } from '../../node/shared-channel.ts'
import { findGenesis } from '../../pki/stored-genesis.ts'
import { NetworkError } from '../../ports/network-errors.ts'
import { channelAddresses, listedNodes } from '../channel-definition.ts'
import { chooseOrganization, nodeCertificates } from './export-bundle.ts'

/**
 * Returns an edit for `channel.update` that publishes an organization's peers and orderers, with their addresses and certificates, as
 * the configuration and its prepared data folder have them. If the nodes have no addresses, it sets only the anchor peers and endpoints.
 * On a channel that Fabric has founded or shares, it only adds and updates: the organization may have nodes that this folder does not know.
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
  const genesis = folder === undefined ? undefined : await findGenesis(folder, channel)
  // Imported nodes keep their separate folders after the last of Fabric's has gone.
  const isShared = [network, { ...network, fabric: {} }].some((each) => fabricSettings(each, channel, genesis) !== undefined)
  const list = (config: Config, section: 'application' | 'orderer', at: string, own: readonly ListedNode[]): Config => {
    if (!isShared) return setNodes(config, section, at, own)
    const before = readChannelConfig(channel, config).organizations[section].find((each) => each.name === at)!
    const others = before.nodes.filter((node) => !own.some((each) => each.name === node.name))
    const edited = setNodes(
      config,
      section,
      at,
      [...others, ...own].sort((a, b) => compareUtf8(a.name, b.name)),
    )
    if ('endpoints' in before) return setEndpoints(edited, at, [...new Set([...before.endpoints, ...endpointsOf(own)])])
    return setAnchorPeers(
      edited,
      at,
      before.anchorPeers.length > 0 ? before.anchorPeers : own.flatMap(({ service }) => service ?? []),
    )
  }
  return (config) => {
    const [ofPeers, ofOrderers] = (['Application', 'Orderer'] as const).map((section) =>
      groupNameOf(config, section, { mspId, group }),
    )
    if (ofPeers === undefined && ofOrderers === undefined)
      throw new NetworkError('NETWORK_UNKNOWN_NAME', `${name} is not a member of channel ${channel}`, { name, channel })
    let edited = config
    if (ofPeers !== undefined)
      edited = certificateOf
        ? list(edited, 'application', ofPeers, listedNodes(chosen, name, 'peer', certificateOf))
        : setAnchorPeers(edited, ofPeers, anchorPeers)
    if (ofOrderers !== undefined)
      edited = certificateOf
        ? list(edited, 'orderer', ofOrderers, listedNodes(chosen, name, 'orderer', certificateOf))
        : setEndpoints(edited, ofOrderers, endpoints)
    return edited
  }
}
