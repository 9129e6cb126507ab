import { existsSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { fileURLToPath } from 'node:url'
import type { IdentityProvider } from '@heddle/api'
import { serverNameOf } from '@heddle/api/utilities'
import {
  type ClientIdentity,
  connect as connectOver,
  type Gateway,
  type GatewayOptions,
  loadConfigFile,
  type Network,
  type NetworkConfig,
  type NetworkNames,
} from '@heddle/sdk'
import {
  checkNames,
  DEFAULT_TIMEOUTS,
  type IdentitySource,
  type OrganizationConfig,
  openIdentity,
  parseAddress,
  readConfigFile,
} from '@heddle/sdk/host'
import { ConnectError } from '../errors.ts'
import { type ConnectionProfile, readProfile } from './connection-profile.ts'
import { type Credentials, clientIdentity, identityOf, type Pem, readPem } from './credentials.ts'
import { Failover, type GatewayPeer } from './failover.ts'
import { GrpcGateway } from './grpc-gateway.ts'
import type { UserTls } from './listener.ts'
import { findOrganization, hasUser, hasUsers, peerOf, unknownName } from './network-files.ts'
import { proxyFor } from './proxy.ts'

/** The gateway service of a Heddle or Fabric peer. */
export interface PeerEndpoint {
  /** `HOST:PORT` */
  readonly address: string
  /** The roots of the peer's TLS certificate, and the name in it if that is not the host. `false` selects plain text. */
  readonly tls: false | { readonly roots: Pem | readonly Pem[]; readonly serverName?: string | undefined }
}

/**
 * What {@link connect} reaches. A path or file URL names the folder of `heddle dev`, its client.json, a network.yaml or a profile. A list of
 * endpoints gives the peers in the order in which they are tried.
 */
export type ConnectTarget = Network | string | URL | ConnectionProfile | PeerEndpoint | readonly PeerEndpoint[]

/** The options of {@link connect}. */
export interface ConnectOptions extends Omit<GatewayOptions, 'identityProvider'> {
  /** The name or MSP ID of the client's organization. Default: that of `identity`, the profile's client, or the first whose folder has `user`. */
  readonly organization?: string
  /** A user whose key the network or its data folder has. Default: the organization's first client, or else its administrator. */
  readonly user?: string
  /** Replaces `user`. A connection profile and an endpoint require it. */
  readonly identity?: Credentials | ClientIdentity
  /** The identity plugin that signs with the key, as in a network's configuration. Default: that of the network or its file, or else `x509`. */
  readonly identityPlugin?: IdentitySource['identity']
  /**
   * The peer or peers to call, among those in the file or profile, in the order in which they are tried. Default: all peers of the
   * organization. A peer sees transient data and is believed, so name one of another organization only if you trust it.
   */
  readonly peer?: string | readonly string[]
  /** Whether the calls to a Heddle peer share one stream, which saves most of the client's CPU time. Default: true. */
  readonly session?: boolean
  /** The client's certificate for mutual TLS. Default: the user's in the data folder, if there is one. */
  readonly clientTls?: { readonly certificate: Pem; readonly privateKey: Pem }
}

const OPTIONS = [
  'organization',
  'user',
  'identity',
  'identityPlugin',
  'peer',
  'session',
  'clientTls',
  'channel',
  'timeouts',
  'signatureFormat',
  'clock',
  'random',
]

interface Remote {
  /** A peer without an MSP ID belongs to the client's organization. */
  readonly peers: readonly (Omit<GatewayPeer, 'mspId'> & { readonly mspId: string | undefined })[]
  readonly network?: NetworkConfig
  identity(provider: IdentityProvider): Promise<ClientIdentity>
  readonly channels: readonly string[]
  readonly hasUnlistedChannels: boolean
}

/**
 * Returns a gateway to a network in this process, or to Heddle's or Fabric's peers over gRPC. It uses one peer at a time, and moves to the next
 * if that fails. It connects on the first call, so peers that are down fail that call and not this one. Close the gateway to release its connections.
 *
 * @throws ConnectError; ConfigError or CaError for a malformed file or MSP folder; GatewayError GATEWAY_BAD_ARGUMENT for an unknown option
 */
export function connect<N extends NetworkNames = NetworkNames>(
  target: Network<N> | Exclude<ConnectTarget, Network>,
  options?: ConnectOptions,
): Promise<Gateway<N>>
export async function connect(target: ConnectTarget, options: ConnectOptions = {}): Promise<Gateway> {
  checkNames('connect', options, OPTIONS)
  const { organization, user, identity, identityPlugin, peer, session = true, clientTls, ...common } = options
  if (user !== undefined && (typeof user !== 'string' || identity !== undefined))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'user: expected a name, and no option identity beside it')
  if (Array.isArray(peer) && peer.length === 0) throw new ConnectError('CONNECT_BAD_ARGUMENT', 'peer: expected at least one name')
  if (typeof session !== 'boolean') throw new ConnectError('CONNECT_BAD_ARGUMENT', 'session: expected true or false')
  if (typeof target === 'object' && target !== null && 'gateway' in target) {
    if (identityPlugin !== undefined)
      throw new ConnectError('CONNECT_BAD_ARGUMENT', 'identityPlugin: a network in this process signs with its own plugin')
    const { name, mspId } = organizationOf(target.config, options)
    const client = identity === undefined ? name : await identityOf(identity, target.identityProvider, mspId)
    return target.gateway(client, { ...common, ...(user !== undefined && { as: user }) })
  }
  const remote = await remoteOf(target, options)
  const opened = await openIdentity(identityPlugin === undefined ? (remote.network ?? {}) : { identity: identityPlugin })
  const close = () => opened[Symbol.dispose]()
  try {
    const { channels, hasUnlistedChannels } = remote
    const client = await remote.identity(opened.provider)
    const peers = remote.peers.map((each) => ({ ...each, mspId: each.mspId ?? client.mspId }))
    const timeouts = { ...DEFAULT_TIMEOUTS, ...common.timeouts }
    const connection = new GrpcGateway(new Failover(peers, session), channels, hasUnlistedChannels, timeouts, close)
    return connectOver(connection, client, { ...common, identityProvider: opened.provider })
  } catch (error) {
    close()
    throw error
  }
}

