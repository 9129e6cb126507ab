import { serveConfigured } from '@heddle/fabric'
import { type CodeOptions, type Network, type NetworkConfig, startNetwork } from '@heddle/sdk'
import { freePorts } from '@heddle/testkit'

/** Returns free addresses for the `nodes` of a configuration, and for the `services` of its peers. */
export async function freeAddresses(names: readonly string[]): Promise<Record<'nodes' | 'services', Record<string, string>>> {
  const ports = await freePorts(2 * names.length)
  const section = (nodes: readonly string[]) => Object.fromEntries(nodes.map((name) => [name, `127.0.0.1:${ports.pop()}`]))
  return { nodes: section(names), services: section(names.filter((name) => name.startsWith('peer'))) }
}

/** Starts nodes with their listeners for clients, as `heddle node start` does. */
export async function startServing(config: NetworkConfig, options: CodeOptions = {}): Promise<Network> {
  const network = await startNetwork(config, options)
  await serveConfigured(network, { limits: { grace: 50 }, ...(options.clock && { now: () => options.clock!.now() }) })
  return network
}
