import { MAX_METADATA_ENTRIES, MAX_PRIVATE_HASH_BYTES, MAX_RWSET_NAME_CHARS } from '@heddle/api/internal/model/protocol-limits'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { NsRwSet } from '@heddle/api/ledger'

/**
 * Returns the name of a limit if a read-write set has names, hashes or metadata larger than any simulation produces, which would cost
 * every peer many times their size. Fabric has none of these limits.
 */
export function* exceededRwSetLimit({ namespace, kv, collections }: NsRwSet): Steps<string | undefined> {
  if (namespace.length > MAX_RWSET_NAME_CHARS) return 'MAX_RWSET_NAME_CHARS'
  if (kv.metadataWrites.length > 0 && (yield* some(kv.metadataWrites, hasManyEntries))) return 'MAX_METADATA_ENTRIES'
  for (const { name, hashed } of collections) {
    const { hashedReads, hashedWrites, metadataWrites } = hashed
    if (name.length > MAX_RWSET_NAME_CHARS) return 'MAX_RWSET_NAME_CHARS'
    if (yield* some(metadataWrites, hasManyEntries)) return 'MAX_METADATA_ENTRIES'
    if (
      (yield* some(hashedReads, hasLongKey)) ||
      (yield* some(hashedWrites, (write) => hasLongKey(write) || write.valueHash.length > MAX_PRIVATE_HASH_BYTES)) ||
      (yield* some(metadataWrites, hasLongKey))
    )
      return 'MAX_PRIVATE_HASH_BYTES'
  }
  return undefined
}

/** Whether a namespace has anything that `exceededRwSetLimit` could object to. Most do not, and starting a generator has a cost. */
export function mayExceedLimits({ namespace, kv, collections }: NsRwSet): boolean {
  return namespace.length > MAX_RWSET_NAME_CHARS || kv.metadataWrites.length + collections.length > 0
}

function* some<T>(items: readonly T[], test: (item: T) => boolean): Steps<boolean> {
  for (const item of items) {
    if (test(item)) return true
    yield 1
  }
  return false
}

function hasLongKey({ keyHash }: { readonly keyHash: Uint8Array }): boolean {
  return keyHash.length > MAX_PRIVATE_HASH_BYTES
}

function hasManyEntries({ entries }: { readonly entries: readonly unknown[] }): boolean {
  return entries.length > MAX_METADATA_ENTRIES
}
