import { MAX_CRL_ELEMENTS, MAX_DER_BYTES } from '@heddle/api/internal/model/protocol-limits'
import { DerReader, Tag } from '../crypto/der-reader.ts'
import { Oid } from './certificate-fields.ts'
import {
  hex,
  isSerialNumber,
  parseAlgorithm,
  parseAuthorityKeyId,
  parseExtensions,
  parseName,
} from './fast-certificate-parser.ts'

/**
 * A parsed certificate revocation list (RFC 5280, 5). Its times are ignored: a list takes effect with the channel
 * config that contains it.
 */
export interface RevocationList {
  readonly raw: Uint8Array
  readonly tbs: Uint8Array
  readonly signatureAlgorithm: string
  readonly signature: Uint8Array
  /** Hex serial numbers, as in `Certificate.serialNumber`. */
  readonly revoked: ReadonlySet<string>
  readonly authorityKeyId: Uint8Array | undefined
  /** Whether the list has an authority key identifier extension, even one without a key identifier. */
  readonly hasAuthorityKeyExtension: boolean
}

const EXTENSIONS = 0xa0

/**
 * Parses a list in the form that CAs usually issue. The result equals that of `readRevocationList` but takes a
 * hundredth of the time. Returns undefined for any other form, valid or not.
 */
export function fastParseRevocationList(raw: Uint8Array, { hasLimits = true } = {}): RevocationList | undefined {
  if (hasLimits && raw.length > MAX_DER_BYTES) return undefined
  const der = new DerReader(raw)
  const end = der.open(Tag.SEQUENCE, raw.length)
  const start = der.at
  const tbsEnd = der.open(Tag.SEQUENCE, end)
  const version = der.content(Tag.INTEGER, tbsEnd)
  if (version.length !== 1 || version[0] !== 1) der.fail()
  const algorithm = der.element(Tag.SEQUENCE, tbsEnd)
  const issuer = der.element(Tag.SEQUENCE, tbsEnd)
  der.time(tbsEnd)
  der.time(tbsEnd)
  const entries = der.at
  const revoked = new Set<string>()
  let elements = 0
  if (der.peek(tbsEnd) === Tag.SEQUENCE) elements = readEntries(der, tbsEnd, revoked)
  // Add an upper bound for the elements outside the entries. Each takes at least two bytes.
  elements += (raw.length - (der.at - entries)) / 2
  const extensionsEnd = der.peek(tbsEnd) === EXTENSIONS ? der.open(EXTENSIONS, tbsEnd) : undefined
  const extensions = extensionsEnd === undefined ? undefined : parseExtensions(der, extensionsEnd)
  der.close(tbsEnd)
  const outerAlgorithm = der.element(Tag.SEQUENCE, end)
  const signature = der.bits(end)
  der.close(raw.length)
  if (der.failed || end !== raw.length || (hasLimits && elements > MAX_CRL_ELEMENTS)) return undefined
  const signatureAlgorithm = parseAlgorithm(outerAlgorithm)?.algorithm
  if (signatureAlgorithm === undefined || parseAlgorithm(algorithm) === undefined || parseName(issuer) === undefined)
    return undefined
  const authority = extensions?.get(Oid.AUTHORITY_KEY_ID)
  const authorityKeyId = authority && parseAuthorityKeyId(authority.value)
  if (authority !== undefined && authorityKeyId === undefined) return undefined
  const hasAuthorityKeyExtension = authority !== undefined
  return {
    raw,
    tbs: raw.subarray(start, tbsEnd),
    signatureAlgorithm,
    signature,
    revoked,
    authorityKeyId,
    hasAuthorityKeyExtension,
  }
}

/** Adds the serial numbers to `revoked`, and returns an upper bound on the number of ASN.1 elements in the entries. */
function readEntries(der: DerReader, limit: number, revoked: Set<string>): number {
  const end = der.open(Tag.SEQUENCE, limit)
  let elements = 1
  if (der.at === end) der.fail()
  while (der.at < end) {
    const entryEnd = der.open(Tag.SEQUENCE, end)
    const serialNumber = der.content(Tag.INTEGER, entryEnd)
    if (!isSerialNumber(serialNumber)) der.fail()
    der.time(entryEnd)
    elements += 3 + (entryEnd - der.at) / 2
    if (der.at < entryEnd) parseExtensions(der, entryEnd)
    der.close(entryEnd)
    revoked.add(hex(serialNumber))
  }
  return elements
}
