import { ConnectError } from '@heddle/client/internal/gateway/errors'
import type { NetworkConfig, OrganizationConfig } from '@heddle/core/internal/config/definition'

/**
 * Returns the peers of an organization that have a listener for clients.
 *
 * @throws ConnectError CONNECT_NO_SERVICE if there are none
 */
export function servingPeers(
  { services }: Pick<NetworkConfig, 'services'>,
  { name, peers }: Pick<OrganizationConfig, 'name' | 'peers'>,
): string[] {
  const serving = peers.filter((peer) => services.some((service) => service.name === peer))
  if (serving.length > 0) return serving
  const remedy =
    peers[0] === undefined
      ? "it has none in this configuration; name another organization's peer in the option `peer` of `connect`"
      : listenerAdvice(peers[0])
  throw new ConnectError('CONNECT_NO_SERVICE', `no peer of ${name} serves clients: ${remedy}`, { organization: name })
}

/** Tells an operator how to give a peer a listener for clients. */
export function listenerAdvice(peer: string): string {
  return `add \`${peer}: HOST:PORT\` under 'services' in the network's configuration, and restart that peer; if it has a process of its own, first run \`heddle node prepare\` and give it the new files`
}
