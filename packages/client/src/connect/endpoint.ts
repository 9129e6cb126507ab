import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { parseAddress } from '@heddle/api/internal/model/address'
import { serverNameOf } from '@heddle/api/internal/transport/server-name'
import { ConnectError } from '../gateway/errors.ts'
import type { GrpcEndpoint, UserTls } from '../grpc/grpc-channel.ts'
import { proxyFor } from '../grpc/proxy.ts'
import { type Pem, readPem } from './credentials.ts'
import type { ConnectOptions } from './options.ts'

/** The gateway service of a Heddle or Fabric peer. */
export interface PeerEndpoint {
  /** `HOST:PORT` */
  readonly address: string
  /** The roots of the peer's TLS certificate, and the name in it if that is not the host. `false` selects plain text. */
  readonly tls: false | { readonly roots: Pem | readonly Pem[]; readonly serverName?: string | undefined }
}

/** What a target says about a network. */
export interface Endpoints {
  /** A peer without an MSP ID belongs to the client's organization. */
  readonly peers: readonly { readonly endpoint: PeerEndpoint; readonly name?: string; readonly mspId?: string | undefined }[]
  /** The client's. */
  readonly mspId?: string
  /** The user's, if the target has users. */
  readonly mspFolder?: string
  readonly channels?: readonly string[]
}

/** @throws ConnectError CONNECT_BAD_ARGUMENT */
export async function loadEndpoint(endpoint: PeerEndpoint, clientTls: UserTls | undefined): Promise<GrpcEndpoint> {
  const address = endpoint?.address
  if (typeof address !== 'string' || !/^[^\s/]+:\d{1,5}$/.test(address))
    throw new ConnectError('CONNECT_BAD_ARGUMENT', `address ${address}: expected HOST:PORT`)
  const tls = endpoint.tls === false ? undefined : { ...(await serverTlsOf(address, endpoint.tls)), ...clientTls }
  return { name: address, address, tls, proxy: await proxyFor(address) }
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

/** @throws ConnectError CONNECT_BAD_ARGUMENT */
export async function clientTlsOf({ clientTls }: ConnectOptions): Promise<UserTls | undefined> {
  if (!clientTls) return undefined
  const cert = await readPem('clientTls.certificate', clientTls.certificate)
  return { cert, key: await readPem('clientTls.privateKey', clientTls.privateKey) }
}
