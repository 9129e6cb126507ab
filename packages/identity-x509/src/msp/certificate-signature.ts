import { createPublicKey, type KeyObject, verify } from 'node:crypto'
import type { CryptoProvider, PublicKey } from '@heddle/api/identity'
import { CryptoError, toLowS } from '@heddle/api/identity'
import { isStrictSignature } from '@heddle/api/internal/model/der-signature'
import { ECDSASigValue } from '@peculiar/asn1-ecc'
import { bufferOf, bytesOf, parseDer, toDer } from '../crypto/asn1.ts'
import { Tag } from '../crypto/der-reader.ts'
import { derElement } from '../crypto/der-writer.ts'
import { holdsWithSmallOrder } from '../crypto/ed25519-small-order.ts'
import { type Certificate, Oid, type SubjectPublicKey } from './certificate.ts'
import { certificateOutline } from './fast-certificate-parser.ts'
import { checkImportable } from './importable-key.ts'
import { isUnpadded, scalarsOf } from './lax-signature.ts'

/**
 * The signature algorithms allowed in certificates and revocation lists, with the key type that each requires. SHA-1 is
 * rejected, as in Go.
 */
const ALGORITHMS: Readonly<Record<string, { readonly key: string; readonly hash: string | null }>> = {
  [Oid.ECDSA_SHA256]: { key: Oid.EC_PUBLIC_KEY, hash: 'sha256' },
  '1.2.840.10045.4.3.3': { key: Oid.EC_PUBLIC_KEY, hash: 'sha384' },
  '1.2.840.10045.4.3.4': { key: Oid.EC_PUBLIC_KEY, hash: 'sha512' },
  '1.2.840.113549.1.1.11': { key: Oid.RSA, hash: 'sha256' },
  '1.2.840.113549.1.1.12': { key: Oid.RSA, hash: 'sha384' },
  '1.2.840.113549.1.1.13': { key: Oid.RSA, hash: 'sha512' },
  [Oid.ED25519]: { key: Oid.ED25519, hash: null },
}

/** The group orders of the supported curves. */
export const ORDERS: Readonly<Record<string, bigint>> = {
  '1.3.132.0.33': 0xffffffffffffffffffffffffffff16a2e0b8f03e13dd29455c5c2a3dn,
  [Oid.P256]: 0xffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551n,
  '1.3.132.0.34': 0xffffffffffffffffffffffffffffffffffffffffffffffffc7634d81f4372ddf581a0db248b0a77aecec196accc52973n,
  '1.3.132.0.35':
    0x01fffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffa51868783bf2f966b7fcc0148f709a5d03bb5c9b8899c47aebb6fb71e91386409n,
}

const imported = new WeakMap<SubjectPublicKey, Map<string, PublicKey | KeyObject>>()

/** Returns the result of `load`, cached per key and `kind`. */
export function keyFor<K extends PublicKey | KeyObject>(key: SubjectPublicKey, kind: string, load: () => K): K {
  let known = imported.get(key)
  if (known === undefined) {
    known = new Map()
    imported.set(key, known)
  }
  const found = known.get(kind) as K | undefined
  if (found !== undefined) return found
  const loaded = load()
  known.set(kind, loaded)
  return loaded
}

/** Returns whether the algorithm is ECDSA, with any hash. */
export function isEcdsaSignature(algorithm: string): boolean {
  return algorithm.startsWith('1.2.840.10045.4.')
}

/** Imports an ECDSA P-256 key into the provider. Throws CRYPTO_BAD_KEY for any other key. */
export function p256KeyOf(key: SubjectPublicKey, crypto: CryptoProvider): PublicKey {
  if (key.algorithm !== Oid.EC_PUBLIC_KEY || key.curve !== Oid.P256)
    throw new CryptoError('CRYPTO_BAD_KEY', 'not a P-256 key', { algorithm: key.algorithm, curve: key.curve })
  return keyFor(key, crypto.name, () => crypto.importPublicKey(key.bits))
}

/** A certificate, a revocation list or a certificate request. */
export interface Signed {
  readonly tbs: Uint8Array
  readonly signatureAlgorithm: string
  readonly signature: Uint8Array
}

/** Returns whether a key is supported and of the type that a signature's algorithm requires. */
export function mayHaveSigned(key: SubjectPublicKey, { signatureAlgorithm }: Signed): boolean {
  if (ALGORITHMS[signatureAlgorithm]?.key !== key.algorithm) return false
  return key.algorithm !== Oid.EC_PUBLIC_KEY || ORDERS[key.curve ?? ''] !== undefined
}

/**
 * Returns whether `signed` has a valid signature by a CA's key. High S is allowed, because OpenSSL-based CAs produce it
 * half the time and Fabric normalizes it on reading. A CA may use another curve, RSA or Ed25519, which are verified
 * with node:crypto.
 */
