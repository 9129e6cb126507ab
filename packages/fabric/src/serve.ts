import type { Logger } from '@heddle/api/utilities'
import { plainTextProblem } from '@heddle/api/utilities'
import type { Network, Orderer, Peer } from '@heddle/sdk'
import { formatAddress, hostOf, isLoopbackAddress, isWildcardAddress, type PublicEndpoint } from '@heddle/sdk/host'
import type { Address } from '@heddle/sdk/types'
import { BridgeSlot } from './bridge/bridge-slot.ts'
import { type DiscoveryOptions, discoveryService, type ServedOrderers } from './discovery/discovery.ts'
import { ServiceError } from './errors.ts'
import type { ServerLimits } from './grpc/limits.ts'
import type { Methods } from './grpc/method.ts'
import { GrpcServer } from './grpc/server.ts'
import type { AdminServer } from './participation/admin-server.ts'
import { broadcastService } from './services/broadcast.ts'
import { type DeliverOptions, ordererDeliverService, peerDeliverService } from './services/deliver.ts'
import { endorserService } from './services/endorser.ts'
import { gatewayService } from './services/gateway.ts'
import { snapshotService } from './services/snapshot.ts'
import type { ServerTls } from './tls/listener-tls.ts'

/** The endpoint at which a node serves Fabric clients. */
export interface Endpoint {
  /** The address to listen on. Default: 127.0.0.1. */
  readonly host?: string
  /** Default: any free port. */
  readonly port?: number
  /** The address that discovery and error details give to clients. Port 0 stands for the port in use. Default: `host` and `port`. */
  readonly advertised?: Address
  /** Default: plain text on loopback. On any other address, plain text needs `false`. */
  readonly tls?: ServerTls | false
  /**
   * An orderer's address for the channel participation API, as used by `osnadmin`. Default: `services.NODE.admin` in
   * the network config. If `tls` is set, it also applies here, and administrators must present a certificate issued by
   * `tls.authority`.
   */
  readonly admin?: { readonly host: string; readonly port: number }
}

/** The options of `serveFabric`. */
export interface ServeOptions {
  /** Returns a node's endpoint, or undefined not to serve it. Default: every node of this process, on a free loopback port. */
  readonly endpoint?: (node: string, role: 'peer' | 'orderer') => Endpoint | undefined
  readonly limits?: Partial<ServerLimits>
  /** The wall clock of the nodes, in milliseconds since the epoch. Default: the system clock. */
  readonly now?: () => number
  /** Default: the network's logger. */
  readonly logger?: Logger
}

/** The running Fabric services of a network's nodes. */
export class FabricServices {
  private readonly servers: ReadonlyMap<string, { readonly host: string; readonly server: GrpcServer }>
  private readonly admins: ReadonlyMap<string, { readonly host: string; readonly server: AdminServer }>

  /** @internal */
  constructor(
    servers: FabricServices['servers'],
    admins: FabricServices['admins'],
    private readonly bridges: ReadonlyMap<string, BridgeSlot>,
  ) {
    this.servers = servers
    this.admins = admins
  }

  /** Returns the `host:port` of an orderer's admin listener, or undefined if it has none. */
  adminAddress(node: string): string | undefined {
    const found = this.admins.get(node)
    return found === undefined ? undefined : formatAddress({ host: found.host, port: found.server.port })
  }

  /** Returns the `host:port` on which a node listens, or undefined if it is not served. */
  address(node: string): string | undefined {
    const found = this.servers.get(node)
    return found === undefined ? undefined : formatAddress({ host: found.host, port: found.server.port })
  }

  /**
   * Uses this certificate for new connections to a node.
   *
   * @throws ServiceError SERVICE_BAD_CERTIFICATE
   */
  rotate(node: string, tls: ServerTls): void {
    this.servers.get(node)?.server.rotate(tls)
    this.bridges.get(node)?.rotate(tls)
    this.admins.get(node)?.server.rotate(administratorsOnly(tls))
  }

