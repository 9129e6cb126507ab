// The number of live keys of a collection whose values a peer lacks. A value is in the state only together with its hash and with
// the entry for its key, so that number is the hashes minus those entries. It is stored, and changes in the same batch as they do.
//
// The `missing` entries of the index cannot tell this. They list writes, which stay after their keys were overwritten, and which
// expire even if a metadata write has renewed the key.

import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { Height, StateReader, StateWrite } from '@heddle/api/state-db'
import { entriesIn } from '../commit/state-scan.ts'
import { type CollectionName, gapCountKey, INDEX_NAMESPACE, indexPut, keysNamespace } from './index-layout.ts'

/** The number of entries read in one call. */
const PAGE_ENTRIES = 512

/** Returns the number of live keys whose values the state lacks. It takes one read, unless the state has not stored the number. */
export async function missingValues(state: StateReader, name: CollectionName): Promise<number> {
  return (await storedCount(state, name)) ?? count(state, name)
}

/**
 * Returns the write that keeps a collection's number right when a batch is committed, if one is needed.
 *
 * @param batch the writes of the batch by namespace, with no key twice
 */
export async function gapCountWrites(
  state: StateReader,
  name: CollectionName,
  batch: ReadonlyMap<string, readonly StateWrite[]>,
  version: Height,
): Promise<StateWrite[]> {
  const growthOf = (namespace: string): Promise<number> => growth(state, namespace, batch.get(namespace) ?? [])
  const [stored, hashes, values] = await Promise.all([
    storedCount(state, name),
    growthOf(hashedNamespace(name.namespace, name.collection)),
    growthOf(keysNamespace(name)),
  ])
  const missing = (stored ?? (await count(state, name))) + hashes - values
  return missing === stored ? [] : [indexPut(gapCountKey(name), version, Buffer.from(String(missing)))]
}

async function storedCount(state: StateReader, name: CollectionName): Promise<number | undefined> {
  const found = await state.get(INDEX_NAMESPACE, gapCountKey(name))
  return found && Number(Buffer.from(found.value).toString())
}

async function count(state: StateReader, name: CollectionName): Promise<number> {
  return (await size(state, hashedNamespace(name.namespace, name.collection))) - (await size(state, keysNamespace(name)))
}

/** A store may take an empty value for a deletion, so none counts. */
const weightOf = (entry: Pick<StateWrite, 'value'> | undefined): number => (entry?.value?.length ? 1 : 0)

async function size(state: StateReader, namespace: string): Promise<number> {
  const slices = new WorkSlices()
  let entries = 0
  for await (const entry of entriesIn(state.range(namespace, '', ''), PAGE_ENTRIES)) {
    entries += weightOf(entry)
    await slices.spend(1)
  }
  return entries
}

/** Returns by how many entries some writes make their namespace grow. */
async function growth(state: StateReader, namespace: string, writes: readonly StateWrite[]): Promise<number> {
  const slices = new WorkSlices()
  let added = 0
  for (let from = 0; from < writes.length; from += PAGE_ENTRIES) {
    const page = writes.slice(from, from + PAGE_ENTRIES)
    const before = await state.getMany(
      namespace,
      page.map(({ key }) => key),
    )
    for (const [i, write] of page.entries()) added += weightOf(write) - weightOf(before[i])
    await slices.spend(page.length)
  }
  return added
}
