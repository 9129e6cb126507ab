import type { DistinguishedName } from './distinguished-name.ts'

/** The X.509 object identifiers that Fabric's MSP uses (RFC 5280, RFC 5480). */
export const Oid = {
  EC_PUBLIC_KEY: '1.2.840.10045.2.1',
  P256: '1.2.840.10045.3.1.7',
  RSA: '1.2.840.113549.1.1.1',
  /** Identifies both the key type and the signature algorithm. */
  ED25519: '1.3.101.112',
  ECDSA_SHA256: '1.2.840.10045.4.3.2',
  SUBJECT_KEY_ID: '2.5.29.14',
  KEY_USAGE: '2.5.29.15',
  SUBJECT_ALT_NAME: '2.5.29.17',
  BASIC_CONSTRAINTS: '2.5.29.19',
  CRL_NUMBER: '2.5.29.20',
  CRL_REASON: '2.5.29.21',
  NAME_CONSTRAINTS: '2.5.29.30',
  CRL_DISTRIBUTION_POINTS: '2.5.29.31',
  CERTIFICATE_POLICIES: '2.5.29.32',
  AUTHORITY_KEY_ID: '2.5.29.35',
  EXTENDED_KEY_USAGE: '2.5.29.37',
  ANY_EXTENDED_KEY_USAGE: '2.5.29.37.0',
  SERVER_AUTH: '1.3.6.1.5.5.7.3.1',
  CLIENT_AUTH: '1.3.6.1.5.5.7.3.2',
  EXTENSION_REQUEST: '1.2.840.113549.1.9.14',
  /** Fabric CA's attributes: JSON `{"attrs":{NAME:VALUE}}`. */
  FABRIC_ATTRIBUTES: '1.2.3.4.5.6.7.8.1',
} as const

/** The KeyUsage flags. Bit 0 of the standard is the least significant bit. */
export const KeyUsage = { DIGITAL_SIGNATURE: 1, KEY_ENCIPHERMENT: 4, KEY_AGREEMENT: 16, CERT_SIGN: 32, CRL_SIGN: 64 } as const

export interface Extension {
  readonly critical: boolean
  readonly value: Uint8Array
}

/** The public key in a certificate or certificate request. */
export interface SubjectPublicKey {
  /** The complete SubjectPublicKeyInfo element. */
  readonly spki: Uint8Array
  readonly algorithm: string
  /** The named curve of an elliptic curve key, otherwise undefined. */
  readonly curve: string | undefined
  /** The key's bits: an encoded point for an elliptic curve key. */
  readonly bits: Uint8Array
}

/** A parsed X.509 certificate. */
export interface Certificate {
  readonly raw: Uint8Array
  /** The DER element of the signed part. */
  readonly tbs: Uint8Array
  /** The serial number's DER content, in lowercase hex. */
  readonly serialNumber: string
  readonly signatureAlgorithm: string
  readonly signature: Uint8Array
  readonly issuer: DistinguishedName
  readonly subject: DistinguishedName
  /** Milliseconds since the epoch. */
  readonly notBefore: number
  readonly notAfter: number
  readonly publicKey: SubjectPublicKey
  readonly extensions: ReadonlyMap<string, Extension>
  readonly isCA: boolean
  /** The maximum number of CAs between this one and a leaf certificate. Undefined means no limit. */
  readonly maxPathLength: number | undefined
  /** Undefined if the extension is absent. */
  readonly keyUsage: number | undefined
  readonly extendedKeyUsage: readonly string[] | undefined
  readonly subjectKeyId: Uint8Array | undefined
  readonly authorityKeyId: Uint8Array | undefined
}
