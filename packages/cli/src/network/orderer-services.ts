// Where the orderers of a channel serve clients.

import type { ChannelConfig, NetworkConfig } from '@heddle/sdk'
import { mspOf, parseAddress, reachableAddress, type UserTls } from '@heddle/sdk/host'
import { CommandError } from '../errors.ts'
import type { OrdererService } from './broadcast-call.ts'
import { tlsRootOf } from './client.ts'

/** An orderer that serves clients. */
export interface ServedOrderer {
  readonly node: string
  readonly mspId: string
  service(user: UserTls): Promise<OrdererService>
}

/**
 * Returns the service of an orderer in network.yaml.
 *
 * @throws CommandError COMMAND_NO_SERVICE
 */
export async function localOrderer(
  network: NetworkConfig,
  organization: string,
  node: string,
  user: UserTls,
): Promise<OrdererService> {
  const service = network.services.find(({ name }) => name === node)
  if (service === undefined || network.folder === undefined)
    throw new CommandError('COMMAND_NO_SERVICE', `${node} serves no clients: give it an address under 'services'`, { node })
  const authority = await tlsRootOf(network.folder, 'orderer', organization, node)
  const address = await reachableAddress(node, service, { ...user, ca: authority })
  return { node, address, advertisedHost: service.address.host, authority, user }
}

/** Returns the orderers of the channel's organizations: first those in network.yaml, then those that only the channel config names. */
export function servedOrderers(network: NetworkConfig, channel: ChannelConfig): readonly ServedOrderer[] {
  const local: ServedOrderer[] = []
  const others: ServedOrderer[] = []
  for (const { name: group, mspId, nodes, endpoints } of channel.organizations.orderer) {
    const own = network.orderers.find((each) => each.mspId === mspId)
    for (const node of own?.nodes ?? []) {
      if (!network.services.some(({ name }) => name === node)) continue
      local.push({ node, mspId, service: (user) => localOrderer(network, own!.name, node, user) })
    }
    if (own !== undefined) continue
    const { tlsRootCerts, tlsIntermediateCerts } = mspOf(channel, { section: 'orderer', name: group })
    const authority = Buffer.from([...tlsRootCerts, ...tlsIntermediateCerts].map((pem) => Buffer.from(pem).toString()).join('\n'))
    // An organization that runs Fabric lists only its endpoints.
    const listed = nodes.length > 0 ? nodes : endpoints.map(parseAddress).map((service) => ({ name: service.host, service }))
    for (const { name: node, service: address } of listed)
      if (address !== undefined) others.push({ node, mspId, service: async (user) => ({ node, address, authority, user }) })
  }
  return [...local, ...others]
}
