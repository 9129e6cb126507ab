import { isAscii, isUtf8 } from 'node:buffer'
import { DerReader, Tag } from '../crypto/der-reader.ts'
import { type Certificate, type Extension, Oid, type SubjectPublicKey } from './certificate-fields.ts'
import type { DistinguishedName } from './distinguished-name.ts'

/** The top-level fields of a certificate, undecoded unless stated otherwise. */
export interface CertificateOutline {
  readonly raw: Uint8Array
  readonly tbs: Uint8Array
  readonly version: Uint8Array | undefined
  readonly serialNumber: Uint8Array
  /** The signature algorithm inside the signed part. */
  readonly algorithm: Uint8Array
  readonly issuer: Uint8Array
  readonly validity: Uint8Array
  readonly subject: Uint8Array
  readonly spki: Uint8Array
  /** The fields after the key: the obsolete unique identifiers and the extensions. */
  readonly rest: Uint8Array
  /** The signature algorithm outside the signed part. */
  readonly outerAlgorithm: Uint8Array
  /** The object identifier of `outerAlgorithm`, without its parameters. Empty if an arc is too large. */
  readonly signatureAlgorithm: string
  readonly signature: Uint8Array
}

const VERSION = 0xa0
const EXTENSIONS = 0xa3
/** `[0] INTEGER 2`: version 3. */
const VERSION_3 = Uint8Array.of(VERSION, 3, Tag.INTEGER, 1, 2)

/**
 * Locates the top-level fields of a certificate, which takes microseconds. Returns undefined if the outer structure is
 * malformed. Every certificate that `readCertificate` accepts has an outline.
 */
export function certificateOutline(raw: Uint8Array): CertificateOutline | undefined {
  const der = new DerReader(raw)
  const end = der.open(Tag.SEQUENCE, raw.length)
  const start = der.at
  const tbsEnd = der.open(Tag.SEQUENCE, end)
  const version = der.peek(tbsEnd) === VERSION ? der.element(VERSION, tbsEnd) : undefined
  const serialNumber = der.content(Tag.INTEGER, tbsEnd)
  const algorithm = der.element(Tag.SEQUENCE, tbsEnd)
  const issuer = der.element(Tag.SEQUENCE, tbsEnd)
  const validity = der.element(Tag.SEQUENCE, tbsEnd)
  const subject = der.element(Tag.SEQUENCE, tbsEnd)
  const spki = der.element(Tag.SEQUENCE, tbsEnd)
  const rest = raw.subarray(der.at, tbsEnd)
  if (!der.failed) der.at = tbsEnd
  const outerAlgorithm = der.element(Tag.SEQUENCE, end)
  const signature = der.bits(end)
  der.close(end)
  if (der.failed || end !== raw.length) return undefined
  const algorithmReader = new DerReader(outerAlgorithm)
  const signatureAlgorithm = algorithmReader.objectIdentifier(algorithmReader.open(Tag.SEQUENCE, outerAlgorithm.length))
  const tbs = raw.subarray(start, tbsEnd)
  return {
    raw,
    tbs,
    version,
    serialNumber,
    algorithm,
    issuer,
    validity,
    subject,
    spki,
    rest,
    outerAlgorithm,
    signatureAlgorithm,
    signature,
  }
}

/** Parses an AlgorithmIdentifier whose parameters are absent, NULL or an object identifier. */
export function parseAlgorithm(
  element: Uint8Array,
): { readonly algorithm: string; readonly parameter: string | undefined } | undefined {
  const der = new DerReader(element)
  const end = der.open(Tag.SEQUENCE, element.length)
  const algorithm = der.objectIdentifier(end)
  const next = der.peek(end)
  const parameter = next === Tag.OBJECT_IDENTIFIER ? der.objectIdentifier(end) : undefined
  if (next === Tag.NULL) der.close(der.open(Tag.NULL, end))
  der.close(end)
  return der.failed ? undefined : { algorithm, parameter }
}

