import { isDeepStrictEqual } from 'node:util'
import { groupAt } from '@heddle/api/internal/channel/edit-tree'
import type { Address } from '@heddle/api/internal/model/address'
import { NetworkError } from '@heddle/api/internal/ports/network-errors'
import { compareUtf8 } from '@heddle/api/ledger'
import type { Config } from '@heddle/api/model'
import type { ChannelConfig, ListedNode, ListingOrganization } from '@heddle/core/internal/channel/config/channel-config'
import { endpointsOf, hasList, mergeAddresses } from '@heddle/core/internal/channel/config/listed-nodes'
import { readConfigBlock } from '@heddle/core/internal/channel/config/load-config'
import type { NetworkConfig } from '@heddle/core/internal/config/definition'
import { readChannelConfig } from '../../admin/read-channel-config.ts'
import { setAnchorPeers, setEndpoints, setNodes } from '../../channel-config/edit-config.ts'
import { groupNameOf } from '../../channel-config/msp-ids.ts'
import { openIdentity } from '../../compose/plugins/open-identity.ts'
import { nodesOnChannel } from '../../config/channel-nodes.ts'
import { fabricSettings } from '../../config/shared-channel.ts'
import { findGenesis } from '../../pki/stored-genesis.ts'
import { channelAddresses, listedNodes } from '../channels/channel-definition.ts'
import { chooseOrganization, nodeCertificates } from './export-bundle.ts'

/**
 * Returns an edit for `channel.update` that publishes an organization's peers and orderers, with their addresses and certificates, as
 * the configuration and its prepared data folder have them. If the nodes have no addresses, it sets only the anchor peers and endpoints.
 * It keeps the anchor peers and endpoints that another tool has added. The edit takes the earlier lists from its second argument.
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
): Promise<(config: Config, current?: ChannelConfig) => Config> {
  const { name, group, mspId } = chooseOrganization(network, organization)
  const chosen = nodesOnChannel(network, channel)
  const { folder, nodes } = network
  const certificateOf = nodes.length > 0 && folder !== undefined ? await nodeCertificates(folder, mspId) : undefined
  const { anchorPeers, endpoints } = channelAddresses(chosen, name)
  const genesis = folder === undefined ? undefined : await findGenesis(folder, channel)
  // Imported nodes keep their separate folders after the last of Fabric's has gone.
  const isShared = [network, { ...network, fabric: {} }].some((each) => fabricSettings(each, channel, genesis) !== undefined)
  // The edit runs after this is closed, but only reads configs, for which a provider must need no backend.
  using identity = await openIdentity(network)
  const { provider } = identity
  return (config, current) => {
    const [ofPeers, ofOrderers] = (['Application', 'Orderer'] as const).map((section) =>
      groupNameOf(config, section, { mspId, group }),
    )
    if (ofPeers === undefined && ofOrderers === undefined)
      throw new NetworkError('NETWORK_UNKNOWN_NAME', `${name} is not a member of channel ${channel}`, { name, channel })
    const { organizations } = readChannelConfig(channel, config, provider, current)
    const founded = genesis && readChannelConfig(channel, readConfigBlock(genesis).config, provider).organizations
    const [peers, firstPeers] = [organizations, founded].map((all) => all?.application.find((each) => each.name === ofPeers))
    const [orderers, firstOrderers] = [organizations, founded].map((all) => all?.orderer.find((each) => each.name === ofOrderers))
    let edited = config
    /** Lists the organization's nodes of one role, if they have addresses, and returns those that this folder has. */
    const list = (role: 'peer' | 'orderer', before: ListingOrganization): readonly ListedNode[] => {
      if (certificateOf === undefined) return []
      const own = listedNodes(chosen, name, role, certificateOf)
      const others = before.nodes.filter((node) => !own.some((each) => each.name === node.name))
      const all = isShared ? [...others, ...own].sort((a, b) => compareUtf8(a.name, b.name)) : own
      edited = setNodes(edited, role === 'peer' ? 'application' : 'orderer', before.name, all, before.nodes)
      return own
    }
    // The anchor peers of a shared channel are for Fabric's gossip, and any of its addresses may belong to Fabric's nodes.
    const isAdding = isShared && certificateOf !== undefined
    const isUnlisted = ({ nodes: listed }: ListingOrganization): boolean => certificateOf === undefined || listed.length === 0
    // A member that was admitted later without a list got its addresses from another tool.
    const hadNoList = (section: string, value: 'AnchorPeers' | 'Endpoints', now: ListingOrganization, first?: object): boolean =>
      certificateOf === undefined ||
      (first !== undefined &&
        !now.isListUnknown &&
        !hasList(groupAt(config.channelGroup!, `/Channel/${section}/${now.name}`), value))
    if (peers !== undefined) {
      const services = list('peer', peers).flatMap(({ service }) => service ?? [])
      const replaced = replaceOwn(
        peers.anchorPeers,
        firstPeers?.anchorPeers,
        anchorPeers,
        hadNoList('Application', 'AnchorPeers', peers, firstPeers),
      )
      if (isAdding) edited = setAnchorPeers(edited, peers.name, peers.anchorPeers.length > 0 ? peers.anchorPeers : services)
      else if (isUnlisted(peers)) edited = setAnchorPeers(edited, peers.name, replaced)
    }
    if (orderers !== undefined) {
      const own = list('orderer', orderers)
      const replaced = replaceOwn(
        orderers.endpoints,
        firstOrderers?.endpoints,
        endpoints,
        hadNoList('Orderer', 'Endpoints', orderers, firstOrderers),
      )
      if (isAdding) edited = setEndpoints(edited, orderers.name, [...new Set([...orderers.endpoints, ...endpointsOf(own)])])
      else if (isUnlisted(orderers)) edited = setEndpoints(edited, orderers.name, replaced)
    }
    return edited
  }
}

/**
 * Replaces Heddle's addresses where no list of nodes shows which they are. They are those of the genesis block or the new ones, if the
 * channel has all of these.
 *
 * @param hadNoList whether Heddle has written addresses without a list. Failing the above, these are the first, because tools append theirs.
 */
function replaceOwn<T extends string | Address>(
  current: readonly T[],
  founded: readonly T[] | undefined,
  next: readonly T[],
  hadNoList: boolean,
): T[] {
  const isPresent = (all: readonly T[] = []): boolean =>
    all.length > 0 && all.every((address) => current.some((each) => isDeepStrictEqual(each, address)))
  return mergeAddresses(current, [founded, next].find(isPresent) ?? current.slice(0, hadNoList ? next.length : 0), next)
}
