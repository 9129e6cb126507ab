import { isLoopbackAddress } from '@heddle/sdk/host'
import { ServiceError } from '../errors.ts'
import type { ServerTls } from '../tls/listener-tls.ts'

/** @throws ServiceError SERVICE_OPEN_TO_ALL unless an admin listener asks for client certificates, or is plain text on loopback */
export function checkAdminAccess({ host, port }: { readonly host: string; readonly port: number }, tls?: ServerTls): void {
  if (tls === undefined ? isLoopbackAddress(host) : tls.clientAuthorities !== undefined) return
  const address = `${host}:${port}`
  throw new ServiceError(
    'SERVICE_OPEN_TO_ALL',
    `anyone who can reach ${address} could remove channels; configure TLS with client CAs, or use a loopback address in plain text`,
    { address },
  )
}