/** Parses a SubjectPublicKeyInfo. Returns undefined for an unusual form, which no supported member key has. */
export function parsePublicKey(spki: Uint8Array): SubjectPublicKey | undefined {
  const der = new DerReader(spki)
  const end = der.open(Tag.SEQUENCE, spki.length)
  const identifier = parseAlgorithm(der.element(Tag.SEQUENCE, end))
  const bits = der.bits(end)
  der.close(end)
  if (der.failed || identifier === undefined) return undefined
  const { algorithm, parameter } = identifier
  return { spki, algorithm, curve: algorithm === Oid.EC_PUBLIC_KEY ? parameter : undefined, bits }
}

/**
 * The size limit of the fast path. An ASN.1 element takes at least two bytes, and the library rejects certificates with
 * more than a thousand elements, including those in extensions.
 */
const MAX_FAST_PATH_BYTES = 2000

/**
 * Parses a certificate in the form that CAs usually issue. The result equals that of `readCertificate` but takes a
 * hundredth of the time. Returns undefined for any other form, valid or not.
 */
export function fastParseCertificate(outline: CertificateOutline): Certificate | undefined {
  const { raw, tbs, version, algorithm, outerAlgorithm, signatureAlgorithm, signature } = outline
  if (raw.length > MAX_FAST_PATH_BYTES || parseAlgorithm(outerAlgorithm) === undefined || version === undefined) return undefined
  if (Buffer.compare(version, VERSION_3) !== 0 || Buffer.compare(algorithm, outerAlgorithm) !== 0) return undefined
  if (!isSerialNumber(outline.serialNumber)) return undefined
  const issuer = parseName(outline.issuer)
  const subject = parseName(outline.subject)
  const publicKey = parsePublicKey(outline.spki)
  const extensions = extensionsOf(outline.rest)
  if (issuer === undefined || subject === undefined || publicKey === undefined || extensions === undefined) return undefined
  const fields = extensionFieldsOf(extensions)
  const validity = new DerReader(outline.validity)
  const end = validity.open(Tag.SEQUENCE, outline.validity.length)
  const notBefore = validity.time(end)
  const notAfter = validity.time(end)
  validity.close(end)
  if (fields === undefined || validity.failed) return undefined
  const serialNumber = hex(outline.serialNumber)
  return {
    raw,
    tbs,
    serialNumber,
    signatureAlgorithm,
    signature,
    issuer,
    subject,
    notBefore,
    notAfter,
    publicKey,
    extensions,
    ...fields,
  }
}

/** Returns whether the content of an INTEGER is a minimally encoded, non-negative serial number. */
export function isSerialNumber(content: Uint8Array): boolean {
  const first = content[0] ?? 0x80
  return first < 0x80 && (first !== 0 || content.length === 1 || content[1]! >= 0x80)
}

export function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('hex')
}

const COMMON_NAME = '2.5.4.3'
const ORGANIZATIONAL_UNIT = '2.5.4.11'

export function parseName(element: Uint8Array): DistinguishedName | undefined {
  const der = new DerReader(element)
  const end = der.open(Tag.SEQUENCE, element.length)
  let commonName = ''
  const organizationalUnits: string[] = []
  while (der.at < end) {
    const setEnd = der.open(Tag.SET, end)
    while (der.at < setEnd) {
      const partEnd = der.open(Tag.SEQUENCE, setEnd)
      const type = der.objectIdentifier(partEnd)
      const text = textOf(der, partEnd)
      der.close(partEnd)
      if (type === COMMON_NAME) commonName = text
      else if (type === ORGANIZATIONAL_UNIT) organizationalUnits.push(text)
    }
  }
  return der.failed ? undefined : { raw: element, commonName, organizationalUnits }
}

function textOf(der: DerReader, limit: number): string {
  const tag = der.peek(limit)
  if (tag !== Tag.UTF8_STRING && tag !== Tag.PRINTABLE_STRING && tag !== Tag.IA5_STRING) der.fail()
  const content = der.content(tag, limit)
  if (!(tag === Tag.UTF8_STRING ? isUtf8(content) : isAscii(content))) der.fail()
  return Buffer.from(content.buffer, content.byteOffset, content.byteLength).toString('utf8')
}

/** Parses the fields after the key, provided that they are only extensions. */
export function extensionsOf(rest: Uint8Array): Map<string, Extension> | undefined {
  if (rest.length === 0) return new Map()
  const der = new DerReader(rest)
  const end = der.open(EXTENSIONS, rest.length)
  const extensions = parseExtensions(der, end)
  der.close(rest.length)
  return der.failed ? undefined : extensions
}

