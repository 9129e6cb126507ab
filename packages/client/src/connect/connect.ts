import type { Gateway } from '../gateway/gateway.ts'
import type { NetworkNames } from '../gateway/names.ts'
import { connectToRelay, type RelayTarget } from './connect-relay.ts'
import type { ConnectionProfile } from './connection-profile.ts'
import type { PeerEndpoint } from './endpoint.ts'
import { type ConnectOptions, checkConnectOptions, type GatewaySource } from './options.ts'

/**
 * What {@link connect} reaches. A path or file URL names the folder of `heddle dev`, or a connection profile. A list of endpoints gives the
 * peers in the order in which they are tried. A page in a browser can reach only a relay.
 */
export type ConnectTarget<N extends NetworkNames = NetworkNames> =
  | GatewaySource<N>
  | string
  | URL
  | ConnectionProfile
  | PeerEndpoint
  | readonly PeerEndpoint[]
  | RelayTarget

/**
 * Returns a gateway to a network in this process, or to Heddle's or Fabric's peers over gRPC. It uses one peer at a time, and moves to the next
 * if that fails. It connects on the first call, so peers that are down fail that call and not this one. Close the gateway to release its connections.
 *
 * @throws ConnectError; GatewayError GATEWAY_BAD_ARGUMENT for an unknown option
 */
export async function connect<N extends NetworkNames = NetworkNames>(
  target: ConnectTarget<N>,
  options: ConnectOptions = {},
): Promise<Gateway<N>> {
  checkConnectOptions(options)
  if (typeof target === 'object' && target !== null && 'openGateway' in target) return target.openGateway(options)
  if (typeof target === 'object' && target !== null && 'relay' in target) return connectToRelay(target, options) as Gateway<N>
  // A network in this process needs no gRPC.
  const { connectToTarget } = await import('./remote.ts')
  return (await connectToTarget(target, options)) as Gateway<N>
}
