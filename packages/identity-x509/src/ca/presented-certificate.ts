import { pemBlock } from '@heddle/api/internal/model/pem'
import { privateKeyFromPem } from '../crypto/private-key.ts'
import { type CryptoChoice, cryptoProvider } from '../crypto/providers.ts'
import { type Certificate, parseCertificate } from '../msp/certificate.ts'
import { verifySignedBy } from '../msp/certificate-signature.ts'
import { CaError } from './errors.ts'
import { hasSigned, publicKeyType, signingKey } from './signing-key.ts'

const TLS_KEY_TYPE = /^(?:p256|p384|ed25519|ml-dsa-\d+)$/

/** A parsed certificate that has not been validated. */
export interface PresentedCertificate {
  /** DER. */
  readonly subject: Uint8Array
  readonly commonName: string
  readonly organizationalUnits: readonly string[]
  /** Hex, lower case. */
  readonly serialNumber: string
  /** Hexadecimal, or empty if the certificate lacks the extension. */
  readonly authorityKeyId: string
  readonly subjectKeyId: string
  /** The encoded public key in hexadecimal. For P-256, this is the uncompressed point. */
  readonly publicKey: string
  /** The type of the key, such as `p256` or `ed25519`, or undefined if Heddle cannot generate such keys. */
  readonly keyType: string | undefined
  /** Whether Node completes a TLS 1.3 handshake with a key of this type. */
  readonly suitsTls: boolean
  /** Milliseconds since 1970. */
  readonly notBefore: number
  readonly notAfter: number
  readonly isAuthority: boolean
  /** DER. */
  readonly raw: Uint8Array
  /** Returns whether the certificate's key created a signature, in the way that `signerOfKey` does. */
  signed(message: Uint8Array, signature: Uint8Array): boolean
  /** Returns whether a private key (PEM, PKCS#8 or SEC 1) matches the certificate. */
  belongsTo(privateKey: string): boolean
  /** Returns whether this certificate was signed by the CA with the given certificate (PEM). */
  isIssuedBy(authority: string): boolean
  /** Returns whether another certificate (PEM) has the same subject and issuer, of which chaincode makes a client's ID. */
  hasSameOwner(other: string): boolean
}

/**
 * Parses one certificate (PEM).
 *
 * @throws CaError CA_BAD_CERTIFICATE
 */
export function presentedCertificate(pem: string, crypto?: CryptoChoice): PresentedCertificate {
  const provider = cryptoProvider(crypto)
  const certificate = read(pem)
  const { notBefore, notAfter, isCA, raw, serialNumber } = certificate
  const keyType = publicKeyType(certificate.publicKey)
  return {
    subject: certificate.subject.raw,
    commonName: certificate.subject.commonName,
    organizationalUnits: certificate.subject.organizationalUnits,
    serialNumber,
    authorityKeyId: hex(certificate.authorityKeyId),
    subjectKeyId: hex(certificate.subjectKeyId),
    publicKey: hex(certificate.publicKey.bits),
    keyType,
    suitsTls: TLS_KEY_TYPE.test(keyType ?? 'p256'),
    notBefore,
    notAfter,
    isAuthority: isCA,
    raw,
    signed: (message, signature) => hasSigned(certificate.publicKey, message, signature, provider),
    belongsTo: (privateKey) =>
      Buffer.compare(signingKey(privateKeyFromPem(privateKey), crypto).publicKey.bits, certificate.publicKey.bits) === 0,
    isIssuedBy(authority) {
      const issuer = read(authority)
      return (
        issuer.isCA &&
        Buffer.compare(issuer.subject.raw, certificate.issuer.raw) === 0 &&
        verifySignedBy(certificate, issuer.publicKey, provider)
      )
    },
    hasSameOwner: (other) =>
      (['subject', 'issuer'] as const).every((name) => Buffer.compare(read(other)[name].raw, certificate[name].raw) === 0),
  }
}

/**
 * Returns whether a certificate is due for renewal at `now`, in milliseconds since 1970: it is not valid yet, as after a renewal under a
 * wrong clock, or no more than the fraction `share` of its lifetime remains.
 */
export function isRenewalDue(
  { notBefore, notAfter }: Pick<PresentedCertificate, 'notBefore' | 'notAfter'>,
  now: number,
  share = 1 / 3,
): boolean {
  return now < notBefore || now >= notAfter - (notAfter - notBefore) * share
}

function read(pem: string): Certificate {
  try {
    return parseCertificate(pemBlock(pem, 'CERTIFICATE').bytes)
  } catch (cause) {
    throw new CaError('CA_BAD_CERTIFICATE', `the certificate cannot be read: ${(cause as Error).message}`, {}, { cause })
  }
}

function hex(bytes: Uint8Array | undefined): string {
  return Buffer.from(bytes ?? []).toString('hex')
}
