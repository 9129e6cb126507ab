// Keys of any type in `key-types.ts`, for the signatures that X.509 itself needs: on certificates, CSRs and requests to a CA.

import { createPrivateKey, createPublicKey, sign, verify } from 'node:crypto'
import type { CryptoProvider } from '@heddle/api/identity'
import { encodeSpki, isNormalPkcs8 } from '@heddle/api/internal/model/p256'
import { generateKey, hashFor, keyTypeOf } from '../crypto/key-types.ts'
import { normalizePrivateKey } from '../crypto/private-key.ts'
import { type CryptoChoice, cryptoProvider } from '../crypto/providers.ts'
import { Oid, type SubjectPublicKey } from '../msp/certificate.ts'
import { keyObjectOf, lowSignature, ORDERS, p256KeyOf } from '../msp/certificate-signature.ts'
import { parsePublicKey } from '../msp/fast-certificate-parser.ts'

/** A private key. */
export interface SigningKey {
  readonly pkcs8: Uint8Array
  readonly publicKey: SubjectPublicKey
  /** Signs as X.509 does with such a key. For ECDSA, that is with SHA-256 and in DER, and S is low on the curves that Fabric knows. */
  sign(message: Uint8Array): Uint8Array
}

/** @throws CryptoError CRYPTO_BAD_KEY */
export function signingKey(given: Uint8Array, crypto?: CryptoChoice): SigningKey {
  const pkcs8 = normalizePrivateKey(given)
  const handle = isNormalPkcs8(pkcs8) ? undefined : createPrivateKey({ key: Buffer.from(pkcs8), format: 'der', type: 'pkcs8' })
  if (handle === undefined || keyTypeOf(handle) === 'p256') {
    const provider = cryptoProvider(crypto)
    const key = provider.importPrivateKey(pkcs8)
    return { pkcs8, publicKey: publicKeyFrom(key.publicKey.raw), sign: (message) => provider.sign(key, message) }
  }
  const publicKey = parsePublicKey(createPublicKey(handle).export({ format: 'der', type: 'spki' }))!
  const order = ORDERS[publicKey.curve ?? '']
  return {
    pkcs8,
    publicKey,
    sign(message) {
      const signature = sign(hashFor(handle), message, handle)
      return order === undefined ? signature : lowSignature(signature, false, order)
    },
  }
}

/** @throws CryptoError CRYPTO_BAD_KEY for an unknown type */
export function newSigningKey(type = 'p256', crypto?: CryptoChoice): SigningKey {
  const provider = cryptoProvider(crypto)
  return signingKey(type === 'p256' ? provider.exportPrivateKey(provider.generateKeyPair()) : generateKey(type), crypto)
}

/** Returns the public key for an uncompressed P-256 point, as an HSM gives it. */
export function publicKeyFrom(point: Uint8Array): SubjectPublicKey {
  return { spki: encodeSpki(point), algorithm: Oid.EC_PUBLIC_KEY, curve: Oid.P256, bits: point }
}

/** Returns the type of a public key, or undefined if Heddle cannot certify it. */
export function publicKeyType(key: SubjectPublicKey): string | undefined {
  try {
    return key.curve === Oid.P256 ? 'p256' : keyTypeOf(keyObjectOf(key))
  } catch {
    return undefined
  }
}

/** Returns the identifier of the algorithm with which a {@link SigningKey} signs. Apart from ECDSA, it is that of the key. */
export function signatureAlgorithmOf({ algorithm }: SubjectPublicKey): string {
  return algorithm === Oid.EC_PUBLIC_KEY ? Oid.ECDSA_SHA256 : algorithm
}

/** Verifies a signature of a {@link SigningKey}. Anyone may have chosen the key, so unknown types, which may be slow, verify nothing. */
export function hasSigned(key: SubjectPublicKey, message: Uint8Array, signature: Uint8Array, crypto: CryptoProvider): boolean {
  try {
    if (key.curve === Oid.P256) return crypto.verify(p256KeyOf(key, crypto), message, signature)
    const handle = keyObjectOf(key)
    return keyTypeOf(handle) !== undefined && verify(hashFor(handle), message, handle, signature)
  } catch {
    return false
  }
}
