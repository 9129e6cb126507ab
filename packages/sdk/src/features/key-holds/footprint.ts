import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { NsRwSet, TxRwSet } from '@heddle/api/ledger'
import type { KeyView } from '@heddle/core/internal/extension-points/conflict-avoidance'
import { keyOfHash } from '@heddle/core/internal/validate/block-state'
import { KEY_BYTES, MAX_FOOTPRINT_KEYS, MAX_KEY_CHARS } from './limits.ts'

/** What a transaction reads and writes, in all chaincodes and collections. Each key starts with its namespace. */
export interface Footprint {
  readonly reads: readonly string[]
  readonly writes: readonly string[]
  /** The ranges that it reads, without their ends. */
  readonly ranges: readonly (readonly [start: string, end: string])[]
}

export const NO_FOOTPRINT: Footprint = { reads: [], writes: [], ranges: [] }

/** The namespace of a collection contains a single U+0000. */
const SEPARATOR = '\0\0'
const AFTER_SEPARATOR = '\0\x01'

/** Returns undefined if the transaction is too large to track. */
export function footprintOf({ namespaces }: TxRwSet): Footprint | undefined {
  if (namespaces.reduce((sum, each) => sum + keysIn(each), 0) > MAX_FOOTPRINT_KEYS) return undefined
  const reads: string[] = []
  const writes: string[] = []
  const ranges: [string, string][] = []
  for (const { namespace, kv, collections } of namespaces) {
    const prefix = namespace + SEPARATOR
    for (const { key } of kv.reads) reads.push(prefix + key)
    for (const { key } of kv.writes) writes.push(prefix + key)
    // A new policy gives its key a new version.
    for (const { key } of kv.metadataWrites) writes.push(prefix + key)
    for (const { startKey, endKey, itrExhausted } of kv.rangeQueriesInfo) {
      // An iterator that was closed early records the last key that it returned.
      const end = itrExhausted ? endKey : `${endKey}\0`
      ranges.push([prefix + startKey, end === '' ? namespace + AFTER_SEPARATOR : prefix + end])
    }
    for (const { name, hashed } of collections) {
      const hashes = hashedNamespace(namespace, name) + SEPARATOR
      for (const { keyHash } of hashed.hashedReads) reads.push(hashes + keyOfHash(keyHash))
      for (const { keyHash } of [...hashed.hashedWrites, ...hashed.metadataWrites]) writes.push(hashes + keyOfHash(keyHash))
    }
  }
  return reads.concat(writes, ...ranges).some(({ length }) => length > MAX_KEY_CHARS) ? undefined : { reads, writes, ranges }
}

function keysIn({ kv, collections }: NsRwSet): number {
  let keys = kv.reads.length + kv.writes.length + kv.metadataWrites.length + kv.rangeQueriesInfo.length
  for (const { hashed } of collections)
    keys += hashed.hashedReads.length + hashed.hashedWrites.length + hashed.metadataWrites.length
  return keys
}

/** Estimates the memory of a footprint. It can far exceed the size of the transaction, because each key repeats its namespace. */
export function footprintBytes({ reads, writes, ranges }: Footprint): number {
  let chars = 0
  for (const key of reads) chars += key.length
  for (const key of writes) chars += key.length
  for (const [start, end] of ranges) chars += start.length + end.length
  return KEY_BYTES * (reads.length + writes.length + ranges.length) + 2 * chars
}

/** Splits a key of a footprint. */
export function splitKey(id: string): KeyView {
  const at = id.indexOf(SEPARATOR)
  const [chaincode = '', collection] = id.slice(0, at).split('\0')
  return { chaincode, key: id.slice(at + SEPARATOR.length), ...(collection !== undefined && { collection, isHash: true }) }
}
