import { type AuthorityKeys, type CertificateSubjects } from '@heddle/api/certificate-authority'
import type { ExternalKeys } from '@heddle/api/identity'
import type { Clock, Random } from '@heddle/api/utilities'
import type { CryptoChoice } from '../crypto/providers.ts'
import type { SubjectName } from './certificate-encoding.ts'

/** The identity type, in Fabric's terms. It becomes the organizational unit by which NodeOUs distinguish roles. */
export type EnrollmentRole = 'client' | 'peer' | 'admin' | 'orderer'

/**
 * A CA's sources of time and randomness. With a seeded stream and `deterministic`, the same calls produce the same
 * certificates.
 */
export interface AuthorityEnvironment {
  readonly clock: Pick<Clock, 'now'>
  readonly random: Random
  /** Signs according to RFC 6979 instead of with a random nonce, so that a seed determines the certificates in tests. */
  readonly deterministic?: boolean
  readonly crypto?: CryptoChoice
  /** Signs for a CA with an external key. */
  readonly externalKeys?: ExternalKeys | undefined
}

/** Options for creating a CA. */
export interface AuthorityOptions {
  readonly commonName: string
  readonly organization?: string
  readonly subjects?: CertificateSubjects | undefined
  /** In milliseconds. The default is 15 years for a root and 5 for an intermediate, as in Fabric CA. */
  readonly lifetime?: number
  /** The maximum number of CAs below this one. The default is unlimited for a root and 0 for an intermediate. */
  readonly maxPathLength?: number
  /** The uncompressed point of an external key. Without it, the CA generates a key. */
  readonly publicKey?: Uint8Array | undefined
}

/** The identity to which a certificate is issued. */
export interface Registration {
  readonly enrollmentId: string
  readonly role: EnrollmentRole
  /** A dotted path such as `org1.department1`. Each segment becomes an organizational unit after the role. */
  readonly affiliation?: string
  /**
   * Attributes to embed in addition to `hf.EnrollmentID`, `hf.Type` and `hf.Affiliation`. Chaincode can use them for
   * access control.
   */
  readonly attributes?: Readonly<Record<string, string>>
  /** Additional organizational units. */
  readonly organizationalUnits?: readonly string[]
}

/** The key, validity period and hosts of a new certificate. */
export interface EnrollmentOptions {
  /** A PKCS#10 CSR (PEM), which lets the owner keep the private key. Without it, the CA generates a key. */
  readonly request?: string
  /** In place of `request`: a key that is known to belong to the owner, as an uncompressed P-256 point or a SubjectPublicKeyInfo. */
  readonly publicKey?: Uint8Array
  /**
   * The type of the key to generate, such as `ed25519`. A CSR may have this type, P-256 or Ed25519. Default: that of `replaces`, or else `p256`.
   */
  readonly keyType?: string | undefined
  /** In milliseconds. The default is 1 year, as in Fabric CA. The certificate never outlives that of the CA. */
  readonly lifetime?: number
  /** In milliseconds since 1970. The default is one hour ago. */
  readonly notBefore?: number
  /** Host names and addresses for the certificate. */
  readonly hosts?: readonly string[]
  /** The certificate (PEM) that the new one renews. Its subject is kept byte for byte, because contracts know an owner by it. */
  readonly replaces?: string | undefined
}

/** A certificate and, if the CA generated it, its key. */
export interface Enrollment {
  /** PEM. */
  readonly certificate: string
  /** PKCS#8 PEM, or undefined if the certificate was issued for a CSR. */
  readonly privateKey: string | undefined
  /** Hex. */
  readonly serialNumber: string
}

/** The content of a certificate, as specified by a caller that maintains the registry, such as a CA service. */
export interface CertificateContent {
  /**
   * `member` is an enrollment certificate, `tls` is a TLS server and client certificate, and `authority` is an
   * intermediate CA that cannot create further CAs.
   */
  readonly purpose: 'member' | 'tls' | 'authority'
  /** A renewal passes the DER of the previous subject, which is kept byte for byte. */
  readonly subject: SubjectName | Uint8Array
  readonly hosts?: readonly string[]
  /** The complete content of Fabric's attribute extension. If absent, the extension is omitted. */
  readonly attributes?: Readonly<Record<string, string>>
  /** In milliseconds. The certificate never outlives that of the CA. */
  readonly lifetime: number
}

/** An issued certificate with the fields that a registry records. */
export interface IssuedCertificate {
  /** PEM. */
  readonly certificate: string
  /** Hex, lower case. */
  readonly serialNumber: string
  /** Milliseconds since 1970. */
  readonly notBefore: number
  readonly notAfter: number
}

/** The persistent state of a root CA, including its private key. */
export interface AuthorityRecord extends AuthorityKeys {
  /** The enrollment IDs of issued certificates, by serial number. */
  readonly issued: Readonly<Record<string, string>>
  /** Revocation times in milliseconds since 1970, by serial number. */
  readonly revoked: Readonly<Record<string, number>>
  readonly listNumber: number
}
