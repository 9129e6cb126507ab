import { BytesCache } from '@heddle/api/internal/model/bytes-cache'
import { ECParameters } from '@peculiar/asn1-ecc'
import {
  Certificate as Asn1Certificate,
  type Extension as Asn1Extension,
  AuthorityKeyIdentifier,
  BasicConstraints,
  ExtendedKeyUsage,
  KeyUsage as KeyUsageBits,
  SubjectKeyIdentifier,
  type SubjectPublicKeyInfo,
  type Time,
} from '@peculiar/asn1-x509'
import { badDer, bytesOf, parseDer, toDer } from '../crypto/asn1.ts'
import { type Certificate, type Extension, Oid, type SubjectPublicKey } from './certificate-fields.ts'
import { distinguishedName } from './distinguished-name.ts'
import { type CertificateOutline, certificateOutline, fastParseCertificate } from './fast-certificate-parser.ts'

export { type Certificate, type Extension, KeyUsage, Oid, type SubjectPublicKey } from './certificate-fields.ts'

/**
 * Parsed certificates, by their bytes. All nodes and channel configs of a process see the same certificates, and
 * parsing is a pure function.
 */
const cache = new BytesCache<Certificate>(1024)

/** The size of the largest certificate that is cached. */
const MAX_CACHED_CERTIFICATE_BYTES = 8192

/**
 * Parses one DER certificate strictly. Equal bytes may return the same object.
 *
 * A certificate in an unusual form blocks the event loop for several milliseconds. For untrusted input, pass
 * `allowSlowParse`: it receives the outline of such a certificate, and if it returns false the certificate is rejected
 * without being parsed.
 *
 * @throws CryptoError CRYPTO_BAD_DER
 */
export function parseCertificate(raw: Uint8Array, allowSlowParse?: (outline: CertificateOutline) => boolean): Certificate {
  const known = cache.get(raw)
  if (known !== undefined) return known
  const outline = certificateOutline(Uint8Array.from(raw))
  if (outline === undefined) throw bad('its outer structure is malformed')
  let certificate = fastParseCertificate(outline)
  if (certificate === undefined) {
    if (allowSlowParse?.(outline) === false) throw bad('it has an unusual form and is not signed by a known CA')
    certificate = readCertificate(outline.raw)
  }
  if (raw.length <= MAX_CACHED_CERTIFICATE_BYTES) cache.set(raw, certificate)
  return certificate
}

/** Parses a certificate with the general X.509 library. This is the slow path of `parseCertificate`. */
export function readCertificate(raw: Uint8Array): Certificate {
  const { tbsCertificate: tbs, tbsCertificateRaw, signatureAlgorithm, signatureValue } = parseDer(raw, Asn1Certificate, WHAT)
  if (!([0, 1, 2] as readonly number[]).includes(tbs.version)) throw bad('unknown version')
  if (!tbs.signature.isEqual(signatureAlgorithm)) throw bad('two different signature algorithms')
  const extensions = readExtensions(tbs.extensions ?? [])
  if (extensions.size > 0 && tbs.version !== 2) throw bad('extensions need version 3')
  return {
    raw,
    tbs: bytesOf(tbsCertificateRaw!),
    serialNumber: readSerialNumber(tbs.serialNumber),
    signatureAlgorithm: signatureAlgorithm.algorithm,
    signature: bytesOf(signatureValue),
    issuer: distinguishedName(tbs.issuer),
    subject: distinguishedName(tbs.subject),
    notBefore: readTime(tbs.validity.notBefore),
    notAfter: readTime(tbs.validity.notAfter),
    publicKey: readPublicKey(tbs.subjectPublicKeyInfo),
    extensions,
    ...readExtensionFields(extensions),
  }
}

const WHAT = 'certificate'

function bad(reason: string) {
  return badDer(WHAT, reason)
}

/** Returns a serial number in lowercase hex. Throws CRYPTO_BAD_DER if it is negative or not minimally encoded. */
export function readSerialNumber(content: ArrayBuffer): string {
  const bytes = bytesOf(content)
  const [first, second] = bytes
  if (first === undefined || first >= 0x80) throw bad('negative serial number')
  if (first === 0 && second !== undefined && second < 0x80) throw bad('the serial number is not in its shortest form')
  return Buffer.from(bytes).toString('hex')
}

