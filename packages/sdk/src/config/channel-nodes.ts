import type { NetworkConfig } from '@heddle/core/internal/config/definition'

/** Returns a configuration without the peers and orderers that `channels.NAME.peers` and `channels.NAME.orderers` leave out. */
export function nodesOnChannel<C extends Pick<NetworkConfig, 'organizations' | 'orderers' | 'channels'>>(
  config: C,
  channel: string,
): C {
  const { peers, orderers } = config.channels.find(({ name }) => name === channel) ?? {}
  const chosen = (selection: readonly string[] | undefined, organization: string, nodes: readonly string[]) =>
    selection === undefined || selection.includes(organization) ? nodes : nodes.filter((node) => selection.includes(node))
  return {
    ...config,
    organizations: config.organizations.map((each) => ({ ...each, peers: chosen(peers, each.name, each.peers) })),
    orderers: config.orderers
      .map((each) => ({ ...each, nodes: chosen(orderers, each.name, each.nodes) }))
      .filter(({ nodes }) => orderers === undefined || nodes.length > 0),
  }
}
