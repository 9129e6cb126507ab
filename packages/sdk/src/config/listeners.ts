// The advertised and listen addresses of a network's listeners.

import type { Problem } from '@heddle/api/internal/config/check-shape'
import { formatAddress, isLoopbackAddress, isWildcardAddress, parseAddress } from '@heddle/api/internal/model/address'
import { DEFAULTS } from '@heddle/core/internal/config/defaults'
import type {
  Listener,
  ListenerDefinition,
  NetworkConfig,
  NetworkDefinition,
  NodeAddressConfig,
  NodeDefinition,
  ServiceConfig,
} from '@heddle/core/internal/config/definition'

/** @param host advertised if the definition has only a wildcard address */
export function resolveListener(given: ListenerDefinition, host: string): Listener {
  const { address: text, listen } = typeof given === 'string' ? { address: given, listen: undefined } : given
  const address = parseAddress(text)
  if (listen !== undefined) return { address, listen: parseAddress(listen) }
  return { address: isWildcardAddress(address.host) ? { host, port: address.port } : address, listen: address }
}

/** Resolves the operations endpoint of a process that runs all nodes. */
export function resolveOperations(given: NetworkDefinition['operations']): Listener | undefined {
  if (given === undefined) return undefined
  if (typeof given === 'string') return resolveListener(given, 'localhost')
  const { host = DEFAULTS['operations.host'].value, port, address } = given
  const listen = formatAddress({ host, port })
  return resolveListener(address === undefined ? listen : { address, listen }, 'localhost')
}

/** @param shared the network's operations endpoint, whose host applies if the node gives only a port */
export function resolveNode(name: string, given: NodeDefinition, shared: Listener | undefined): NodeAddressConfig {
  const definition: Exclude<NodeDefinition, string> = typeof given === 'string' ? { address: given } : given
  const { listen = definition.address, operations } = definition
  const address = parseAddress(definition.address)
  const host = shared?.listen.host ?? DEFAULTS['operations.host'].value
  const endpoint = typeof operations === 'number' ? formatAddress({ host, port: operations }) : operations
  return {
    name,
    address,
    listen: parseAddress(listen),
    operations:
      endpoint === undefined ? undefined : resolveListener(endpoint, isWildcardAddress(address.host) ? name : address.host),
  }
}

/** Returns the names in the TLS certificate with which a node serves clients and administrators. */
export function serviceHosts(service: ServiceConfig): string[] {
  return [...new Set([service.name, 'localhost', '127.0.0.1', ...advertisedHosts(service)])]
}

/** Returns the names that a node's TLS certificate must have in order to be kept. One from an operator may lack the local names. */
export function advertisedHosts({ address, admin, aliases = [] }: ServiceConfig): string[] {
  return [address.host, (admin?.address ?? address).host, ...aliases]
}

/** Returns the problems that any listener can have. */
export function listenerProblems({ services, nodes, authorities, operations, chaincodes, seed }: NetworkConfig): Problem[] {
  const problems: Problem[] = []
  const checkSeed = (path: Problem['path'], host: string): void => {
    if (seed === undefined || isLoopbackAddress(host)) return
    problems.push({
      path,
      message: `listens on ${host}, but 'seed' produces keys that anyone can compute; use a loopback address`,
    })
  }
  const check = (path: Problem['path'], listener: Listener | undefined, mayBeWildcard = false): void => {
    if (listener === undefined) return
    const { address, listen } = listener
    for (const port of new Set([address.port, listen.port]))
      if (port > 65_535) problems.push({ path, message: `has the invalid port ${port}` })
    if (isWildcardAddress(address.host) && !mayBeWildcard)
      problems.push({ path, message: `advertises ${address.host}, to which no client can connect; set 'address' to a host name` })
    if (listen.port === 0 && address.port !== 0)
      problems.push({ path, message: `advertises port ${address.port} but listens on any free port` })
    checkSeed(path, listen.host)
  }
  for (const service of services) {
    check(['services', service.name], service)
    check(['services', service.name, 'admin'], service.admin)
  }
  for (const node of [...nodes, ...authorities]) {
    const path = nodes.includes(node) ? ['nodes', node.name] : [node.name]
    // Nodes on one machine do reach each other at a wildcard address.
    check(path, node, true)
    check([...path, 'operations'], node.operations)
  }
  check(['operations'], operations)
  for (const { name, server } of chaincodes)
    for (const [peer, listen] of Object.entries(server?.listen ?? {}))
      checkSeed(['chaincodes', name, 'server', 'listen', peer], parseAddress(listen).host)
  return problems
}

/** Returns whether a node has one address under both `nodes` and `services`. Its service then passes the connections of nodes on. */
export function sharesPort({ nodes, services }: Pick<NetworkConfig, 'nodes' | 'services'>, node: string): boolean {
  const [own, service] = [nodes, services].map((all) => all.find(({ name }) => name === node)?.address)
  return own !== undefined && service !== undefined && own.port > 0 && formatAddress(own) === formatAddress(service)
}