/** Converts the library's SubjectPublicKeyInfo. */
export function readPublicKey(info: SubjectPublicKeyInfo): SubjectPublicKey {
  const { algorithm, parameters } = info.algorithm
  const curve = algorithm === Oid.EC_PUBLIC_KEY && parameters ? readCurve(bytesOf(parameters)) : undefined
  return { spki: toDer(info), algorithm, curve, bits: bytesOf(info.subjectPublicKey) }
}

/** Returns the curve's identifier, or undefined for explicit curve parameters. */
function readCurve(parameters: Uint8Array): string | undefined {
  return parameters[0] === OBJECT_IDENTIFIER ? parseDer(parameters, ECParameters, 'curve').namedCurve : undefined
}

const OBJECT_IDENTIFIER = 0x06

/** Returns the extensions by identifier. Throws CRYPTO_BAD_DER for a duplicate. */
export function readExtensions(list: readonly Asn1Extension[]): Map<string, Extension> {
  const extensions = new Map<string, Extension>()
  for (const { extnID, critical, extnValue } of list) {
    if (extensions.has(extnID)) throw bad(`extension ${extnID} appears twice`)
    extensions.set(extnID, { critical, value: bytesOf(extnValue.buffer) })
  }
  return extensions
}

/**
 * Returns milliseconds since the epoch. RFC 5280 requires whole seconds. The re-encoding in `parseDer` ensures that the
 * time is valid and in UTC.
 */
function readTime(time: Time): number {
  const milliseconds = time.getTime().getTime()
  if (!Number.isInteger(milliseconds / 1000)) throw bad('a time has fractions of seconds')
  return milliseconds
}

/** Returns the keyIdentifier of the AuthorityKeyIdentifier extension. */
export function readAuthorityKeyId(extensions: ReadonlyMap<string, Extension>): Uint8Array | undefined {
  const id = read(extensions, Oid.AUTHORITY_KEY_ID, AuthorityKeyIdentifier)?.keyIdentifier
  return id === undefined ? undefined : bytesOf(id.buffer)
}

function read<T extends object>(extensions: ReadonlyMap<string, Extension>, id: string, type: new () => T): T | undefined {
  const extension = extensions.get(id)
  return extension === undefined ? undefined : parseDer(extension.value, type, `extension ${id}`)
}

type ExtensionFields = Pick<
  Certificate,
  'isCA' | 'maxPathLength' | 'keyUsage' | 'extendedKeyUsage' | 'subjectKeyId' | 'authorityKeyId'
>

function readExtensionFields(extensions: ReadonlyMap<string, Extension>): ExtensionFields {
  const constraints = read(extensions, Oid.BASIC_CONSTRAINTS, BasicConstraints)
  const maxPathLength = constraints?.pathLenConstraint
  if (maxPathLength !== undefined && (typeof maxPathLength !== 'number' || maxPathLength < 0))
    throw bad('path length out of range')
  const usage = read(extensions, Oid.KEY_USAGE, KeyUsageBits)
  const purposes = read(extensions, Oid.EXTENDED_KEY_USAGE, ExtendedKeyUsage)
  const keyId = read(extensions, Oid.SUBJECT_KEY_ID, SubjectKeyIdentifier)
  return {
    isCA: constraints?.cA ?? false,
    maxPathLength,
    // For an empty bit string the library returns NaN, which the mask turns into 0.
    keyUsage: usage === undefined ? undefined : usage.toNumber() & 0x1ff,
    extendedKeyUsage: purposes === undefined ? undefined : [...purposes],
    subjectKeyId: keyId === undefined ? undefined : bytesOf(keyId.buffer),
    authorityKeyId: readAuthorityKeyId(extensions),
  }
}

/** Returns the attributes that Fabric CA put into the certificate, or an empty object if they are absent or malformed. */
export function fabricAttributes(certificate: Certificate): Readonly<Record<string, string>> {
  const extension = certificate.extensions.get(Oid.FABRIC_ATTRIBUTES)
  if (extension === undefined) return {}
  try {
    const { attrs } = JSON.parse(Buffer.from(extension.value).toString('utf8')) as { attrs?: Record<string, unknown> }
    return Object.freeze(
      Object.fromEntries(Object.entries(attrs ?? {}).filter((entry): entry is [string, string] => typeof entry[1] === 'string')),
    )
  } catch {
    return {}
  }
}
