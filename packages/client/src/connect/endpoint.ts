import { isIP, isIPv6 } from 'node:net'
import { checkServerIdentity, type PeerCertificate } from 'node:tls'
import { parseAddress } from '@heddle/api/internal/model/address'
import { serverNameOf } from '@heddle/api/internal/transport/server-name'
import { ConnectError } from '../gateway/errors.ts'
import { checkNames } from '../gateway/options.ts'
import type { GrpcEndpoint, UserTls } from '../grpc/grpc-channel.ts'
import { proxyFor } from '../grpc/proxy.ts'
import { certificatesIn, checked } from './certificates.ts'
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
  /** The MSP ID of the client's organization. */
  readonly mspId?: string
  /** The MSP folder of the selected user, if the target has users. */
  readonly mspFolder?: string
  readonly channels?: readonly string[]
}

/** @throws ConnectError CONNECT_BAD_ARGUMENT */
export async function loadEndpoint(endpoint: PeerEndpoint, clientTls: UserTls | undefined): Promise<GrpcEndpoint> {
  const address = endpoint?.address
  if (typeof address !== 'string' || !isAddress(address)) {
    const message = `address ${address}: expected HOST:PORT without a scheme, with a port from 1 to 65535 and an IPv6 host in brackets`
    throw new ConnectError('CONNECT_BAD_ARGUMENT', message)
  }
  const tls = endpoint.tls === false ? undefined : { ...(await serverTlsOf(address, endpoint.tls)), ...clientTls }
  return { name: address, address, tls, proxy: await proxyFor(address) }
}

function isAddress(address: string): boolean {
  const [, name, ipv6 = '', port] = /^(?:([^:]+)|\[(.+)\]):(\d{1,5})$/.exec(address) ?? []
  return (name === undefined ? isIPv6(ipv6) : isHost(name)) && Number(port) >= 1 && Number(port) <= 65_535
}

/** Docker's names have underscores. A name of only digits is a mistyped IP address. */
function isHost(host: string): boolean {
  return isIP(host) !== 0 || (/^[\p{L}\w-]+(\.[\p{L}\w-]+)*\.?$/u.test(host) && !/^[\d.]+$/.test(host))
}

async function serverTlsOf(address: string, tls: Exclude<PeerEndpoint['tls'], false> | undefined) {
  const roots = await Promise.all([tls?.roots ?? []].flat().map((each) => readPem(`TLS root of ${address}`, each)))
  if (roots.length === 0)
    throw new ConnectError('CONNECT_BAD_ARGUMENT', `${address} has no TLS roots: set tls.roots, or tlsCACerts in a profile`)
  const name = tls?.serverName || parseAddress(address).host
  checkNames('tls', tls!, ['roots', 'serverName'])
  if (typeof name !== 'string' || !isHost(name))
    throw new ConnectError(
      'CONNECT_BAD_ARGUMENT',
      `serverName ${name}: expected the host name in the peer's certificate, without a port`,
    )
  for (const root of roots) checked('CONNECT_BAD_ARGUMENT', `TLS roots of ${address}`, () => certificatesIn(root))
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
