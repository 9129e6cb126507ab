// Estimates of the processor time that certificate work takes, in milliseconds on a server of today. They are computed from the bytes
// alone, so every node arrives at the same figures.

import { DerReader, Tag } from '../crypto/der-reader.ts'
import { type Certificate, Oid, type SubjectPublicKey } from './certificate-fields.ts'
import { type CertificateOutline, fastParseCertificate } from './fast-certificate-parser.ts'

/** The cost of one verification, by curve or key type. */
const VERIFICATION_MS: Readonly<Record<string, number>> = {
  [Oid.P256]: 0.15,
  [Oid.ED25519]: 0.2,
  '1.3.132.0.33': 0.4,
  '1.3.132.0.34': 1,
  '1.3.132.0.35': 2,
}
/** Heddle verifies nothing with other keys, but OpenSSL does in TLS, and its slowest keys take about this long. */
const UNKNOWN_KEY_MS = 10
/** RSA takes time in proportion to the length of the exponent, and to the square of the length of the modulus. */
const RSA_MS_PER_CUBIC_BYTE = 1.5e-7
/** The least that a possible issuer costs, whatever its key is. It covers hashing the certificate and following the issuer's chain. */
const ISSUER_MS = 0.5

/** The cost of the general ASN.1 library, for an element, for a byte of an object identifier, and for any byte. */
const ELEMENT_MS = 0.04
const OID_BYTE_MS = 0.004
const BYTE_MS = 0.0001
/** The library also looks for elements inside strings, which is cheaper than decoding them. */
const UNDECODED_SHARE = 0.25
/** The last arcs of the extensions below 2.5.29 that are decoded. */
const DECODED_EXTENSIONS: ReadonlySet<number> = new Set([14, 15, 17, 19, 30, 35, 37])
/** Comparing a name constraint with all the names that a certificate may have costs this share of parsing the constraint. */
const COMPARISON_SHARE = 0.125

/** Returns the cost of verifying one signature with a key. */
export function keyCost({ algorithm, curve, bits }: SubjectPublicKey): number {
  if (algorithm !== Oid.RSA) return VERIFICATION_MS[curve ?? algorithm] ?? UNKNOWN_KEY_MS
  const der = new DerReader(bits)
  const end = der.open(Tag.SEQUENCE, bits.length)
  const [modulus, exponent] = [der.content(Tag.INTEGER, end), der.content(Tag.INTEGER, end)]
  return der.failed ? UNKNOWN_KEY_MS : VERIFICATION_MS[Oid.P256]! + RSA_MS_PER_CUBIC_BYTE * modulus.length ** 2 * exponent.length
}

/** Returns the cost of trying a key as that of a certificate's issuer. */
export function issuerKeyCost(key: SubjectPublicKey): number {
  return Math.max(ISSUER_MS, keyCost(key))
}

/** Returns the cost of trying each of some CAs as the issuer of a certificate. A key that several of them have is tried once. */
export function issuerCost(authorities: readonly Certificate[]): number {
  const keys = new Map(authorities.map(({ publicKey }) => [Buffer.from(publicKey.spki).toString('latin1'), publicKey]))
  return sum(keys.values(), (key) => issuerKeyCost(key) - ISSUER_MS) + authorities.length * ISSUER_MS
}

/** Returns the cost of comparing the names of a certificate with the constraints of some CAs. It is 0 only if they have none. */
export function constraintCost(authorities: readonly Certificate[]): number {
  return COMPARISON_SHARE * sum(authorities, (each) => extensionCost(each, Oid.NAME_CONSTRAINTS))
}

/**
 * Returns the cost of parsing a certificate, which is 0 for the usual form.
 *
 * @param isConstrained whether a CA has name constraints, so that the certificate's alternative names are parsed too
 */
export function parseCost(outline: CertificateOutline, isConstrained: boolean): number {
  const parsed = fastParseCertificate(outline)
  if (parsed === undefined) return libraryCost(outline.raw)
  return extensionCost(parsed, Oid.NAME_CONSTRAINTS) + (isConstrained ? extensionCost(parsed, Oid.SUBJECT_ALT_NAME) : 0)
}

function extensionCost({ extensions }: Certificate, id: string): number {
  const extension = extensions.get(id)
  return extension === undefined ? 0 : libraryCost(extension.value)
}

/**
 * Returns the cost of parsing bytes with the general ASN.1 library. The library works through BER and malformed input before it
 * rejects them, so this counts whatever could be an element, where `DerReader` would stop.
 */
export function libraryCost(bytes: Uint8Array): number {
  let cost = bytes.length * BYTE_MS
  let isDecoded = false
  /**
   * Counts the elements that start before `until`, and returns the offset after them, or infinity where the library gives up. The
   * library lets an element run past its parent, up to `limit`, which is the end of the enclosing string.
   */
  const count = (from: number, until: number, limit: number, depth: number, share: number): number => {
    let [at, end] = [from, Math.min(until, limit)]
    while (at < end) {
      const { tag, start, length } = headerAt(bytes, at)
      cost += share * ELEMENT_MS
      at = start
      // The content of these two simply follows, as if it belonged to the parent.
      if (length === undefined) end = limit
      if (length === undefined || (tag & ~CONSTRUCTED) === END_OF_CONTENT) continue
      const stop = start + length
      if (stop > limit || depth > MAX_LIBRARY_DEPTH) return Number.POSITIVE_INFINITY
      if (OID_TAGS.has(tag & ~CONSTRUCTED)) {
        cost += length * OID_BYTE_MS
        isDecoded = bytes[start] === 0x55 && bytes[start + 1] === 0x1d && DECODED_EXTENSIONS.has(bytes[start + 2]!)
      }
      if (tag === Tag.OCTET_STRING || tag === Tag.BIT_STRING) {
        // The library tries to read one element from a string. The first byte of a bit string counts its unused bits.
        const first = tag === Tag.BIT_STRING ? start + 1 : start
        count(first, first + 1, stop, depth + 1, isDecoded ? share : UNDECODED_SHARE)
      }
      at = (tag & CONSTRUCTED) === 0 ? stop : count(start, stop, limit, depth + 1, share)
    }
    return at
  }
  count(0, bytes.length, bytes.length, 0, 1)
  return cost
}

const CONSTRUCTED = 0x20
const END_OF_CONTENT = 0
const LONG_TAG = 0x1f
const INDEFINITE_LENGTH = 0x80
/** Absolute and relative object identifiers, and a tag in the long form, which may stand for either. */
const OID_TAGS: ReadonlySet<number> = new Set([Tag.OBJECT_IDENTIFIER, 0x0d, LONG_TAG])
/** The nesting at which the library gives up. */
const MAX_LIBRARY_DEPTH = 100

/** Reads the tag and the length of a BER element. The length is undefined if it is indefinite, and may point beyond the bytes. */
function headerAt(bytes: Uint8Array, at: number): { readonly tag: number; readonly start: number; readonly length?: number } {
  const tag = bytes[at]!
  let start = at + 1
  if ((tag & LONG_TAG) === LONG_TAG) while (bytes[start++]! >= 0x80);
  const first = bytes[start++] ?? 0
  if (first === INDEFINITE_LENGTH) return { tag, start }
  if (first < 0x80) return { tag, start, length: first }
  let length = 0
  for (let count = first - 0x80; count > 0; count--) length = length * 256 + (bytes[start++] ?? 0)
  return { tag, start, length }
}

export function sum<T>(items: Iterable<T>, amountOf: (item: T) => number): number {
  let total = 0
  for (const item of items) total += amountOf(item)
  return total
}
