import { encodePem } from '@heddle/api/internal/model/pem'
import { privateKeyFromPem } from '../crypto/private-key.ts'
import { type CryptoChoice, cryptoProvider } from '../crypto/providers.ts'
import { signingRequest } from './signing-request.ts'

/** A new key and a CSR for it. */
export interface NewKey {
  /** PKCS#8 PEM. */
  readonly privateKey: string
  /** A PKCS#10 CSR (PEM) that contains only the subject. */
  readonly request: string
}

/**
 * Generates a P-256 key and a CSR for it.
 *
 * @param name a common name, or the `subject` of the certificate to renew, because some CAs take the subject from the CSR
 */
export function newKeyFor(name: string | Uint8Array, crypto?: CryptoChoice): NewKey {
  const provider = cryptoProvider(crypto)
  const key = provider.generateKeyPair()
  return {
    privateKey: encodePem('PRIVATE KEY', provider.exportPrivateKey(key)),
    request: signingRequest(name, key, provider),
  }
}

/**
 * Creates a CSR for an existing key (PEM, PKCS#8 or SEC 1).
 *
 * @throws CryptoError CRYPTO_BAD_KEY
 */
export function requestFor(name: string | Uint8Array, privateKey: string, crypto?: CryptoChoice): string {
  const provider = cryptoProvider(crypto)
  return signingRequest(name, provider.importPrivateKey(privateKeyFromPem(privateKey)), provider)
}

/**
 * Returns a function that signs with a key (PEM, PKCS#8 or SEC 1), using ECDSA on P-256 with SHA-256, DER and low S.
 * @throws CryptoError CRYPTO_BAD_KEY
 */
export function signerOfKey(privateKey: string, crypto?: CryptoChoice): (message: Uint8Array) => Uint8Array {
  const provider = cryptoProvider(crypto)
  const key = provider.importPrivateKey(privateKeyFromPem(privateKey))
  return (message) => provider.sign(key, message)
}
