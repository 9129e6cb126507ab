import { hashedKey } from '@heddle/api/internal/model/namespace'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { compareUtf8 } from '@heddle/api/ledger'
import { decoded, type HashedRWSet, KVRWSet, sha256 } from '@heddle/api/model'
import { keyOfHash } from '../validate/block-state.ts'

/** What a transaction does to one private key, in plaintext. */
export interface KeyWrite {
  readonly key: string
  /** Empty for a delete, and undefined if only the metadata is written. */
  readonly value: Uint8Array | undefined
  readonly writesMetadata: boolean
}

/** The entries of a private write set by hex key hash. */
export type KeyWrites = Map<string, KeyWrite>

/** Stand in for a value hash. They are not empty, because they are stored as values in the state. */
const DELETED = Uint8Array.of(1)
const METADATA_ONLY = Uint8Array.of(2)
const NONE = new Uint8Array(0)

/** Decodes a private write set. Returns undefined if it is malformed. */
export function decodeWriteSet(rwset: Uint8Array): KeyWrites | undefined {
  const set = decoded(() => KVRWSet.decode(rwset))
  if (set === undefined) return undefined
  const entries: KeyWrites = new Map()
  for (const { key, isDelete, value } of set.writes)
    entries.set(hashedKey(key), { key, value: isDelete ? NONE : value, writesMetadata: false })
  for (const { key } of set.metadataWrites) {
    const keyHash = hashedKey(key)
    entries.set(keyHash, { key, value: entries.get(keyHash)?.value, writesMetadata: true })
  }
  return entries
}

/** Encodes a private write set as Fabric does: keys in byte order, and metadata writes without their entries, which are public. */
export function encodeWriteSet(entries: Iterable<KeyWrite>): Uint8Array {
  const sorted = [...entries].sort((a, b) => compareUtf8(a.key, b.key))
  return KVRWSet.encode({
    writes: sorted.flatMap(({ key, value }) => (value === undefined ? [] : { key, isDelete: value.length === 0, value })),
    metadataWrites: sorted.flatMap(({ key, writesMetadata }) => (writesMetadata ? { key, entries: [] } : [])),
  })
}

/** Returns what the plaintext of each key must match (see `matches`), by hex key hash. */
export function* expectedHashes({ hashedWrites, metadataWrites }: HashedRWSet): Steps<Map<string, Uint8Array>> {
  const expected = new Map<string, Uint8Array>()
  for (const { keyHash } of metadataWrites) {
    expected.set(keyOfHash(keyHash), METADATA_ONLY)
    yield 1
  }
  for (const { keyHash, isDelete, valueHash } of hashedWrites) {
    expected.set(keyOfHash(keyHash), isDelete || valueHash.length === 0 ? DELETED : valueHash)
    yield 1
  }
  return expected
}

export function matches({ value }: Pick<KeyWrite, 'value'>, expected: Uint8Array | undefined): boolean {
  if (expected === undefined) return false
  return Buffer.compare(value === undefined ? METADATA_ONLY : value.length === 0 ? DELETED : sha256(value), expected) === 0
}

type SetName = Omit<BlockWriteSet, 'rwset'>

/** Identifies a write set within its block. */
export function setId({ txNumber, namespace, collection }: SetName): string {
  return `${txNumber}\u0000${namespace}\u0000${collection}`
}

/** The decoded private write sets of one block. */
export class BlockWrites {
  private readonly sets = new Map<string, SetName & { readonly entries: KeyWrites }>()

  constructor(stored: readonly BlockWriteSet[] = []) {
    for (const set of stored) this.add(set, decodeWriteSet(set.rwset) ?? [])
  }

  get(set: SetName): ReadonlyMap<string, KeyWrite> | undefined {
    return this.sets.get(setId(set))?.entries
  }

  add(name: SetName, entries: Iterable<readonly [keyHash: string, write: KeyWrite]>): void {
    const { txNumber, namespace, collection } = name
    const id = setId(name)
    const set = this.sets.get(id) ?? { txNumber, namespace, collection, entries: new Map() }
    this.sets.set(id, set)
    for (const [keyHash, write] of entries) set.entries.set(keyHash, write)
  }

  /** Returns the sets by transaction, namespace and collection. */
  encode(): BlockWriteSet[] {
    return [...this.sets.values()]
      .sort((a, b) => a.txNumber - b.txNumber || compareUtf8(setId(a), setId(b)))
      .map(({ entries, ...name }) => ({ ...name, rwset: encodeWriteSet(entries.values()) }))
  }
}
