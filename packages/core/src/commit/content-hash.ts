import type { StateDB } from '@heddle/api'
import { ContentHasher, isContentNamespace } from '@heddle/api/ledger'

/** Hashes the current chaincode state of a channel, without versions; see ContentHasher. It reads the entire state. */
export async function contentHash(state: StateDB): Promise<string> {
  const hasher = new ContentHasher()
  for await (const { namespace, key, value, metadata } of state.entries()) {
    if (isContentNamespace(namespace)) hasher.add(namespace, key, value, metadata)
  }
  return hasher.digest()
}
