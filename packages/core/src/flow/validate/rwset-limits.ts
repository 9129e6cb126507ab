import { MAX_METADATA_ENTRIES, MAX_PRIVATE_HASH_BYTES, MAX_RWSET_NAME_CHARS } from '../../model/protocol-limits.ts'
import type { NsRwSet } from '../../model/rwset-view.ts'

/**
 * Returns the name of a limit if a read-write set has names, hashes or metadata larger than any simulation produces, which would cost
 * every peer many times their size. Fabric has none of these limits.
 */
export function exceededRwSetLimit({ namespace, kv, collections }: NsRwSet): string | undefined {
  if (namespace.length > MAX_RWSET_NAME_CHARS) return 'MAX_RWSET_NAME_CHARS'
  if (kv.metadataWrites.some(hasManyEntries)) return 'MAX_METADATA_ENTRIES'
  for (const { name, hashed } of collections) {
    const { hashedReads, hashedWrites, metadataWrites } = hashed
    if (name.length > MAX_RWSET_NAME_CHARS) return 'MAX_RWSET_NAME_CHARS'
    if (metadataWrites.some(hasManyEntries)) return 'MAX_METADATA_ENTRIES'
    if (
      hashedReads.some(hasLongKey) ||
      hashedWrites.some((write) => hasLongKey(write) || write.valueHash.length > MAX_PRIVATE_HASH_BYTES) ||
      metadataWrites.some(hasLongKey)
    )
      return 'MAX_PRIVATE_HASH_BYTES'
  }
  return undefined
}

function hasLongKey({ keyHash }: { readonly keyHash: Uint8Array }): boolean {
  return keyHash.length > MAX_PRIVATE_HASH_BYTES
}

function hasManyEntries({ entries }: { readonly entries: readonly unknown[] }): boolean {
  return entries.length > MAX_METADATA_ENTRIES
}