  /** Closes the listeners of the named nodes, or by default all. */
  async stop(nodes?: readonly string[]): Promise<void> {
    for (const [node, bridge] of this.bridges) if (nodes?.includes(node) ?? true) await bridge.stop()
    const listeners = [...this.servers, ...this.admins].filter(([node]) => nodes?.includes(node) ?? true)
    await Promise.all(listeners.map(([, { server }]) => server.stop()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

/**
 * Serves gateway.Gateway, protos.Endorser, protos.Deliver, protos.Snapshot and discovery.Discovery for each peer. Serves
 * orderer.AtomicBroadcast for each orderer, and channel participation if the orderer has an admin address. A node with TLS also
 * works with Fabric's nodes on the channels that it shares with them.
 *
 * @throws ServiceError if any node cannot listen, in which case all listeners are closed
 */
export async function serveFabric(network: Network, options: ServeOptions = {}): Promise<FabricServices> {
  const { endpoint = defaultEndpoint, now = Date.now, logger = hostOf(network).logger, limits = {} } = options
  const servers = new Map<string, { host: string; server: GrpcServer }>()
  const admins = new Map<string, { host: string; server: AdminServer }>()
  const bridges = new Map<string, BridgeSlot>()
  const services = new FabricServices(servers, admins, bridges)
  const served: ServedEndpoint[] = []
  const advertised = new Map<string, string>()
  const listen = async (
    { name: node, mspId }: Peer | Orderer,
    role: 'peer' | 'orderer',
    methodsOf: (bindTls: boolean) => Methods,
  ): Promise<PublicEndpoint | undefined> => {
    const found = endpoint(node, role)
    if (found === undefined) return undefined
    const { host = '127.0.0.1', port = 0, advertised: given = { host, port } } = found
    const tls = found.tls || undefined
    if (network.config.seed !== undefined && !isLoopbackAddress(host)) {
      const message = `${node} would listen on ${host}, but 'seed' produces keys that anyone can compute; use a loopback address`
      throw new ServiceError('SERVICE_OPEN_TO_ALL', message, { address: formatAddress({ host, port }) })
    }
    const problem = plainTextProblem(host, found.tls, 'set the tls of its endpoint')
    if (problem !== undefined)
      throw new ServiceError('SERVICE_OPEN_TO_ALL', `${node}: ${problem}`, { address: formatAddress({ host, port }) })
    const transport = hostOf(network).bridgeHost(node)
    const bridge = transport && tls && new BridgeSlot(transport, tls)
    const methods = { ...methodsOf(tls?.clientAuthorities !== undefined), ...bridge?.methods() }
    const server = await GrpcServer.listen({
      host,
      port,
      methods,
      limits,
      logger,
      transport,
      requestsCertificate: bridge !== undefined && role === 'peer',
      metrics: hostOf(network).metricsOf(node),
      ...(tls === undefined ? {} : { tls }),
    })
    servers.set(node, { host, server })
    const address = advertisedAddress(node, { host: given.host, port: given.port || server.port })
    advertised.set(node, address)
    if (bridge !== undefined) bridges.set(node, bridge)
    await bridge?.start(address)
    const open = { address, ...(tls?.authority === undefined ? {} : { tlsAuthority: tls.authority }) }
    if (role === 'orderer') served.push({ node, mspId, ...open })
    return open
  }
  const { concurrentDeliverStreams: concurrency } = network.config.limits
  const addressOf = (node: string): string => advertised.get(node) ?? remoteAddress(network, node)
  const orderers = () => ordererEndpoints(network, served)
  try {
    for (const peer of network.peers) {
      const methodsOf = (bindTls: boolean) => peerMethods(peer, network, { now, bindTls, concurrency, orderers }, addressOf)
      const open = await listen(peer, 'peer', methodsOf)
      if (open !== undefined) peer.api.announce(open)
    }
    for (const orderer of network.orderers) {
      const open = await listen(orderer, 'orderer', (bindTls) => ordererMethods(orderer, { now, bindTls, concurrency }))
      if (open === undefined) continue
      const configured = network.config.services.find(({ name }) => name === orderer.name)?.admin
      const { tls, admin = configured?.listen } = endpoint(orderer.name, 'orderer') ?? {}
      if (admin === undefined) continue
      // Imported lazily, because node:http also loads Node's whole HTTP client, which slows startup.
      const { AdminServer } = await import('./participation/admin-server.ts')
      const security = tls ? { tls: administratorsOnly(tls) } : {}
      const hasClients = network.config.organizations.some(({ mspId }) => mspId === orderer.mspId)
      admins.set(orderer.name, {
        host: admin.host,
        server: await AdminServer.listen({
          orderer,
          ...admin,
          ...security,
          names: configured === undefined ? [] : [configured.address.host],
          isCaShared: hasClients,
          logger,
        }),
      })
    }
  } catch (error) {
    await services.stop()
    throw error
  }
  return services
}

/** Trusts only the CA that issued the server's own certificate. The client CAs would give admin access to ordinary clients. */
function administratorsOnly({ key, certificate, authority }: ServerTls): ServerTls {
  return { key, certificate, ...(authority === undefined ? {} : { clientAuthorities: [authority] }) }
}

interface ServedEndpoint extends PublicEndpoint {
  readonly node: string
  readonly mspId: string
}

/**
 * Returns the client endpoints of each organization's orderers: those served here, and those that have an address in
 * the config.
 */
function ordererEndpoints({ config }: Network, here: readonly ServedEndpoint[]): ReadonlyMap<string, ServedOrderers> {
  const found = new Map<string, { addresses: string[]; tlsAuthorities: string[] }>()
  for (const { mspId, nodes } of config.orderers) {
    const own = here.filter((each) => nodes.includes(each.node))
    const elsewhere = config.services
      .filter(({ name }) => nodes.includes(name) && !own.some(({ node }) => node === name))
      .map(({ name, address }) => advertisedAddress(name, address))
    const addresses = [...own.map(({ address }) => address), ...elsewhere]
    const tlsAuthorities = own.flatMap(({ tlsAuthority }) => tlsAuthority ?? [])
    if (addresses.length > 0) found.set(mspId, { addresses, tlsAuthorities })
  }
  return found
}

/** Returns the `host:port` of a node that is not served here. A node that listens nowhere has only its name. */
function remoteAddress(network: Network, node: string): string {
  const address = hostOf(network).nodeAddress(node)
  return address === undefined ? node : advertisedAddress(node, address)
}

/** A node that listens on a wildcard address is advertised under its name. */
function advertisedAddress(node: string, { host, port }: Address): string {
  return formatAddress({ host: isWildcardAddress(host) ? node : host, port })
}

function defaultEndpoint(): Endpoint {
  return {}
}

function peerMethods(
  { api }: Peer,
  { config: { limits } }: Network,
  options: DeliverOptions & DiscoveryOptions,
  addressOf: (node: string) => string,
): Methods {
  return {
    ...gatewayService(api, addressOf, limits.concurrentGatewayCalls),
    ...endorserService(api, limits.concurrentEndorsements),
    ...peerDeliverService(api, options),
    ...discoveryService(api, options),
    ...snapshotService(api, options.now),
  }
}

function ordererMethods({ api }: Orderer, deliver: DeliverOptions): Methods {
  return { ...broadcastService(api), ...ordererDeliverService(api, deliver) }
}
