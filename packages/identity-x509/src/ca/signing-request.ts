import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { messageOf } from '@heddle/api/utilities'
import { isBuiltInKeyType } from '../crypto/key-types.ts'
import { type CryptoChoice, cryptoProvider } from '../crypto/providers.ts'
import { verifySignedBy } from '../msp/certificate-signature.ts'
import * as encoding from './certificate-encoding.ts'
import { CaError } from './errors.ts'
import { hasSigned, publicKeyType, signatureAlgorithmOf } from './signing-key.ts'

/** A CSR with a verified signature. The CA decides which of the requested values to grant. */
export interface CertificationRequest {
  readonly commonName: string
  /** The subject's attributes with their object identifiers. */
  readonly subjectParts: readonly { readonly type: string; readonly text: string }[]
  readonly hosts: readonly string[]
  /** Whether a CA certificate is requested. */
  readonly wantsAuthority: boolean
  /** The bits of the public key. For P-256, they are the uncompressed point. */
  readonly point: Uint8Array
  /** The public key as a SubjectPublicKeyInfo in DER. */
  readonly spki: Uint8Array
}

/**
 * Parses a PKCS#10 CSR (PEM) and verifies its signature.
 *
 * @param keyType a type of key to accept beside P-256 and Ed25519
 * @throws CaError CA_BAD_REQUEST
 */
export function readSigningRequest(pem: string, crypto?: CryptoChoice, keyType = 'p256'): CertificationRequest {
  const provider = cryptoProvider(crypto)
  try {
    const parsed = encoding.decodeSigningRequest(pemBlock(pem).bytes)
    const { subject, subjectParts, hosts, wantsAuthority, publicKey, tbs, signature, signatureAlgorithm } = parsed
    const type = publicKeyType(publicKey)
    if (!isBuiltInKeyType(type) && type !== keyType)
      throw new Error(`its key is not of the type ${[...new Set(['p256', 'ed25519', keyType])].join(' or ')}`)
    const isSigned =
      verifySignedBy(parsed, publicKey, provider) ||
      (signatureAlgorithm === signatureAlgorithmOf(publicKey) && hasSigned(publicKey, tbs, signature, provider))
    if (!isSigned) throw new Error('it is not signed by its own key')
    return { commonName: subject.commonName, subjectParts, hosts, wantsAuthority, point: publicKey.bits, spki: publicKey.spki }
  } catch (error) {
    const reason = messageOf(error)
    const message = `the certificate signing request is not usable: ${reason}`
    throw new CaError('CA_BAD_REQUEST', message, { reason }, { cause: error })
  }
}

/** Creates a PKCS#10 CSR (PEM) for a common name, or for a whole subject in DER. */
export function signingRequest(name: string | Uint8Array, key: encoding.TbsSigner): string {
  const subject = typeof name === 'string' ? { commonName: name } : name
  const request = encoding.encodeSigningRequest(subject, key)
  return encodePem('CERTIFICATE REQUEST', request)
}
