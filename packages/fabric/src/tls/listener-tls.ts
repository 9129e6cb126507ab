import { createSecureContext } from 'node:tls'
import { ServiceError } from '../errors.ts'

/** The key and certificate of a listener, in PEM. */
export interface ServerTls {
  readonly key: string | Uint8Array
  /** The server's certificate, followed by any intermediate certificates. */
  readonly certificate: string | Uint8Array
  /** The CAs of client certificates. If set, every client must present a certificate (mutual TLS). */
  readonly clientAuthorities?: readonly (string | Uint8Array)[]
  /** The certificate of the issuing CA, which the discovery service reports to clients. */
  readonly authority?: string
  /** What the node presents when it calls Fabric's nodes. Default: `key` and `certificate`. */
  readonly client?: { readonly key: string; readonly certificate: string } | undefined
}

/**
 * Returns the TLS options for a Node.js server.
 *
 * @throws ServiceError SERVICE_BAD_CERTIFICATE
 */
export function secureOptions({ key, certificate, clientAuthorities }: ServerTls) {
  const options = {
    key: text(key),
    cert: text(certificate),
    minVersion: 'TLSv1.2' as const,
    ...(clientAuthorities === undefined ? {} : { ca: clientAuthorities.map(text), requestCert: true, rejectUnauthorized: true }),
  }
  try {
    createSecureContext(options)
  } catch (cause) {
    const reason = (cause as Error).message
    throw new ServiceError('SERVICE_BAD_CERTIFICATE', `invalid key or certificate for the listener: ${reason}`, {}, { cause })
  }
  return options
}

function text(pem: string | Uint8Array): string | Buffer {
  return typeof pem === 'string' ? pem : Buffer.from(pem)
}
