import { andThen } from '@heddle/api/internal/concurrency/awaitable'
import { implicitCollection, LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { Awaitable } from '@heddle/api/utilities'
import type { Scan } from '../../endorse/range-scan.ts'
import type { TransactionSimulator } from '../../endorse/simulator.ts'
import { type HashedState, isHashOf, type WritableState } from './records.ts'

/** Returns the channel's public lifecycle state, accessed through a simulator. */
export function publicState(simulator: TransactionSimulator): WritableState {
  return {
    get: (key) => simulator.getState(LIFECYCLE_NAMESPACE, key),
    hasValue: (key, value) =>
      andThen(simulator.getState(LIFECYCLE_NAMESPACE, key), (found) => found && Buffer.compare(found, value) === 0),
    put: (key, value) => simulator.putState(LIFECYCLE_NAMESPACE, key, value),
    delete: (key) => simulator.deleteState(LIFECYCLE_NAMESPACE, key),
  }
}

/** Returns an organization's private lifecycle state, of which the channel has only hashes. */
export function organizationState(
  simulator: TransactionSimulator,
  mspId: string,
): WritableState & HashedState & { keys(prefix: string): Awaitable<readonly string[]> } {
  const collection = implicitCollection(mspId)
  return {
    get: (key) => simulator.getPrivateData(LIFECYCLE_NAMESPACE, collection, key),
    keys: async (prefix) => [...(await entriesBelow(simulator, prefix, collection)).keys()],
    getHash: (key) => simulator.getPrivateDataHash(LIFECYCLE_NAMESPACE, collection, key),
    // Compare hashes, because only another peer of the organization may have the value.
    hasValue: (key, value) =>
      andThen(simulator.getPrivateDataHash(LIFECYCLE_NAMESPACE, collection, key), (hash) => hash && isHashOf(hash, value)),
    put: (key, value) => simulator.putPrivateData(LIFECYCLE_NAMESPACE, collection, key, value),
    delete: (key) => simulator.putPrivateData(LIFECYCLE_NAMESPACE, collection, key, undefined),
  }
}

/** Returns all entries with a prefix, public ones by default. As in Fabric, the range ends at the prefix followed by U+007F. */
export async function entriesBelow(
  simulator: TransactionSimulator,
  prefix: string,
  collection?: string,
): Promise<Map<string, Uint8Array>> {
  const scan: Scan = simulator.range(LIFECYCLE_NAMESPACE, prefix, `${prefix}\u007f`, undefined, collection)
  const entries = new Map<string, Uint8Array>()
  for (;;) {
    const { results, more } = await scan.next()
    for (const { key, value } of results) entries.set(key, value)
    if (!more) return entries
  }
}
