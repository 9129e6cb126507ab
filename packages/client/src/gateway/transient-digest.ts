// Transient data never reaches the ledger, so a transaction with an idempotency key carries a digest of it, with which a repetition
// is compared. Every member can read the digest. To keep them from testing guesses, it depends on the client's private key: that is the one
// secret which all processes with the same certificate share.

import { sha256, sha256Hex } from '@heddle/api/internal/model/sha256'
import { utf8Bytes } from '@heddle/api/internal/model/utf8'
import type { CallOptions, ClientIdentity } from './options.ts'

/** For each signer whose key this process has, returns a hash of the key. It is kept apart, so that an identity can be logged or copied. */
export const signerSecrets = new WeakMap<object, () => Uint8Array | undefined>()

/** Returns the digest of a call's transient data. It is empty if the key is in a device or a service. */
export function transientDigest(
  { signer }: ClientIdentity,
  salt: Uint8Array,
  transient: CallOptions['transient'] = {},
): Uint8Array {
  const secret = signer && signerSecrets.get(signer)?.()
  if (secret === undefined) return new Uint8Array(0)
  const entries = Object.keys(transient)
    .sort()
    .map((name) => [name, sha256Hex(bytesOf(transient[name]!))])
  // Both parts have a fixed length, so one digest cannot be extended to another.
  return sha256(secret, sha256(salt, utf8Bytes(JSON.stringify(entries))))
}

export function bytesOf(value: string | Uint8Array): Uint8Array {
  return typeof value === 'string' ? utf8Bytes(value) : value
}
