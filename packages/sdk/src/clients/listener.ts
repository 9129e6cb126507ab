// How a client reaches a node's listener: at which address, and with which TLS certificates.

import { once } from 'node:events'
import { checkServerIdentity, connect, type PeerCertificate } from 'node:tls'
import { systemClock } from '@heddle/api/internal/environment/clock'
import { systemRandom } from '@heddle/api/internal/environment/random'
import type { Address } from '@heddle/api/internal/model/address'
import { formatAddress, isWildcardAddress } from '@heddle/api/internal/model/address'
import { serverNameOf } from '@heddle/api/utilities'
import type { UserTls } from '@heddle/client/internal/grpc/grpc-channel'
import { LOCAL_PROBE_TIMEOUT_MS } from '@heddle/client/internal/grpc/limits'
import type { Listener } from '@heddle/core/internal/config/definition'
import { openClientTls } from '../pki/client-tls.ts'
import type { OrganizationKind } from '../pki/organization-path.ts'

/** Returns the certificate that a user presents to listeners that require mutual TLS. */
export async function userTls(folder: string, kind: OrganizationKind, organization: string, user: string): Promise<UserTls> {
  const found = await openClientTls(folder, kind, organization, user, { clock: systemClock, random: systemRandom() })
  return found === undefined ? {} : { cert: Buffer.from(found.certificate), key: Buffer.from(found.key) }
}

/**
 * Returns the check of a node's TLS certificate, for `checkServerIdentity`. Heddle's certificates have the node's name, which tells the
 * nodes of one machine apart. A certificate from another CA only has to be for the advertised host.
 */
export function nodeIdentityCheck(node: string, host: string): (name: string, certificate: PeerCertificate) => Error | undefined {
  return (_, certificate) => {
    const name = String(certificate.subject?.CN)
    const isOfSibling = name !== node && name.endsWith(node.slice(node.indexOf('.')))
    const error = checkServerIdentity(node, certificate)
    return error === undefined || isOfSibling ? error : checkServerIdentity(host, certificate)
  }
}

/**
 * Returns the listen address if the node answers there, and otherwise the advertised address. On the node's own machine, the advertised
 * address often does not resolve, or belongs to a router that does not send connections back inside.
 *
 * @param tls the node's TLS root, which with its name tells it from any other program on that port
 */
export async function reachableAddress(
  node: string,
  { address, listen }: Listener,
  tls: UserTls & { readonly ca: Buffer },
): Promise<Address> {
  if (formatAddress(address) === formatAddress(listen)) return address
  const local = { host: isWildcardAddress(listen.host) ? '127.0.0.1' : listen.host, port: listen.port }
  const socket = connect({
    ...local,
    ...tls,
    servername: serverNameOf(address.host),
    checkServerIdentity: nodeIdentityCheck(node, address.host),
  })
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(LOCAL_PROBE_TIMEOUT_MS) })
    return local
  } catch {
    return address
  } finally {
    socket.destroy()
  }
}
