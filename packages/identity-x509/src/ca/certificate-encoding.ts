import { isIP } from 'node:net'
import { domainToASCII } from 'node:url'
import { utf8Bytes } from '@heddle/api/ledger'
import { CertificationRequest, CertificationRequestInfo } from '@peculiar/asn1-csr'
import { OctetString } from '@peculiar/asn1-schema'
import {
  AlgorithmIdentifier,
  AttributeTypeAndValue,
  AttributeValue,
  AuthorityKeyIdentifier,
  BasicConstraints,
  Certificate,
  CertificateList,
  CRLNumber,
  CRLReason,
  ExtendedKeyUsage,
  Extension,
  Extensions,
  GeneralName,
  KeyIdentifier,
  KeyUsage,
  Name,
  RelativeDistinguishedName,
  RevokedCertificate,
  SubjectAlternativeName,
  SubjectKeyIdentifier,
  SubjectPublicKeyInfo,
  TBSCertificate,
  TBSCertList,
  Time,
  Validity,
  Version,
} from '@peculiar/asn1-x509'
import { bufferOf, bytesOf, parseDer, toDer } from '../crypto/asn1.ts'
import { Oid, readExtensions, readPublicKey, type SubjectPublicKey } from '../msp/certificate.ts'
import { type DistinguishedName, distinguishedName } from '../msp/distinguished-name.ts'
import { CaError } from './errors.ts'
import { type SigningKey, signatureAlgorithmOf } from './signing-key.ts'

/** The subject of a new certificate. The attributes are encoded in this order. */
export interface SubjectName {
  /** Two letters. */
  readonly country?: string | undefined
  readonly state?: string | undefined
  readonly locality?: string | undefined
  readonly organization?: string | undefined
  readonly organizationalUnits?: readonly string[] | undefined
  readonly commonName: string
}

/** The signed content of a certificate. */
export interface CertificateToSign {
  readonly serialNumber: Uint8Array
  readonly issuer: Name
  readonly notBefore: number
  readonly notAfter: number
  readonly subject: Name
  readonly publicKey: SubjectPublicKey
  readonly extensions: readonly Extension[]
}

/** Signs the to-be-signed part of a certificate, CSR or CRL. */
export type TbsSigner = Pick<SigningKey, 'publicKey' | 'sign'>

function algorithmOf({ publicKey }: TbsSigner): AlgorithmIdentifier {
  return new AlgorithmIdentifier({ algorithm: signatureAlgorithmOf(publicKey) })
}

function keyInfo({ spki }: SubjectPublicKey): SubjectPublicKeyInfo {
  return parseDer(spki, SubjectPublicKeyInfo, 'public key')
}

/**
 * Returns a name as the encoder takes it. A name in DER keeps its bytes, and thus its order and string types.
 *
 * @throws CaError CA_BAD_ARGUMENT if a value is not a well-formed string
 */
export function encodeName(name: SubjectName | Uint8Array): Name {
  if (name instanceof Uint8Array) return parseDer(name, Name, 'name')
  const part = (type: string, text: string): RelativeDistinguishedName => {
    checkText(text)
    return new RelativeDistinguishedName([new AttributeTypeAndValue({ type, value: new AttributeValue({ utf8String: text }) })])
  }
  // RFC 5280, appendix A: a country is a PrintableString.
  const country = (text: string): RelativeDistinguishedName =>
    new RelativeDistinguishedName([
      new AttributeTypeAndValue({ type: '2.5.4.6', value: new AttributeValue({ printableString: text }) }),
    ])
  return new Name([
    ...(name.country === undefined ? [] : [country(name.country)]),
    ...(name.state === undefined ? [] : [part('2.5.4.8', name.state)]),
    ...(name.locality === undefined ? [] : [part('2.5.4.7', name.locality)]),
    ...(name.organization === undefined ? [] : [part('2.5.4.10', name.organization)]),
    ...(name.organizationalUnits ?? []).map((unit) => part('2.5.4.11', unit)),
    part('2.5.4.3', name.commonName),
  ])
}

/** X.509 v3 certificate (RFC 5280, 4.1). */
export function encodeCertificate(certificate: CertificateToSign, key: TbsSigner): Uint8Array {
  const signatureAlgorithm = algorithmOf(key)
  const tbsCertificate = new TBSCertificate({
    version: Version.v3,
    serialNumber: bufferOf(certificate.serialNumber),
    signature: signatureAlgorithm,
    issuer: certificate.issuer,
    validity: new Validity({ notBefore: new Date(certificate.notBefore), notAfter: new Date(certificate.notAfter) }),
    subject: certificate.subject,
    subjectPublicKeyInfo: keyInfo(certificate.publicKey),
    extensions: new Extensions([...certificate.extensions]),
  })
  const signatureValue = bufferOf(key.sign(toDer(tbsCertificate)))
  return toDer(new Certificate({ tbsCertificate, signatureAlgorithm, signatureValue }))
}

