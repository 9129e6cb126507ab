import type { KeyObject } from 'node:crypto'
import type { PublicKey } from '@heddle/api/identity'
import { CryptoError } from '@heddle/api/identity'
import type { Awaitable } from '@heddle/api/utilities'
import { keyTypeOf } from '../crypto/key-types.ts'
import type { SubjectPublicKey } from './certificate.ts'
import { keyObjectOf } from './certificate-signature.ts'

/**
 * A way to sign with the key in a member's certificate. It replaces the built-in ones in an {@link X509IdentityProvider}, which then refuses
 * members with keys of another type. Certificates, roles and revocation work as before.
 */
export interface SignatureScheme {
  /** The type of the members' keys, such as `ml-dsa-44`. Give the plugin the capability `keyType` with the same value. */
  readonly keyType: string
  /** The size of the longest signature. Longer ones are invalid, and do not reach `verify`. */
  readonly maxSignatureBytes: number
  sign(privateKey: KeyObject, message: Uint8Array): Awaitable<Uint8Array>
  /** Must return false for a malformed signature, and not throw: an error halts the channel instead of invalidating a transaction. */
  verify(publicKey: KeyObject, message: Uint8Array, signature: Uint8Array): Awaitable<boolean>
}

/** The key of a member under a {@link SignatureScheme}. */
export class SchemeKey implements PublicKey {
  readonly provider: string
  /** The complete SubjectPublicKeyInfo. */
  readonly raw: Uint8Array
  private readonly scheme: SignatureScheme
  private readonly handle: KeyObject

  /** Throws if the key is not of the scheme's type. */
  constructor(key: SubjectPublicKey, scheme: SignatureScheme) {
    this.provider = scheme.keyType
    this.raw = key.spki
    this.scheme = scheme
    this.handle = keyObjectOf(key)
    if (keyTypeOf(this.handle) !== scheme.keyType)
      throw new CryptoError('CRYPTO_BAD_KEY', `not a key of the type ${scheme.keyType}`)
  }

  verify(message: Uint8Array, signature: Uint8Array): Awaitable<boolean> {
    return signature.length <= this.scheme.maxSignatureBytes && this.scheme.verify(this.handle, message, signature)
  }
}
