// Transient data never reaches the ledger, so a transaction with an idempotency key carries a digest of it, with which a repetition
// is compared. Every member can read the digest. To keep them from testing guesses, it is keyed with the client's private key: that is the one
// secret which all processes with the same certificate share.

import { createHmac, createPrivateKey } from 'node:crypto'
import { sha256Hex } from '@heddle/api/internal/model/sha256'
import { utf8Bytes } from '@heddle/api/internal/model/utf8'
import type { CallOptions, ClientIdentity, UserIdentity } from './options.ts'

/** By signer, so that an identity can be logged or copied. Undefined for a key that this process cannot read. */
const secrets = new WeakMap<object, string | undefined>()

/** Notes the key of a signer, given as PEM or as PKCS#8 DER, and returns the signer. */
export function withKey<Signer extends object>(signer: Signer, key: string | Uint8Array): Signer {
  try {
    const parsed = createPrivateKey(typeof key === 'string' ? key : { key: Buffer.from(key), format: 'der', type: 'pkcs8' })
    // This is the same however the key was stored.
    secrets.set(signer, parsed.export({ format: 'jwk' }).d)
  } catch {
    // The key is of a plugin's own scheme.
    secrets.set(signer, undefined)
  }
  return signer
}

/** Returns the digest of a call's transient data. It is empty if the key is in a device or a service. */
export function transientDigest(
  { signer, privateKey }: ClientIdentity & Partial<UserIdentity>,
  salt: Uint8Array,
  transient: CallOptions['transient'] = {},
): Uint8Array {
  if (signer !== undefined && privateKey !== undefined && !secrets.has(signer)) withKey(signer, privateKey)
  const secret = signer && secrets.get(signer)
  if (secret === undefined) return new Uint8Array(0)
  const entries = Object.keys(transient)
    .sort()
    .map((name) => [name, sha256Hex(bytesOf(transient[name]!))])
  return createHmac('sha256', secret)
    .update(JSON.stringify(['transient data', sha256Hex(salt), entries]))
    .digest()
}

export function bytesOf(value: string | Uint8Array): Uint8Array {
  return typeof value === 'string' ? utf8Bytes(value) : value
}
