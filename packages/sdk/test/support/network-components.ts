import type { NetworkComponents } from '../../src/network/components.ts'
import type { Network } from '../../src/network/network.ts'

/** Returns the private components of a network, for tests of states that the public API cannot produce or observe. */
export function componentsOf(network: Network): NetworkComponents {
  return (network as unknown as { components: NetworkComponents }).components
}
