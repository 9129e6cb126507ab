import { hashedKey } from '@heddle/api/internal/model/namespace'
import { compareUtf8, isLocalNamespace, privateNamespace } from '@heddle/api/ledger'
import { sha256 } from '@heddle/api/model'
import type { KeyedValue, StateReader, VersionedValue } from '@heddle/api/state-db'
import { EXPIRY_NAMESPACE } from '@heddle/core/internal/commit/private-expiry'
import { firstPage } from '@heddle/core/internal/commit/state-scan'
import { keysKey, keysNamespace } from '@heddle/core/internal/private-data/index-layout'
import { storeDamaged } from './errors.ts'

const PAGE_KEYS = 500

/**
 * Compares a page of one namespace of a peer's state with the reference, which may be older. Keys that were written since are left to the next
 * pass.
 *
 * @param height that of the reference
 * @returns the keys that the state has; those that it lacks, which a later block may have deleted; and where to go on, unless the namespace has ended
 * @throws ScrubError SCRUB_STORE_DAMAGED
 */
export async function comparePage(
  state: StateReader,
  reference: StateReader,
  height: number,
  namespace: string,
  start: string,
): Promise<{ readonly present: readonly string[]; readonly absent: readonly string[]; readonly next: string | undefined }> {
  const [found, expected] = [await page(state, namespace, start), await page(reference, namespace, start)]
  // A store may end a page early, so the two are compared as far as both go.
  const [last] = [found.at(-1)?.key ?? [], expected.at(-1)?.key ?? []].flat().sort(compareUtf8)
  if (last === undefined) return { present: [], absent: [], next: undefined }
  const inRange = (entries: readonly KeyedValue[]) =>
    new Map(entries.filter(({ key }) => compareUtf8(key, last) <= 0).map((each) => [each.key, each]))
  const [own, right] = [inRange(found), inRange(expected)]
  // A peer that has pruned still has the schedule of keys that were overwritten before its snapshot.
  for (const [key, entry] of namespace === EXPIRY_NAMESPACE ? [] : own)
    if (entry.version.blockNumber < height && !isSame(entry, right.get(key))) throw keyDamaged(namespace, key)
  return { present: [...own.keys()], absent: [...right.keys()].filter((key) => !own.has(key)), next: `${last}\u0000` }
}

/** Whether a namespace has the hashes of a collection. */
export function isHashes(namespace: string): boolean {
  return namespace.includes('\u0000') && !isLocalNamespace(namespace)
}

export function keyDamaged(namespace: string, key: string): Error {
  return storeDamaged(
    'state',
    `the key ${JSON.stringify(key.slice(0, 250))} of ${JSON.stringify(namespace)} is not as the blocks have left it`,
  )
}

/** Checks a page of the private values of a collection, and returns their keys. Each must match its hash, or it has come back after its deletion. */
export async function compareValues(state: StateReader, hashes: string, start: string): Promise<readonly string[]> {
  const [chaincode, collection] = hashes.split('\u0000') as [string, string]
  const values = await page(state, privateNamespace(chaincode, collection), start)
  for (const { key, value, version } of values) {
    const keyHash = hashedKey(key)
    if (!isSame({ value: sha256(value), version }, await state.get(hashes, keyHash), false))
      throw storeDamaged('state', `a value of collection ${collection} of ${chaincode} does not match its hash`)
    // A deletion finds the value by this entry. A store may take that of an empty key for a deletion itself.
    if (key !== '' && !(await state.get(keysNamespace({ namespace: chaincode, collection }), keysKey(keyHash))))
      throw storeDamaged('state', `it lacks the key of a value of collection ${collection} of ${chaincode}`)
  }
  return values.map(({ key }) => key)
}

/** Checks that the state has the private value of each hash whose key it knows. The two are written and deleted together. */
export async function checkValuesExist(state: StateReader, hashes: string, keyHashes: readonly string[]): Promise<void> {
  const [namespace, collection] = hashes.split('\u0000') as [string, string]
  for (const name of await state.getMany(keysNamespace({ namespace, collection }), keyHashes.map(keysKey)))
    if (name && !(await state.get(privateNamespace(namespace, collection), Buffer.from(name.value).toString())))
      throw storeDamaged('state', `it lacks a value of collection ${collection} of ${namespace}`)
}

function page(state: StateReader, namespace: string, start: string): Promise<readonly KeyedValue[]> {
  return firstPage(state.range(namespace, start, ''), PAGE_KEYS)
}

type Entry = Omit<VersionedValue, 'metadata'> & Partial<VersionedValue>

function isSame(a: Entry | undefined, b: Entry | undefined, withMetadata = true): boolean {
  if (a === undefined || b === undefined) return false
  const isSameMetadata = a.metadata && b.metadata ? Buffer.compare(a.metadata, b.metadata) === 0 : a.metadata === b.metadata
  return (
    a.version.blockNumber === b.version.blockNumber &&
    a.version.txNumber === b.version.txNumber &&
    Buffer.compare(a.value, b.value) === 0 &&
    (isSameMetadata || !withMetadata)
  )
}
