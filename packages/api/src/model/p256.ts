import { concatBytes, equalBytes, fromHex } from './bytes.ts'
import { CryptoError } from './crypto-error.ts'

/** Group order n of P-256 (FIPS 186-5, D.1.2.3), big-endian. */
export const ORDER = fromHex('ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551')

/** Floor of n / 2: the largest s of a low-S signature. */
export const HALF_ORDER = fromHex('7fffffff800000007fffffffffffffffde737d56d38bcf4279dce5617e3192a8')

// All P-256 keys have the same length, so their DER prefixes are constant. The verification threads therefore need no
// ASN.1 library.
const ALGORITHM = '301306072a8648ce3d020106082a8648ce3d030107'
/** A SubjectPublicKeyInfo up to the point. */
export const SPKI = fromHex(`3059${ALGORITHM}034200`)
const PKCS8 = fromHex(`308187020100${ALGORITHM}046d306b0201010420`)
const PKCS8_POINT = fromHex('a144034200')
const PKCS8_WITHOUT_POINT = fromHex(`3041020100${ALGORITHM}042730250201010420`)

export function badKey(reason: string): CryptoError {
  return new CryptoError('CRYPTO_BAD_KEY', `not a P-256 key: ${reason}`, { reason })
}

/**
 * Throws CRYPTO_BAD_KEY unless the bytes have the form of an uncompressed point. The provider checks whether it is on
 * the curve.
 */
export function checkPointShape(point: Uint8Array): void {
  if (point.length !== 65) throw badKey(`a point has 65 bytes, not ${point.length}`)
  if (point[0] !== 4) throw badKey('the point is not in uncompressed form')
}

/** Encodes an uncompressed point as a SubjectPublicKeyInfo. */
export function encodeSpki(point: Uint8Array): Uint8Array {
  return concatBytes(SPKI, point)
}

/** Encodes a scalar and its optional public point as PKCS#8, in the form that OpenSSL and Go's crypto/x509 write. */
export function encodePkcs8(scalar: Uint8Array, point?: Uint8Array): Uint8Array {
  return point === undefined ? concatBytes(PKCS8_WITHOUT_POINT, scalar) : concatBytes(PKCS8, scalar, PKCS8_POINT, point)
}

/**
 * Decodes PKCS#8 in the form of `encodePkcs8` into the private scalar (32 bytes, 1 to n − 1) and the point.
 * `normalizePrivateKey` converts other forms.
 *
 * @throws CryptoError CRYPTO_BAD_KEY
 */
export function decodePkcs8(pkcs8: Uint8Array): { readonly scalar: Uint8Array; readonly point: Uint8Array | undefined } {
  const complete = isNormalPkcs8(pkcs8)
  if (!complete && (pkcs8.length !== PKCS8_WITHOUT_POINT.length + 32 || !startsWith(pkcs8, PKCS8_WITHOUT_POINT)))
    throw badKey('it is not PKCS#8 in the form that OpenSSL writes')
  const start = complete ? PKCS8.length : PKCS8_WITHOUT_POINT.length
  const scalar = pkcs8.subarray(start, start + 32)
  if (!isScalar(scalar, 0, 32)) throw badKey('the private scalar is out of range')
  const point = complete ? pkcs8.subarray(start + 32 + PKCS8_POINT.length) : undefined
  if (point !== undefined) checkPointShape(point)
  return { scalar, point }
}

/** Returns whether the bytes have the form of `encodePkcs8`, including the point. */
export function isNormalPkcs8(pkcs8: Uint8Array): boolean {
  const pointAt = PKCS8.length + 32
  return (
    pkcs8.length === pointAt + PKCS8_POINT.length + 65 &&
    startsWith(pkcs8, PKCS8) &&
    startsWith(pkcs8.subarray(pointAt), PKCS8_POINT)
  )
}

function startsWith(bytes: Uint8Array, prefix: Uint8Array): boolean {
  return equalBytes(bytes.subarray(0, prefix.length), prefix)
}

/** Returns whether the big-endian number at `start` (at most 32 bytes) is from 1 to n − 1. */
export function isScalar(bytes: Uint8Array, start: number, length: number): boolean {
  let zero = true
  for (let i = 0; i < length && zero; i++) zero = bytes[start + i] === 0
  if (zero) return false
  return length < 32 || compare32(bytes, start, ORDER) < 0
}

/** Compares 32 big-endian bytes at `start` with 32 bytes. */
export function compare32(bytes: Uint8Array, start: number, other: Uint8Array): number {
  for (let i = 0; i < 32; i++) {
    const difference = bytes[start + i]! - other[i]!
    if (difference !== 0) return difference
  }
  return 0
}

/** Throws if the public point in a PKCS#8 structure does not match its scalar. */
export function checkSamePoint(stated: Uint8Array | undefined, actual: Uint8Array): void {
  if (stated !== undefined && !equalBytes(stated, actual)) throw badKey('its public key does not match the private scalar')
}
