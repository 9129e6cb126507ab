// The addresses of the containers. Each listener binds all interfaces of its container, at the port on which the source file listens.
// If that port is published, it is bound to the host address that the source file names.

import { isIP } from 'node:net'
import type { NetworkConfig } from '@heddle/sdk'
import { formatAddress, isLoopbackAddress, isWildcardAddress, parseAddress } from '@heddle/sdk/host'
import { type Listener } from '@heddle/sdk/types'
import { CommandError } from '../errors.ts'
import { isPlugin, type Project } from './project.ts'

/** Where the search for a port starts if the source file names none. */
const FIRST_PORTS = { service: 7050, node: 8050, gossip: 7060, operations: 9443 } as const
const ANY = '0.0.0.0'

export interface Port extends Listener {
  readonly service: string
  /** Whether other machines connect to it (`public`), clients may (`client`), or only other containers (`internal`). */
  readonly reach: 'public' | 'client' | 'internal'
}

const isLocal = (host: string): boolean => isLoopbackAddress(host) || isWildcardAddress(host)

/** Returns whether containers can reach the nodes at the addresses in the file, which the genesis blocks record. */
export function hasRoutableNodes({ nodes }: NetworkConfig): boolean {
  return nodes.length > 0 && nodes.every(({ address }) => !isLocal(address.host))
}

/**
 * Sets the addresses in the containers' network file, and the ports, names and health checks of their services.
 *
 * @throws CommandError COMMAND_PORT_TAKEN
 */
export function assignAddresses(project: Project): void {
  const { source, definition, services } = project
  const keepsNames = hasRoutableNodes(source)
  const ports: Port[] = []
  const configured = [...source.nodes, ...source.authorities, ...source.services]
  const taken = new Set(
    configured.flatMap((each) => [each.listen.port, ('admin' in each ? each.admin : each.operations)?.listen.port]),
  )
  const freePort = (first: number): number => {
    let port = first
    while (taken.has(port)) port++
    return port
  }
  const add = (service: string, given: Listener | undefined, reach: Port['reach'], first: number, rename = !keepsNames) => {
    const port = given?.listen.port || freePort(first)
    // A port that is not published belongs to its container alone.
    if (reach !== 'internal') taken.add(port)
    const isRenamed = given === undefined || (rename && isLocal(given.address.host))
    const address = isRenamed ? { host: service, port } : { host: given.address.host, port: given.address.port || port }
    ports.push({ service, address, listen: { host: given?.listen.host ?? '127.0.0.1', port }, reach })
    return { address: formatAddress(address), listen: formatAddress({ host: ANY, port }) }
  }
  const operationsOf = (service: string, given: Listener | undefined) => {
    const operations = add(service, given, given === undefined ? 'internal' : 'client', FIRST_PORTS.operations)
    // A peer that has halted one channel still serves its others.
    const path = project.peers.includes(service) ? '/readyz?partial' : '/readyz'
    const url = `http://127.0.0.1:${parseAddress(operations.listen).port}${path}`
    const probe = `fetch('${url}').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))`
    services[service]!.healthcheck = { test: ['CMD', 'node', '-e', probe], interval: '10s', timeout: '5s', start_period: '60s' }
    return operations
  }

  const names = [...project.orderers, ...project.peers]
  const listed = source.services.length === 0 && !keepsNames ? names : source.services.map(({ name }) => name)
  // The containers that deploy chaincode are clients of the peers. A member of a consortium deploys from its own machine.
  const called = source.consortium ? [] : project.peers
  const served = [...new Set([...listed, ...called])]
  definition.services = Object.fromEntries(
    served.map((name) => {
      const given = source.services.find((each) => each.name === name)
      const written = definition.services?.[name]
      const listener = add(
        name,
        given,
        listed.includes(name) ? 'client' : 'internal',
        FIRST_PORTS.service,
        !keepsNames || called.includes(name),
      )
      const admin = given?.admin && { admin: add(name, given.admin, 'client', FIRST_PORTS.service) }
      return [name, { ...(typeof written === 'object' ? written : {}), ...listener, ...admin }]
    }),
  )
  for (const authority of source.authorities) {
    const { name, organization } = authority
    // No ledger records this address, and the nodes need it to renew their certificates.
    const ca = { ...add(name, authority, 'client', 0, true), operations: operationsOf(name, authority.operations) }
    setAuthority(project, organization, ca)
  }
  definition.nodes = Object.fromEntries(
    names.map((name) => {
      const given = source.nodes.find((each) => each.name === name)
      const listener = add(name, given, source.consortium ? 'public' : 'internal', FIRST_PORTS.node)
      return [name, { ...listener, operations: operationsOf(name, given?.operations) }]
    }),
  )
  delete definition.operations
  ports.push(...gossipPorts(project, freePort(FIRST_PORTS.gossip)), ...httpPorts(project))
  publish(project, ports, resolveNames(project, ports))
}

/** Replaces the listeners of an organization's CA service. */
export function setAuthority({ definition }: Project, organization: string, ca: object): void {
  for (const each of [...definition.organizations, definition.orderers].flat())
    if (typeof each === 'object' && each.ca !== undefined && nameOf(each) === organization) Object.assign(each, { ca })
}