/** Parses a non-empty list of extensions without duplicates. */
export function parseExtensions(der: DerReader, limit: number): Map<string, Extension> {
  const extensions = new Map<string, Extension>()
  const end = der.open(Tag.SEQUENCE, limit)
  if (der.at === end) der.fail()
  while (der.at < end) {
    const partEnd = der.open(Tag.SEQUENCE, end)
    const id = der.objectIdentifier(partEnd)
    const critical = der.flag(partEnd)
    const value = der.content(Tag.OCTET_STRING, partEnd)
    der.close(partEnd)
    if (extensions.has(id)) der.fail()
    extensions.set(id, { critical, value })
  }
  return extensions
}

/** Returns the keyIdentifier of an AuthorityKeyIdentifier that has no other fields. */
export function parseAuthorityKeyId(value: Uint8Array): Uint8Array | undefined {
  const der = new DerReader(value)
  const keyId = keyIdOf(der, value.length)
  der.close(value.length)
  return der.failed ? undefined : keyId
}

type ExtensionFields = Pick<
  Certificate,
  'isCA' | 'maxPathLength' | 'keyUsage' | 'extendedKeyUsage' | 'subjectKeyId' | 'authorityKeyId'
>

function extensionFieldsOf(extensions: ReadonlyMap<string, Extension>): ExtensionFields | undefined {
  const ders: DerReader[] = []
  const read = <T>(id: string, decode: (der: DerReader, end: number) => T): T | undefined => {
    const extension = extensions.get(id)
    if (extension === undefined) return undefined
    const der = new DerReader(extension.value)
    ders.push(der)
    const value = decode(der, extension.value.length)
    der.close(extension.value.length)
    return value
  }
  const constraints = read(Oid.BASIC_CONSTRAINTS, constraintsOf)
  const fields = {
    isCA: constraints?.isCA ?? false,
    maxPathLength: constraints?.maxPathLength,
    keyUsage: read(Oid.KEY_USAGE, usageOf),
    extendedKeyUsage: read(Oid.EXTENDED_KEY_USAGE, purposesOf),
    subjectKeyId: read(Oid.SUBJECT_KEY_ID, (der, end) => der.content(Tag.OCTET_STRING, end)),
    authorityKeyId: read(Oid.AUTHORITY_KEY_ID, keyIdOf),
  }
  return ders.some(({ failed }) => failed) ? undefined : fields
}

function constraintsOf(der: DerReader, limit: number): { isCA: boolean; maxPathLength: number | undefined } {
  const end = der.open(Tag.SEQUENCE, limit)
  const isCA = der.flag(end)
  let maxPathLength: number | undefined
  if (der.peek(end) === Tag.INTEGER) {
    const content = der.content(Tag.INTEGER, end)
    if (content.length !== 1 || content[0]! >= 0x80) der.fail()
    maxPathLength = content[0]
  }
  der.close(end)
  return { isCA, maxPathLength }
}

function usageOf(der: DerReader, limit: number): number {
  const content = der.content(Tag.BIT_STRING, limit)
  const [unused, low, high = 0] = content
  if (unused === undefined || low === undefined || unused > 7 || content.length > 3) return der.fail()
  const bits = (low << 8) | high
  let usage = 0
  // Bit 0 of the standard is the most significant bit of the first byte.
  for (let bit = 0; bit < Math.min(9, 8 * content.length - 8 - unused); bit++)
    if ((bits & (0x8000 >> bit)) !== 0) usage |= 1 << bit
  return usage
}

function purposesOf(der: DerReader, limit: number): string[] {
  const end = der.open(Tag.SEQUENCE, limit)
  const purposes: string[] = []
  while (der.at < end) purposes.push(der.objectIdentifier(end))
  return purposes
}

function keyIdOf(der: DerReader, limit: number): Uint8Array {
  const end = der.open(Tag.SEQUENCE, limit)
  const keyId = der.content(KEY_IDENTIFIER, end)
  der.close(end)
  return keyId
}

const KEY_IDENTIFIER = 0x80
