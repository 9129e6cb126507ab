import type { CryptoProvider, PrivateKey } from '@heddle/api/identity'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { messageOf } from '@heddle/api/utilities'
import { type CryptoChoice, cryptoProvider } from '../crypto/providers.ts'
import { p256KeyOf, verifySignedBy } from '../msp/certificate-signature.ts'
import * as encoding from './certificate-encoding.ts'
import { CaError } from './errors.ts'

/** A CSR with a P-256 key and a verified signature. The CA decides which of the requested values to grant. */
export interface CertificationRequest {
  readonly commonName: string
  /** The subject's attributes with their object identifiers. */
  readonly subjectParts: readonly { readonly type: string; readonly text: string }[]
  readonly hosts: readonly string[]
  /** Whether a CA certificate is requested. */
  readonly wantsAuthority: boolean
  /** The public key as an uncompressed point. */
  readonly point: Uint8Array
}

/**
 * Parses a PKCS#10 CSR (PEM) and verifies its signature.
 *
 * @throws CaError CA_BAD_REQUEST
 */
export function readSigningRequest(pem: string, crypto?: CryptoChoice): CertificationRequest {
  const provider = cryptoProvider(crypto)
  try {
    const parsed = encoding.decodeSigningRequest(pemBlock(pem).bytes)
    const { raw } = p256KeyOf(parsed.publicKey, provider)
    if (!verifySignedBy(parsed, parsed.publicKey, provider)) throw new Error('it is not signed by its own key')
    const { subject, subjectParts, hosts, wantsAuthority } = parsed
    return { commonName: subject.commonName, subjectParts, hosts, wantsAuthority, point: raw }
  } catch (error) {
    const reason = messageOf(error)
    const message = `the certificate signing request is not usable: ${reason}`
    throw new CaError('CA_BAD_REQUEST', message, { reason }, { cause: error })
  }
}

/** Creates a PKCS#10 CSR (PEM) for a common name, or for a whole subject in DER. */
export function signingRequest(name: string | Uint8Array, key: PrivateKey, crypto: CryptoProvider): string {
  const subject = typeof name === 'string' ? { commonName: name } : name
  const request = encoding.encodeSigningRequest(subject, key.publicKey.raw, (tbs) => crypto.sign(key, tbs))
  return encodePem('CERTIFICATE REQUEST', request)
}
