import { encodePem } from '@heddle/api/internal/model/pem'
import { privateKeyFromPem } from '../crypto/private-key.ts'
import type { CryptoChoice } from '../crypto/providers.ts'
import { newSigningKey, signingKey } from './signing-key.ts'
import { signingRequest } from './signing-request.ts'

/** A new key and a CSR for it. */
export interface NewKey {
  /** PKCS#8 PEM. */
  readonly privateKey: string
  /** A PKCS#10 CSR (PEM) that contains only the subject. */
  readonly request: string
}

/**
 * Generates a key and a CSR for it.
 *
 * @param name a common name, or the `subject` of the certificate to renew, because some CAs take the subject from the CSR
 * @param keyType for a renewal, the `keyType` of the certificate. Default: `p256`.
 * @throws CryptoError CRYPTO_BAD_KEY for an unknown type
 */
export function newKeyFor(name: string | Uint8Array, crypto?: CryptoChoice, keyType?: string): NewKey {
  const key = newSigningKey(keyType, crypto)
  return { privateKey: encodePem('PRIVATE KEY', key.pkcs8), request: signingRequest(name, key) }
}

/**
 * Creates a CSR for an existing key (PEM, PKCS#8 or SEC 1).
 *
 * @throws CryptoError CRYPTO_BAD_KEY
 */
export function requestFor(name: string | Uint8Array, privateKey: string, crypto?: CryptoChoice): string {
  return signingRequest(name, signingKey(privateKeyFromPem(privateKey), crypto))
}

/**
 * Returns a function that signs with a key (PEM, PKCS#8 or SEC 1) as Fabric does. ECDSA uses SHA-256, DER and low S, and Ed25519 signs
 * the whole message.
 *
 * @throws CryptoError CRYPTO_BAD_KEY
 */
export function signerOfKey(privateKey: string, crypto?: CryptoChoice): (message: Uint8Array) => Uint8Array {
  return signingKey(privateKeyFromPem(privateKey), crypto).sign
}
