// Each pod has a network of its own, so all listen on the same ports. Their Services have the advertised ones.

import { formatAddress, isLoopbackAddress, isWildcardAddress } from '@heddle/sdk/host'
import type { Address } from '@heddle/sdk/types'
import { gossipPorts, httpPorts, setAuthority } from '../compose/addresses.ts'
import type { Project } from '../compose/project.ts'
import { CommandError } from '../errors.ts'

/** An element of `nodes.NODE.listeners` in the chart's values. */
export interface PodListener extends Address {
  readonly name: string
  readonly targetPort: number
  /** The name of its Service. Several nodes may share one. */
  readonly service: string
}

const PORTS = { nodes: 7050, grpc: 7051, admin: 7053, ca: 7054, gossip: 7060, operations: 9443 } as const
const listen = (name: keyof typeof PORTS): string => `0.0.0.0:${PORTS[name]}`

/** Returns the name of a node's resources. */
export const resourceName = (node: string): string => node.toLowerCase().replace(/[^a-z0-9]+/g, '-')

/** Returns the Service and the namespace that a host names, if it is one in the cluster. */
export function inCluster(host: string): { readonly service?: string; readonly namespace?: string } {
  return /^(?<service>[a-z0-9-]+)\.(?<namespace>[a-z0-9-]+)\.svc(\.|$)/.exec(host)?.groups ?? {}
}

/**
 * Sets the listen addresses of nodes in the pods' network file, and returns their listeners.
 *
 * @throws CommandError COMMAND_BAD_ARGUMENT
 */
export function assignListeners(project: Project, nodes: readonly string[]): Map<string, PodListener[]> {
  const { source, definition } = project
  const all = new Map(nodes.map((node) => [node, [] as PodListener[]]))
  const owners = new Map<string, string>()
  const add = (node: string, name: string, { host, port }: Address, targetPort: number): void => {
    if (isLoopbackAddress(host) || isWildcardAddress(host))
      throw new CommandError(
        'COMMAND_BAD_ARGUMENT',
        `other pods cannot reach ${node} at ${host}; give it a host such as ${resourceName(node)}.NAMESPACE.svc, or use \`heddle org init --host '*.DOMAIN'\``,
        { node },
      )
    const own = all.get(node)!
    const isShared = name === 'gateway'
    const fallback = isShared
      ? resourceName(host)
      : (own.find((each) => each.host === host)?.service ?? resourceName(own.length === 0 ? node : `${node}.${name}`))
    const { service = fallback } = inCluster(host)
    const [owner, other] = [isShared ? `the alias ${host}` : node, owners.get(service)]
    if (other !== undefined && other !== owner)
      throw new CommandError(
        'COMMAND_BAD_ARGUMENT',
        `${other} and ${owner} would share the Service ${service}; give each its own host`,
        { node },
      )
    owners.set(service, owner)
    own.push({ name, host, port, targetPort, service })
  }
  const bind = (node: string, name: keyof typeof PORTS, address: Address) => {
    add(node, name, address, PORTS[name])
    return { address: formatAddress(address), listen: listen(name) }
  }
  const operations = listen('operations')
  for (const { name, address } of source.nodes.filter((each) => all.has(each.name))) {
    const service = source.services.find((each) => each.name === name)
    const isShared = service !== undefined && formatAddress(service.address) === formatAddress(address)
    definition.nodes = {
      ...definition.nodes,
      [name]: { ...(isShared ? { address: formatAddress(address) } : bind(name, 'nodes', address)), operations },
    }
    if (service === undefined && project.peers.includes(name))
      project.notes.add(
        `${name} serves no clients, and cannot approve chaincode; add \`${name}: ${formatAddress(address)}\` under 'services'`,
      )
    if (service === undefined) continue
    const written = definition.services![name]
    const listeners = {
      ...bind(name, 'grpc', service.address),
      ...(service.admin &&
        !isLoopbackAddress(service.admin.address.host) && { admin: bind(name, 'admin', service.admin.address) }),
    }
    definition.services = { ...definition.services, [name]: { ...(typeof written === 'object' && written), ...listeners } }
    for (const host of service.aliases ?? []) add(name, 'gateway', { ...service.address, host }, PORTS.grpc)
  }
  for (const { name, organization, address } of source.authorities.filter((each) => all.has(each.name)))
    setAuthority(project, organization, { ...bind(name, 'ca', address), operations })
  delete definition.operations
  const hostOf = (peer: string): string => source.nodes.find(({ name }) => name === peer)!.address.host
  for (const {
    service: peer,
    listen: { port },
  } of [...gossipPorts(project, PORTS.gossip, hostOf), ...httpPorts(project)])
    if (all.has(peer)) add(peer, `tcp-${port}`, { host: hostOf(peer), port }, port)
  return all
}