export function verifySignedBy(signed: Signed, key: SubjectPublicKey, crypto: CryptoProvider): boolean {
  if (!mayHaveSigned(key, signed)) return false
  const { hash } = ALGORITHMS[signed.signatureAlgorithm]!
  try {
    if (key.curve === Oid.P256 && hash === 'sha256') {
      if (!isStrictSignature(signed.signature)) return false
      return crypto.verify(p256KeyOf(key, crypto), signed.tbs, toLowS(signed.signature))
    }
    return verify(hash, signed.tbs, cachedKeyObject(key), signed.signature) || holdsOnlyInGo(signed, key)
  } catch {
    return false
  }
}

function holdsOnlyInGo({ tbs, signature }: Signed, key: SubjectPublicKey): boolean {
  return key.algorithm === Oid.ED25519 && holdsWithSmallOrder(key.bits, tbs, signature)
}

/** Like {@link verifySignedBy}, but only a P-256 key, which is fast, is used on the event loop. */
export async function verifySignedByOffLoop(signed: Signed, key: SubjectPublicKey, crypto: CryptoProvider): Promise<boolean> {
  if (key.curve === Oid.P256 || !mayHaveSigned(key, signed)) return verifySignedBy(signed, key, crypto)
  try {
    const { hash } = ALGORITHMS[signed.signatureAlgorithm]!
    return (await verifyOffLoop(hash, signed.tbs, cachedKeyObject(key), signed.signature)) || holdsOnlyInGo(signed, key)
  } catch {
    return false
  }
}

/** Verifies a signature on the libuv thread pool. */
export function verifyOffLoop(
  hash: string | null,
  message: Uint8Array,
  key: Parameters<typeof verify>[2],
  signature: Uint8Array,
): Promise<boolean> {
  return new Promise((resolve, reject) => {
    verify(hash, message, key, signature, (error, verdict) => (error === null ? resolve(verdict) : reject(error)))
  })
}

function cachedKeyObject(key: SubjectPublicKey): KeyObject {
  return keyFor(key, 'node:crypto', () => keyObjectOf(key))
}

/** Imports a key into node:crypto. Throws if its type is unknown, if OpenSSL rejects it, or if it is a point in a form that Go does not read. */
export function keyObjectOf(key: SubjectPublicKey): KeyObject {
  checkImportable(key)
  return createPublicKey({ key: Buffer.from(key.spki), format: 'der', type: 'spki' })
}

/**
 * Returns the certificate with its signature normalized to low S, which is the form that Fabric compares and hashes. It
 * returns the same object if S is already low. `signer` is the issuer's key.
 */
export function withLowS(certificate: Certificate, signer: SubjectPublicKey): Certificate {
  const order = ORDERS[signer.curve ?? '']
  if (order === undefined || !isEcdsaSignature(certificate.signatureAlgorithm)) return certificate
  const low = lowSignature(certificate.signature, signer.curve === Oid.P256, order)
  if (low === certificate.signature) return certificate
  const { outerAlgorithm } = certificateOutline(certificate.raw)!
  const bits = derElement(Tag.BIT_STRING, Uint8Array.of(0), low)
  return { ...certificate, raw: derElement(Tag.SEQUENCE, certificate.tbs, outerAlgorithm, bits), signature: low }
}

/** Returns whether {@link withLowS} could turn one certificate into the other, with a signer on any curve. */
export function isSameApartFromS(a: Signed, b: Signed): boolean {
  if (Buffer.compare(a.tbs, b.tbs) !== 0) return false
  if (Buffer.compare(a.signature, b.signature) === 0) return true
  const [first, second] = [a, b].map(({ signature }) => (isUnpadded(signature) ? scalarsOf(signature) : undefined))
  return first !== undefined && first[0] === second?.[0] && Object.values(ORDERS).includes(first[1] + second[1])
}

/** Returns an ECDSA signature in DER with a low S, on the curve of the given order. */
export function lowSignature(signature: Uint8Array, isP256: boolean, order: bigint): Uint8Array {
  if (isP256 && isStrictSignature(signature)) return toLowS(signature)
  const parsed = parseDer(signature, ECDSASigValue, 'signature')
  const s = BigInt(`0x${Buffer.from(bytesOf(parsed.s)).toString('hex')}`)
  if (s <= order / 2n) return signature
  const digits = (order - s).toString(16)
  // Pad to an even number of digits, and prepend a zero byte if the sign bit is set.
  const hex = digits.length % 2 === 1 ? `0${digits}` : digits >= '8' ? `00${digits}` : digits
  parsed.s = bufferOf(Buffer.from(hex, 'hex'))
  return toDer(parsed)
}
