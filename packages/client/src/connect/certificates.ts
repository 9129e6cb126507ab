// Finds certificates and keys that cannot work. TLS and the peer would report them only as a failure of each call.

import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto'
import { PROPOSAL_TIME_WINDOW_MS } from '@heddle/api/internal/endorsement/limits'
import { messageOf } from '@heddle/api/internal/model/errors'
import { pemBlocks, readCertificate } from '@heddle/api/internal/model/pem'
import { ConnectError } from '../gateway/errors.ts'
import type { GrpcEndpoint } from '../grpc/grpc-channel.ts'

/** Runs a check, and gives its failure a code and the name of the input. */
export function checked<T>(code: ConnectError['code'], what: string, check: () => T): T {
  try {
    return check()
  } catch (cause) {
    throw new ConnectError(code, `${what}: ${messageOf(cause)}`, {}, { cause })
  }
}

/** Returns the certificates in a PEM text, of which there must be at least one. */
export function certificatesIn(pem: string | Uint8Array): X509Certificate[] {
  const blocks = pemBlocks(pem)
  const found = blocks.filter(({ kind }) => kind.endsWith('CERTIFICATE'))
  if (found.length === 0) throw new Error(`expected a CERTIFICATE, but found ${blocks[0]?.kind.slice(0, 40) ?? 'none'}`)
  try {
    return found.map(({ bytes }) => readCertificate(bytes))
  } catch (cause) {
    throw new Error(`a certificate is damaged (${messageOf(cause)})`, { cause })
  }
}

/** A new certificate may be ahead of the client's clock by as much as peers tolerate. */
export function checkValidity(certificates: readonly X509Certificate[], now: number): void {
  const isValid = ({ validFrom, validTo }: X509Certificate) =>
    Date.parse(validFrom) - PROPOSAL_TIME_WINDOW_MS <= now && now <= Date.parse(validTo)
  if (certificates.some(isValid)) return
  const { validFrom, validTo } = certificates[0]!
  const problem = now > Date.parse(validTo) ? `expired on ${validTo}` : `is not valid before ${validFrom}`
  throw new Error(`the certificate ${problem}; get a current one, or check the clock`)
}

/** Returns the key of a certificate. A keystore keeps the keys of earlier enrollments too. */
export function keyFor(certificate: X509Certificate, keys: readonly Buffer[]): KeyObject {
  let problem = 'the key is for another certificate'
  for (const pem of keys) {
    try {
      // OpenSSL might ask for the passphrase on the terminal.
      if (pem.includes('ENCRYPTED')) throw new Error('it is encrypted; decrypt it first')
      const key = createPrivateKey(pem)
      if (certificate.checkPrivateKey(key)) return key
    } catch (error) {
      problem = `the key cannot be read (${messageOf(error)})`
    }
  }
  throw new Error(problem)
}

/** @throws ConnectError CONNECT_BAD_ARGUMENT */
export function checkTls({ name, tls }: GrpcEndpoint): void {
  if (tls === undefined) return
  const { roots, cert, key } = tls
  checked('CONNECT_BAD_ARGUMENT', `TLS roots of ${name}`, () => {
    const anchors = certificatesIn(roots).filter(({ subject, issuer }) => subject === issuer)
    if (anchors.length === 0)
      throw new Error("none is self-signed; pass the certificate of the root CA, not only the peer's or an intermediate one")
    checkValidity(anchors, Date.now())
  })
  if (cert === undefined) return
  checked('CONNECT_BAD_ARGUMENT', 'clientTls', () => {
    const own = certificatesIn(cert)[0]!
    keyFor(own, [key!])
    checkValidity([own], Date.now())
  })
}