/** An entry of a revocation list. */
interface RevokedEntry {
  readonly serialNumber: Uint8Array
  /** Milliseconds since 1970. */
  readonly at: number
  /** The CRLReason (RFC 5280, 5.3.1). The value 0 (unspecified) is omitted, as the standard recommends. */
  readonly reason?: number | undefined
}

export interface RevocationListToSign {
  readonly issuer: Name
  readonly thisUpdate: number
  readonly nextUpdate: number
  readonly number: number
  readonly authorityKeyId: Uint8Array
  readonly revoked: readonly RevokedEntry[]
}

/** Certificate revocation list, version 2 (RFC 5280, 5.1). */
export function encodeRevocationList(list: RevocationListToSign, key: TbsSigner): Uint8Array {
  const signatureAlgorithm = algorithmOf(key)
  const entries = list.revoked.map(
    ({ serialNumber, at, reason }) =>
      new RevokedCertificate({
        userCertificate: bufferOf(serialNumber),
        revocationDate: new Time(at),
        ...(reason === undefined || reason === 0
          ? {}
          : { crlEntryExtensions: [extension(Oid.CRL_REASON, false, toDer(new CRLReason(reason)))] }),
      }),
  )
  const tbsCertList = new TBSCertList({
    version: Version.v2,
    signature: signatureAlgorithm,
    issuer: list.issuer,
    thisUpdate: new Time(list.thisUpdate),
    nextUpdate: new Time(list.nextUpdate),
    ...(entries.length === 0 ? {} : { revokedCertificates: entries }),
    crlExtensions: [authorityKeyId(list.authorityKeyId), extension(Oid.CRL_NUMBER, false, toDer(new CRLNumber(list.number)))],
  })
  const signature = bufferOf(key.sign(toDer(tbsCertList)))
  return toDer(new CertificateList({ tbsCertList, signatureAlgorithm, signature }))
}

/** PKCS#10 request (RFC 2986). */
export function encodeSigningRequest(subject: SubjectName | Uint8Array, key: TbsSigner): Uint8Array {
  const signatureAlgorithm = algorithmOf(key)
  const certificationRequestInfo = new CertificationRequestInfo({
    subject: encodeName(subject),
    subjectPKInfo: keyInfo(key.publicKey),
  })
  const signature = bufferOf(key.sign(toDer(certificationRequestInfo)))
  return toDer(new CertificationRequest({ certificationRequestInfo, signatureAlgorithm, signature }))
}

/** A parsed PKCS#10 request. */
export interface SigningRequest {
  readonly subject: DistinguishedName
  /** The subject's attributes with their object identifiers. */
  readonly subjectParts: readonly { readonly type: string; readonly text: string }[]
  /** The requested host names and IP addresses. */
  readonly hosts: readonly string[]
  /** Whether a CA certificate is requested. */
  readonly wantsAuthority: boolean
  readonly tbs: Uint8Array
  readonly publicKey: SubjectPublicKey
  readonly signatureAlgorithm: string
  readonly signature: Uint8Array
}

/** @throws CryptoError CRYPTO_BAD_DER */
export function decodeSigningRequest(bytes: Uint8Array): SigningRequest {
  const request = parseDer(bytes, CertificationRequest, 'signing request')
  const { subject, attributes } = request.certificationRequestInfo
  const requested = requestedExtensions(attributes)
  return {
    subject: distinguishedName(subject),
    subjectParts: [...subject].flatMap((set) =>
      [...set].map(({ type, value }) => ({ type, text: value.anyValue === undefined ? value.toString() : '' })),
    ),
    hosts: hostsOf(requested.get(Oid.SUBJECT_ALT_NAME)),
    wantsAuthority: isAuthority(requested.get(Oid.BASIC_CONSTRAINTS)),
    tbs: bytesOf(request.certificationRequestInfoRaw!),
    publicKey: readPublicKey(request.certificationRequestInfo.subjectPKInfo),
    signatureAlgorithm: request.signatureAlgorithm.algorithm,
    signature: bytesOf(request.signature),
  }
}

