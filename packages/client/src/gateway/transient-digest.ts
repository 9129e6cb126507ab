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
    .map((name) => [name, sha256Hex(comparable(transient[name]!))])
  // Both parts have a fixed length, so one digest cannot be extended to another.
  return sha256(secret, sha256(salt, utf8Bytes(JSON.stringify(entries))))
}

/**
 * Returns the bytes by which two calls compare an argument. Clients spell the same JSON differently, as in the order of its fields, or
 * with and without quotes around digits. A repetition that passed for another call would make its sender try a new key.
 */
export function comparable(value: string | Uint8Array): Uint8Array {
  const bytes = typeof value === 'string' ? utf8Bytes(value) : value
  const normalize = (_: string, member: unknown, context?: { source: string }): unknown => {
    if (typeof member === 'number') return /^-?\d+$/.test(context!.source) ? context!.source : String(member)
    if (typeof member !== 'object' || member === null || Array.isArray(member)) return member
    return Object.fromEntries(Object.entries(member).sort(([a], [b]) => (a < b ? -1 : 1)))
  }
  try {
    return utf8Bytes(JSON.stringify(JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes), normalize)))
  } catch {
    return bytes
  }
}
