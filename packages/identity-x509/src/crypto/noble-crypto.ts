import type { CryptoProvider, PrivateKey, PublicKey } from '@heddle/api/identity'
import { CryptoError } from '@heddle/api/internal/model/crypto-error'
import { compactSignature, encodeSignature, isCanonicalSignature } from '@heddle/api/internal/model/der-signature'
import { checkPointShape, checkSamePoint, decodePkcs8, encodePkcs8 } from '@heddle/api/internal/model/p256'
import { p256 } from '@noble/curves/nist.js'
import { sha256 } from '@noble/hashes/sha2.js'

const NAME = 'noble'

class NoblePublicKey implements PublicKey {
  readonly provider = NAME
  readonly raw: Uint8Array

  constructor(raw: Uint8Array) {
    this.raw = raw
  }
}

/** A registered symbol, because an identity plugin may import the key with its own copy of this package. */
const SCALAR: unique symbol = Symbol.for('@heddle/core/1/noble-scalar') as never

class NoblePrivateKey implements PrivateKey {
  readonly provider = NAME
  readonly publicKey: NoblePublicKey
  readonly [SCALAR]: Uint8Array

  constructor(publicKey: NoblePublicKey, scalar: Uint8Array) {
    this.publicKey = publicKey
    this[SCALAR] = scalar
    // Hide the scalar from logging and inspection.
    Object.defineProperty(this, SCALAR, { enumerable: false })
  }
}

function foreignKeyError({ provider }: PublicKey | PrivateKey): Error {
  return new CryptoError('CRYPTO_FOREIGN_KEY', `a key of ${provider} was given to ${NAME}`, { provider })
}

function scalarOf(key: PrivateKey): Uint8Array {
  const scalar = (key as Partial<NoblePrivateKey>)[SCALAR]
  if (scalar === undefined) throw foreignKeyError(key)
  return scalar
}

function fromScalar(scalar: Uint8Array): NoblePrivateKey {
  const copy = Uint8Array.from(scalar)
  return new NoblePrivateKey(new NoblePublicKey(p256.getPublicKey(copy, false)), copy)
}

/**
 * ECDSA in JavaScript, using the audited @noble/curves. It works without OpenSSL and is deterministic (RFC 6979): the
 * same key and message always give the same signature.
 */
export const nobleCrypto: CryptoProvider = {
  name: NAME,
  generateKeyPair() {
    return fromScalar(p256.utils.randomSecretKey())
  },
  importPublicKey(point) {
    checkPointShape(point)
    try {
      p256.Point.fromBytes(point).assertValidity()
    } catch (error) {
      throw new CryptoError('CRYPTO_BAD_KEY', 'not a P-256 key: the point is not on the curve', {}, { cause: error })
    }
    return new NoblePublicKey(Uint8Array.from(point))
  },
  importPrivateKey(pkcs8) {
    const { scalar, point } = decodePkcs8(pkcs8)
    const key = fromScalar(scalar)
    checkSamePoint(point, key.publicKey.raw)
    return key
  },
  exportPrivateKey(key) {
    return encodePkcs8(scalarOf(key), key.publicKey.raw)
  },
  sign(key, message) {
    return encodeSignature(p256.sign(sha256(message), scalarOf(key), { prehash: false, lowS: true, format: 'compact' }))
  },
  verify(key, message, signature) {
    if (!isCanonicalSignature(signature)) return false
    if (key.provider !== NAME) throw foreignKeyError(key)
    return p256.verify(compactSignature(signature), sha256(message), key.raw, { prehash: false, lowS: true, format: 'compact' })
  },
}
