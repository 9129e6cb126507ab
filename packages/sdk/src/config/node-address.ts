import type { Address, NetworkConfig } from '@heddle/core/internal/config/definition'

/** Fabric's default. */
const PEER_PORT = 7051

/** Returns where other nodes and clients reach a peer. A peer without an address gets a placeholder for channel configs. */
export function peerAddress(config: NetworkConfig, node: string): Address {
  return addressOf(config, node) ?? { host: node, port: PEER_PORT }
}

/** Returns the configured address of a node, if it has one. */
export function addressOf({ nodes }: NetworkConfig, node: string): Address | undefined {
  return nodes.find(({ name }) => name === node)?.address
}