/** Returns the requested extensions (PKCS#9, extensionRequest). */
function requestedExtensions(attributes: Iterable<{ readonly type: string; readonly values: readonly ArrayBuffer[] }>) {
  const found = [...attributes].filter(({ type }) => type === Oid.EXTENSION_REQUEST).flatMap(({ values }) => values)
  return readExtensions(found.flatMap((value) => [...parseDer(bytesOf(value), Extensions, 'extension request')]))
}

function hostsOf(requestedExtension: { readonly value: Uint8Array } | undefined): string[] {
  if (requestedExtension === undefined) return []
  return [...parseDer(requestedExtension.value, SubjectAlternativeName, 'subject alternative names')].flatMap(
    ({ dNSName, iPAddress }) => dNSName ?? iPAddress ?? [],
  )
}

function isAuthority(requestedExtension: { readonly value: Uint8Array } | undefined): boolean {
  return requestedExtension !== undefined && parseDer(requestedExtension.value, BasicConstraints, 'basic constraints').cA
}

function extension(extnID: string, critical: boolean, value: Uint8Array): Extension {
  return new Extension({ extnID, critical, extnValue: new OctetString(bufferOf(value)) })
}

export const basicConstraints = (isCA: boolean, maxPathLength?: number): Extension =>
  extension(
    Oid.BASIC_CONSTRAINTS,
    true,
    toDer(new BasicConstraints({ cA: isCA, ...(maxPathLength === undefined ? {} : { pathLenConstraint: maxPathLength }) })),
  )

/** `usage` is a combination of KeyUsage bits. */
export const keyUsage = (usage: number): Extension => extension(Oid.KEY_USAGE, true, toDer(new KeyUsage(usage)))

export const extendedKeyUsage = (...purposes: readonly string[]): Extension =>
  extension(Oid.EXTENDED_KEY_USAGE, false, toDer(new ExtendedKeyUsage([...purposes])))

export const subjectKeyId = (id: Uint8Array): Extension =>
  extension(Oid.SUBJECT_KEY_ID, false, toDer(new SubjectKeyIdentifier(bufferOf(id))))

export const authorityKeyId = (id: Uint8Array): Extension =>
  extension(Oid.AUTHORITY_KEY_ID, false, toDer(new AuthorityKeyIdentifier({ keyIdentifier: new KeyIdentifier(bufferOf(id)) })))

/**
 * Encodes host names and IP addresses.
 *
 * @throws CaError CA_BAD_ARGUMENT for anything else
 */
export function subjectAltNames(hosts: readonly string[]): Extension {
  const names = hosts.map(
    (host) => new GeneralName(isIP(host) === 0 ? { dNSName: dnsName(host) } : { iPAddress: plainAddress(host) }),
  )
  return extension(Oid.SUBJECT_ALT_NAME, false, toDer(new SubjectAlternativeName(names)))
}

/** Converts a non-ASCII name to Punycode (xn--...), the only form that certificate parsers accept. */
function dnsName(host: string): string {
  const name = /^[!-~]+$/.test(host) ? host : domainToASCII(host)
  if (name === '') throw bad(`'${host}' is not a valid host name or IP address`)
  return name
}

/**
 * Normalizes an IPv6 address, because the library misreads those with an IPv4 suffix (::ffff:10.0.0.1). The zone is
 * dropped: it is local to one machine.
 */
function plainAddress(address: string): string {
  return isIP(address) === 4 ? address : new URL(`http://[${address.split('%')[0]}]`).hostname.slice(1, -1)
}

/**
 * Encodes Fabric's attribute extension. Names are sorted, so that equal attributes produce equal certificates.
 *
 * @throws CaError CA_BAD_ARGUMENT if a value is not a string, because Go chaincode could then read none of the
 * attributes
 */
export function fabricAttributes(attributes: Readonly<Record<string, string>>): Extension {
  for (const value of Object.values(attributes)) checkText(value)
  const attrs = Object.fromEntries(Object.entries(attributes).sort(([a], [b]) => (a < b ? -1 : 1)))
  return extension(Oid.FABRIC_ATTRIBUTES, false, utf8Bytes(JSON.stringify({ attrs })))
}

/** Validates input from untyped callers. */
function checkText(text: unknown): void {
  if (typeof text !== 'string') throw bad(`certificate fields must be strings, not ${typeof text} ${String(text)}`)
  if (!text.isWellFormed()) throw bad('a certificate field contains a lone surrogate')
}

function bad(message: string): CaError {
  return new CaError('CA_BAD_ARGUMENT', message)
}