function nameOf(organization: object): string {
  const { name, organization: ordering = 'Orderer' } = organization as { name?: string; organization?: string }
  return name ?? ordering
}

/**
 * Makes the advertised host names resolve inside the project, so that traffic between containers needs neither DNS nor a router that sends
 * connections back. Returns the ports that other containers still reach through the host.
 */
function resolveNames({ services }: Project, ports: readonly Port[]): ReadonlySet<Port> {
  const viaHost = new Set<Port>()
  for (const [host, all] of Map.groupBy(ports, ({ address }) => address.host)) {
    if (isLocal(host) || Object.hasOwn(services, host)) continue
    const isDirect = isIP(host) === 0 && all.every(({ address, listen }) => address.port === listen.port)
    if (isDirect && all.every(({ service }) => service === all[0]!.service)) {
      services[all[0]!.service]!.networks.default!.aliases.push(host)
      continue
    }
    for (const port of all) viaHost.add(port)
    if (isDirect && all.every(({ listen, reach }) => hostAddress(listen.host) === '' || reach === 'client'))
      for (const service of Object.values(services)) service.extra_hosts.push(`${host}:host-gateway`)
  }
  return viaHost
}

/** Returns the prefix that binds a published port to one address of the host. Compose accepts no names there. */
function hostAddress(host: string): string {
  if (host === 'localhost') return '127.0.0.1:'
  return isIP(host) === 0 || isWildcardAddress(host) ? '' : isIP(host) === 6 ? `[${host}]:` : `${host}:`
}

function publish({ services, notes }: Project, ports: readonly Port[], viaHost: ReadonlySet<Port>): void {
  const published: Port[] = []
  const isNeeded = (port: Port): boolean => port.reach === 'public' || (port.reach === 'internal' && viaHost.has(port))
  for (const port of [...ports.filter(isNeeded), ...ports.filter(({ reach }) => reach === 'client')]) {
    const { service, listen } = port
    const at = hostAddress(listen.host)
    const other = published.find(
      (each) => each.listen.port === listen.port && (at === '' || ['', at].includes(hostAddress(each.listen.host))),
    )
    if (other === undefined) {
      published.push(port)
      services[service]!.ports.push(`${at}${listen.port}:${listen.port}`)
      continue
    }
    const conflict = `${other.service} and ${service} both listen on port ${listen.port}`
    if (isNeeded(port))
      throw new CommandError('COMMAND_PORT_TAKEN', `${conflict}, which one host cannot publish twice; change 'listen' of one`, {
        service,
      })
    notes.add(`${conflict}, so it is published only for ${other.service}`)
  }
}

/** Gossip listens on loopback by default, where no other container reaches it. */
export function gossipPorts({ source, definition, peers }: Project, port: number, hostOf?: (peer: string) => string): Port[] {
  const { use, options } = source.dissemination
  if (!isPlugin(source.dissemination, 'gossip')) return []
  type Addresses = { readonly listen?: readonly string[]; readonly announce?: readonly string[] }
  const given = options as Addresses & { readonly nodes?: Readonly<Record<string, Addresses>> }
  const ports: Port[] = []
  const nodes = peers.map((peer) => {
    const { listen = [], announce = [] } = { ...given, ...given.nodes?.[peer] }
    const [, host = ANY, own = '0'] = /^\/\w+\/([^/]+)\/tcp\/(\d+)/.exec(listen[0] ?? '') ?? []
    const at = Number(own) || port
    const isAnnounced = announce.length > 0
    if (isAnnounced || hostOf !== undefined)
      ports.push({ service: peer, address: { host: peer, port: at }, listen: { host, port: at }, reach: 'client' })
    return [
      peer,
      { listen: [`/ip4/${ANY}/tcp/${at}`], announce: isAnnounced ? announce : [`/dns4/${hostOf?.(peer) ?? peer}/tcp/${at}`] },
    ]
  })
  definition.dissemination = { use, options: { ...options, nodes: Object.fromEntries(nodes) } }
  return ports
}

/** The REST gateway and the explorer leave loopback only with tokens and TLS, so their addresses are not widened. */
export function httpPorts({ source, definition, peers: all, notes }: Project): Port[] {
  return source.peerServices.flatMap((each) => {
    if (!isPlugin(each, 'rest') && !isPlugin(each, 'explorer')) return []
    const { name, use, options, peers = all } = each
    const { host = '127.0.0.1', port: text, proxy } = options as { host?: string; port?: unknown; proxy?: unknown }
    const port = Number(text)
    if ((isLoopbackAddress(host) && proxy !== true) || !(port > 0)) {
      notes.add(`${name} is reachable only inside its container; to publish it, set its host, port, tokens and tls`)
      return []
    }
    const hosts = [...((options.hosts ?? []) as string[]), ...(isIP(host) === 0 ? [host] : [])]
    definition.peerServices = { ...definition.peerServices, [name]: { use, options: { ...options, host: ANY, hosts }, peers } }
    return peers.map((service): Port => ({ service, address: { host: service, port }, listen: { host, port }, reach: 'client' }))
  })
}
