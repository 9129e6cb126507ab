import { isIP } from 'node:net'

/**
 * Returns the `servername` for a TLS connection to an advertised host, by which a proxy routes it. It is empty for an IP address, which
 * RFC 6066 does not allow.
 */
export function serverNameOf(host: string): string {
  return isIP(host) === 0 ? host.replace(/\.$/, '') : ''
}
