// TLS needs its key in memory, so a node whose signing key is in an HSM delegates to a separate TLS key. The self-signed certificate of that
// key carries the node's certificate and the node's signature over both. libp2p binds TLS keys to peer identities in the same way.

import { createHash } from 'node:crypto'
import { hasSigned } from '../ca/signing-key.ts'
import { cryptoProvider } from '../crypto/providers.ts'
import { type Certificate, fabricAttributes, parseCertificate } from '../msp/certificate.ts'
import { libraryCost } from '../msp/check-cost.ts'
import { MAX_IDENTITY_CHECK_MS } from '../msp/limits.ts'

/** The common name of a delegated certificate. Its attributes `certificate` (DER) and `signature` are in base64. */
export const DELEGATED_NAME = 'heddle:delegated-tls-key'

/** Returns what a member signs to let a TLS key (the bits of its public key) stand for its certificate (DER). */
export function delegationStatement(certificate: Uint8Array, tlsKey: Uint8Array): Uint8Array {
  // The prefix keeps a signature that was made for another purpose from serving as a delegation.
  return Buffer.concat([Buffer.from(`${DELEGATED_NAME}\0`), createHash('sha256').update(certificate).update(tlsKey).digest()])
}

/**
 * Parses a certificate that anyone may have sent, unless that would take longer than the whole check of an identity may.
 *
 * @throws CryptoError CRYPTO_BAD_DER
 */
export function parsePresented(der: Uint8Array): Certificate {
  return parseCertificate(der, ({ raw }) => libraryCost(raw) <= MAX_IDENTITY_CHECK_MS)
}

/**
 * Returns the member's certificate for which a TLS certificate stands. That is the TLS certificate itself unless it is delegated. The
 * result implies no trust in the member.
 *
 * @throws if a delegation is malformed or not signed by the member
 */
export function memberCertificate(presented: Certificate): Certificate {
  if (presented.subject.commonName !== DELEGATED_NAME) return presented
  const { certificate = '', signature = '' } = fabricAttributes(presented)
  const member = parsePresented(Buffer.from(certificate, 'base64'))
  const statement = delegationStatement(member.raw, presented.publicKey.bits)
  if (hasSigned(member.publicKey, statement, Buffer.from(signature, 'base64'), cryptoProvider())) return member
  throw new Error('the member did not sign the delegation to this TLS key')
}