function remoteOf(target: Exclude<ConnectTarget, Network>, options: ConnectOptions): Promise<Remote> {
  if (typeof target === 'string' || target instanceof URL)
    return fromPath(target instanceof URL ? fileURLToPath(target) : target, options)
  if (typeof target !== 'object' || target === null || (Array.isArray(target) && target.length === 0))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'target: expected a network, a path, a connection profile or endpoints')
  if ('address' in target || 'length' in target)
    return fromEndpoints({ peers: [target].flat().map((endpoint) => ({ endpoint })) }, options)
  return fromEndpoints(readProfile(target, '.', options), options)
}

async function fromPath(path: string, options: ConnectOptions): Promise<Remote> {
  const candidates = [path, join(path, 'client.json'), join(path, 'network.yaml')]
  const file = candidates.find((each) => existsSync(each) && !statSync(each).isDirectory())
  if (file === undefined) {
    const message = `found no network at ${path}; start \`heddle dev\` and wait until it is ready, or pass a connection profile or a folder with network.yaml`
    throw new ConnectError('CONNECT_NO_SERVICE', message, { path })
  }
  const content: object = (await readConfigFile(file)).definition
  // In network.yaml, peers are listed below their organization.
  if ('peers' in content) return fromEndpoints(readProfile(content as ConnectionProfile, dirname(file), options), options)
  const config = await loadConfigFile(file)
  const organization = organizationOf(config, options)
  const tls = await clientTlsOf(options)
  const serving = organization.peers.filter((name) => config.services.some((service) => service.name === name))
  // Without any, `peerOf` says what is missing.
  const names = new Set([options.peer ?? (serving.length > 0 ? serving : undefined)].flat())
  const found = await Promise.all([...names].map((peer) => peerOf(config, organization, { ...options, peer, tls })))
  const identity: Remote['identity'] = async (provider) =>
    identityOf(options.identity ?? clientIdentity(await found[0]!.readUser(provider)), provider, organization.mspId)
  const peers = found.map(({ endpoint }) => endpoint)
  return { peers, network: config, identity, channels: config.channels.map(({ name }) => name), hasUnlistedChannels: false }
}

interface Endpoints {
  readonly peers: readonly { readonly endpoint: PeerEndpoint; readonly name?: string; readonly mspId?: string | undefined }[]
  /** The client's. */
  readonly mspId?: string
  readonly channels?: readonly string[]
}

async function fromEndpoints({ peers, mspId, channels = [] }: Endpoints, options: ConnectOptions): Promise<Remote> {
  const loaded = await Promise.all(
    peers.map(async ({ endpoint, name, mspId }) => {
      const address = endpoint?.address
      if (typeof address !== 'string' || !/^[^\s/]+:\d{1,5}$/.test(address))
        throw new ConnectError('CONNECT_BAD_ARGUMENT', `address ${address}: expected HOST:PORT`)
      const tls =
        endpoint.tls === false ? undefined : { ...(await serverTlsOf(address, endpoint.tls)), ...(await clientTlsOf(options)) }
      return { name: name ?? address, mspId, address, tls, proxy: await proxyFor(address) }
    }),
  )
  return {
    peers: loaded,
    identity: (provider) => identityOf(options.identity, provider, mspId),
    channels,
    hasUnlistedChannels: true,
  }
}

async function serverTlsOf(address: string, tls: Exclude<PeerEndpoint['tls'], false> | undefined) {
  const roots = await Promise.all([tls?.roots ?? []].flat().map((each) => readPem(`TLS root of ${address}`, each)))
  if (roots.length === 0)
    throw new ConnectError('CONNECT_BAD_ARGUMENT', `${address} has no TLS roots: set tls.roots, or tlsCACerts in a profile`)
  const name = tls?.serverName || parseAddress(address).host
  return {
    roots: Buffer.from(roots.join('\n')),
    // gRPC always sends a server name, and TLS does not allow an IP address as one.
    serverName: serverNameOf(name) || 'peer.invalid',
    verify: { checkServerIdentity: (_: string, certificate: PeerCertificate) => checkServerIdentity(name, certificate) },
  }
}

function organizationOf(
  config: NetworkConfig,
  { identity, user, organization = identity?.mspId }: ConnectOptions,
): OrganizationConfig {
  const all = config.organizations
  const found =
    organization === undefined
      ? (all.find(({ name }) => hasUser(config, 'peer', name, user)) ??
        all.find(({ name }) => hasUsers(config, 'peer', name)) ??
        all[0])
      : findOrganization(all, organization)
  const names = all.map(({ name }) => name)
  if (found === undefined) throw unknownName('organization', organization, names)
  return found
}

async function clientTlsOf({ clientTls }: ConnectOptions): Promise<UserTls | undefined> {
  if (!clientTls) return undefined
  const cert = await readPem('clientTls.certificate', clientTls.certificate)
  return { cert, key: await readPem('clientTls.privateKey', clientTls.privateKey) }
}
