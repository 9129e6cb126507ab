import { fileURLToPath } from 'node:url'
import { SerializedIdentity } from '@heddle/api/internal/model/messages/identities'
import type { GatewayConnection } from '../gateway/connection.ts'
import { ConnectError } from '../gateway/errors.ts'
import { createGateway, type Gateway } from '../gateway/gateway.ts'
import { type ClientIdentity, checkGateway, DEFAULT_TIMEOUTS } from '../gateway/options.ts'
import { Failover, type GatewayPeer } from '../grpc/failover.ts'
import { GrpcGateway } from '../grpc/grpc-gateway.ts'
import { certificatesIn, checked, checkTls, checkValidity } from './certificates.ts'
import { type ConnectionProfile, readProfile } from './connection-profile.ts'
import { identityOf } from './credentials.ts'
import { clientTlsOf, type Endpoints, loadEndpoint, type PeerEndpoint } from './endpoint.ts'
import { unknownName } from './names.ts'
import { type ConnectOptions, checkConnectOptions, gatewayOptionsOf } from './options.ts'
import { readTargetFile } from './target-file.ts'

/** A target of `connect` that names peers in other processes. */
export type RemoteTarget = string | URL | ConnectionProfile | PeerEndpoint | readonly PeerEndpoint[]

/** Peers in other processes, with their certificates loaded. */
export interface RemotePeers {
  readonly peers: readonly GatewayPeer[]
  readonly channels: readonly string[]
  readonly hasUnlistedChannels: boolean
  readonly onClosed?: () => void
}

/**
 * Opens a gateway, unless a certificate shows that every call would fail.
 *
 * @throws ConnectError; GatewayError GATEWAY_BAD_ARGUMENT
 */
export function connectToPeers(remote: RemotePeers, identity: ClientIdentity, options: ConnectOptions): Gateway {
  checkGateway(identity, gatewayOptionsOf(options))
  for (const peer of remote.peers) checkTls(peer)
  checked('CONNECT_NO_IDENTITY', 'identity', () => {
    const pem = Buffer.from(SerializedIdentity.decode(identity.identity).idBytes)
    // An identity plugin may have credentials other than certificates.
    if (pem.includes('-----BEGIN ')) checkValidity(certificatesIn(pem).slice(0, 1), (options.clock ?? Date).now())
  })
  return grpcGateway(remote, identity, options)
}

/** @throws ConnectError; GatewayError GATEWAY_BAD_ARGUMENT */
export function grpcGateway(remote: RemotePeers, identity: ClientIdentity, options: ConnectOptions): Gateway {
  return createGateway(grpcConnection(remote, options), identity, gatewayOptionsOf(options))
}

/** @throws ConnectError */
export function grpcConnection(remote: RemotePeers, options: ConnectOptions): GrpcGateway {
  const { peers, channels, hasUnlistedChannels, onClosed = () => {} } = remote
  const failover = new Failover(withTrust(peers, options), options.session ?? true, options.onPeerBehind)
  return new GrpcGateway(failover, channels, hasUnlistedChannels, { ...DEFAULT_TIMEOUTS, ...options.timeouts }, onClosed)
}

/** @throws ConnectError; GatewayError GATEWAY_BAD_ARGUMENT */
export async function connectToTarget(target: RemoteTarget, options: ConnectOptions): Promise<Gateway> {
  const endpoints = await endpointsOf(target, options)
  const { mspId, mspFolder } = endpoints
  const credentials = options.identity ?? (mspFolder === undefined ? undefined : { mspFolder })
  const peersOf = await loadPeers(endpoints, options)
  const identity = await identityOf(credentials, options, mspId)
  return connectToPeers(peersOf(identity.mspId), identity, options)
}

/**
 * Returns a connection without an identity, for calls that others have signed.
 *
 * @throws ConnectError
 */
export async function connectionTo(target: RemoteTarget, options: ConnectOptions): Promise<GatewayConnection> {
  checkConnectOptions(options)
  if (typeof target === 'object' && target !== null && 'openGateway' in target)
    throw new ConnectError(
      'CONNECT_BAD_ARGUMENT',
      "a relay forwards what browsers have signed, so it cannot use a network or a network file, which sign as one of their users; give it a peer's address or a connection profile",
    )
  const remote = (await loadPeers(await endpointsOf(target, options), options))('')
  for (const peer of remote.peers) checkTls(peer)
  return grpcConnection(remote, options)
}

/** Returns a function that takes the MSP ID of those peers for which the target names none. */
async function loadPeers({ peers, mspFolder, channels = [] }: Endpoints, options: ConnectOptions) {
  const clientTls = await clientTlsOf(options)
  const loaded = await Promise.all(
    peers.map(async ({ endpoint, ...names }) => ({ ...(await loadEndpoint(endpoint, clientTls)), ...names })),
  )
  return (mspId: string): RemotePeers => ({
    peers: loaded.map((each) => ({ ...each, mspId: each.mspId ?? mspId })),
    channels,
    // Only the folder of `heddle dev` has users, and it lists all its channels.
    hasUnlistedChannels: mspFolder === undefined,
  })
}

function withTrust(peers: readonly GatewayPeer[], { trustedPeers = [] }: ConnectOptions): GatewayPeer[] {
  const names = peers.map(({ name }) => name)
  const trusted = trustedPeers === 'all' ? names : trustedPeers.length > 0 ? [names[0]!, ...trustedPeers] : []
  for (const each of trusted)
    if (!peers.some(({ name, address }) => each === name || each === address)) throw unknownName('trustedPeers', each, names)
  return peers.map((peer) => ({ ...peer, isTrusted: trusted.includes(peer.name) || trusted.includes(peer.address) }))
}

async function endpointsOf(target: RemoteTarget, options: ConnectOptions): Promise<Endpoints> {
  if (
    target instanceof URL
      ? target.protocol !== 'file:'
      : typeof target === 'string' && /^(grpc|http)s?:\/\/|^[^/\\]+:\d+$/.test(target)
  )
    throw new ConnectError(
      'CONNECT_BAD_ARGUMENT',
      `target ${target}: expected a file; pass a peer as { address: 'HOST:PORT', tls }`,
    )
  if (typeof target === 'string' || target instanceof URL)
    return readTargetFile(target instanceof URL ? fileURLToPath(target) : target, options)
  if (typeof target !== 'object' || target === null || (Array.isArray(target) && target.length === 0))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'target: expected a network, a path, a connection profile or endpoints')
  if (!('address' in target || 'length' in target)) return readProfile(target, '.', options)
  if (options.peer !== undefined)
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'peer: endpoints have no names; pass only those to call')
  return { peers: [target].flat().map((endpoint) => ({ endpoint })) }
}
