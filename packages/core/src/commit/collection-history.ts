import { LIFECYCLE_NAMESPACE } from '@heddle/api/internal/model/namespace'
import type { StaticCollectionConfig } from '@heddle/api/model'
import { decoded, LifecycleStateData } from '@heddle/api/model'
import type { Namespace, StateReader, StateWrite } from '@heddle/api/state-db'
import { collectionsKey, LEGACY_LIFECYCLE_NAMESPACE, staticCollections } from '../lifecycle/definitions.ts'
import { fieldKey, NAMESPACES } from '../lifecycle/state-layout.ts'
import type { UpdateBatch } from '../validate/update-batch.ts'
import { entriesIn } from './state-scan.ts'

/**
 * The state namespace that records the collections of every chaincode definition that had any. Snapshots carry this
 * history, as Fabric's do. It tells which organizations were removed from a collection.
 *
 * Fabric: core/ledger/confighistory.
 */
export const COLLECTION_HISTORY_NAMESPACE = '\u0000collections'

const SEQUENCE_KEY = /^namespaces\/fields\/([^/]+)\/Sequence$/
const COLLECTIONS_KEY = /^namespaces\/fields\/([^/]+)\/Collections$/
const PAGE_ENTRIES = 100
const MAX_UINT64 = 2n ** 64n - 1n

/** The collections that a block defined for a chaincode. */
export interface CollectionRecord {
  readonly chaincode: string
  readonly block: number
  /** The serialized CollectionConfigPackage. */
  readonly collections: Uint8Array
}

/** Yields the collections of every definition that a chaincode has had, newest first. */
export async function* pastCollections(state: StateReader, chaincode: string): AsyncGenerator<StaticCollectionConfig[]> {
  const iterator = state.range(COLLECTION_HISTORY_NAMESPACE, collectionsKey(chaincode), `${collectionsKey(chaincode)}~`)
  for await (const { value } of entriesIn(iterator, PAGE_ENTRIES)) yield staticCollections(value)
}

/**
 * Returns a chaincode whose current collections the history lacks. That happens in a state that was written by a release without the
 * history, until it is rebuilt.
 */
export async function chaincodeWithoutHistory(state: StateReader): Promise<string | undefined> {
  const iterator = state.range(LIFECYCLE_NAMESPACE, `${NAMESPACES}/fields/`, `${NAMESPACES}/fields0`)
  for await (const { key, value, version } of entriesIn(iterator, PAGE_ENTRIES)) {
    const chaincode = COLLECTIONS_KEY.exec(key)?.[1]
    if (chaincode === undefined || !fieldBytes(value)?.length) continue
    if ((await state.get(COLLECTION_HISTORY_NAMESPACE, historyKey(chaincode, version.blockNumber))) === undefined)
      return chaincode
  }
  return undefined
}

/** Whether a block's updates may define a chaincode. */
export function touchesDefinitions(updates: UpdateBatch): boolean {
  return updates.touches(LIFECYCLE_NAMESPACE) || updates.touches(LEGACY_LIFECYCLE_NAMESPACE)
}

/**
 * Returns the history entries for the definitions in a block.
 *
 * @param state the state before the block
 */
export async function collectionHistoryWrites(state: StateReader, block: number, updates: UpdateBatch): Promise<StateWrite[]> {
  const after = async (namespace: Namespace, key: string) =>
    (updates.get(namespace, key) ?? (await state.get(namespace, key)))?.value
  const defined = [...updates.keys(LIFECYCLE_NAMESPACE)].flatMap((key) => SEQUENCE_KEY.exec(key)?.[1] ?? [])
  const legacy = [...updates.keys(LEGACY_LIFECYCLE_NAMESPACE)].filter((key) => !key.includes('~'))
  const writes: StateWrite[] = []
  for (const chaincode of new Set([...defined, ...legacy])) {
    // A stored definition without collections lacks the field, and takes precedence over a legacy one all the same.
    const isLegacy = (await after(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, chaincode, 'Sequence'))) === undefined
    const collections = isLegacy
      ? await after(LEGACY_LIFECYCLE_NAMESPACE, collectionsKey(chaincode))
      : fieldBytes(await after(LIFECYCLE_NAMESPACE, fieldKey(NAMESPACES, chaincode, 'Collections')))
    if (collections !== undefined && collections.length > 0) writes.push(historyWrite({ chaincode, block, collections }))
  }
  return writes
}

/** Returns the state entry of a record. Its version is the record's block. */
export function historyWrite({ chaincode, block, collections }: CollectionRecord): StateWrite {
  const version = { blockNumber: block, txNumber: 0 }
  return {
    namespace: COLLECTION_HISTORY_NAMESPACE,
    key: historyKey(chaincode, block),
    value: collections,
    metadata: undefined,
    version,
  }
}

/** Keys sort by chaincode and then newest first, as Fabric's do. They end with 16 hex digits. */
function historyKey(chaincode: string, block: number): string {
  return collectionsKey(chaincode) + (MAX_UINT64 - BigInt(block)).toString(16).padStart(16, '0')
}

function fieldBytes(field: Uint8Array | undefined): Uint8Array | undefined {
  return field && decoded(() => LifecycleStateData.decode(field).bytes)
}
