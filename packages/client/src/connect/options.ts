import type { IdentityProvider } from '@heddle/api'
import { ConnectError } from '../gateway/errors.ts'
import type { Gateway } from '../gateway/gateway.ts'
import type { NetworkNames } from '../gateway/names.ts'
import { type ClientIdentity, checkNames, type GatewayOptions } from '../gateway/options.ts'
import type { LagReport } from '../grpc/failover.ts'
import type { Credentials, Pem } from './credentials.ts'

/** A target that opens its own gateways, such as a network in this process or the SDK's `networkFile`. */
export interface GatewaySource<N extends NetworkNames = NetworkNames> {
  /** Called by `connect`, which has checked the options. */
  openGateway(options: ConnectOptions): Promise<Gateway<N>>
}

/** The options of `connect`. */
export interface ConnectOptions extends GatewayOptions {
  /** The name or MSP ID of the client's organization. Default: that of `identity`, the profile's client, or the first whose folder has `user`. */
  readonly organization?: string
  /** A user whose key the network or its data folder has. Default: the organization's first client, or else its administrator. */
  readonly user?: string
  /** Replaces `user`. A connection profile and an endpoint require it. */
  readonly identity?: Credentials | ClientIdentity
  /** Signs with the key, for a scheme other than P-256 and Ed25519. Default: that of the network or its file. The caller closes it. */
  readonly identityProvider?: IdentityProvider
  /**
   * The peer or peers to call, among those in the file or profile, in the order in which they are tried. Default: all peers of the
   * organization. A peer sees transient data and is believed, so name one of another organization only if you trust it.
   */
  readonly peer?: string | readonly string[]
  /**
   * The names or addresses of the peers that are trusted as much as the first, or `all`. The gateway moves to one of these if it claims
   * blocks that the current peer lacks. Any other peer takes over only after a failure. Default: none.
   */
  readonly trustedPeers?: 'all' | readonly string[]
  /** Called if a peer outside `trustedPeers` keeps claiming blocks that a listener's peer lacks. Default: a process warning. */
  readonly onPeerBehind?: (report: LagReport) => void
  /** Whether the calls to a Heddle peer share one stream, which saves most of the client's CPU time. Default: true. */
  readonly session?: boolean
  /** The client's certificate for mutual TLS. Default: the user's in the data folder, if there is one. */
  readonly clientTls?: { readonly certificate: Pem; readonly privateKey: Pem }
}

const OPTIONS = [
  'organization',
  'user',
  'identity',
  'identityProvider',
  'peer',
  'trustedPeers',
  'onPeerBehind',
  'session',
  'clientTls',
  'channel',
  'timeouts',
  'signatureFormat',
  'clock',
  'random',
]

/** @throws ConnectError CONNECT_BAD_ARGUMENT; GatewayError GATEWAY_BAD_ARGUMENT for an unknown option */
export function checkConnectOptions(options: ConnectOptions): void {
  if (typeof options !== 'object' || options === null)
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'options: expected an object')
  checkNames('connect', options, OPTIONS)
  const { user, identity, peer, session = true, trustedPeers = [], onPeerBehind } = options
  if (trustedPeers !== 'all' && !Array.isArray(trustedPeers))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', "trustedPeers: expected a list of names or addresses, or 'all'")
  if (onPeerBehind !== undefined && typeof onPeerBehind !== 'function')
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'onPeerBehind: expected a function')
  if (user !== undefined && (typeof user !== 'string' || identity !== undefined))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', 'user: expected a name, and no option identity beside it')
  if (Array.isArray(peer) && peer.length === 0) throw new ConnectError('CONNECT_BAD_ARGUMENT', 'peer: expected at least one name')
  if (typeof session !== 'boolean') throw new ConnectError('CONNECT_BAD_ARGUMENT', 'session: expected true or false')
}

/** Returns the options that do not describe the connection. */
export function gatewayOptionsOf(options: ConnectOptions): GatewayOptions {
  const { organization, user, identity, peer, trustedPeers, onPeerBehind, session, clientTls, ...rest } = options
  return rest
}
