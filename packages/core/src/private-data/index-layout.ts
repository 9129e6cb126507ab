// The index of a peer's private data. It is stored in the world state, so it commits atomically with each block, and
// replaying the blocks rebuilds it. The keys, with U+0000 as the separator and numbers in hex:
//
//   written CHAINCODE COLLECTION KEY_HASH BLOCK TX     a write set contains this key; a purge finds old values by it
//   missing CHAINCODE COLLECTION BLOCK TX KEY_HASH     the peer lacks this write; the value is the hash to match
//   purged  CHAINCODE COLLECTION KEY_HASH              the version is that of the key's last purge
//   gaps    CHAINCODE COLLECTION                       the value is the number of live keys whose values the peer lacks
//   erase   DUE CHAINCODE COLLECTION KEY_HASH BLOCK TX this write has expired, or purges its key, once block DUE is committed
//
// No key here is a hex string, so the hashed reads of a crafted transaction cannot reach one.

import type { Steps } from '@heddle/api/internal/model/steps'
import { privateNamespace } from '@heddle/api/ledger'
import type { Height, KeyedValue, StateReader, StateWrite } from '@heddle/api/state-db'
import { firstPage } from '../commit/state-scan.ts'

export const INDEX_NAMESPACE = '\u0000private'

/** A collection of a chaincode. */
export interface CollectionName {
  readonly namespace: string
  readonly collection: string
}

/** The write of one private key by one transaction. */
export interface WriteRef extends CollectionName, Height {
  /** In hex. */
  readonly keyHash: string
}

/** The values of `erase` entries. */
export const EXPIRE = Uint8Array.of(1)
export const PURGE = Uint8Array.of(2)
const PRESENT = Uint8Array.of(1)
/** The number of entries fetched in one call. */
const PAGE_ENTRIES = 256

/** Joins the components of a key. Each is terminated, so the result is also the prefix of longer keys. */
function join(...components: (string | number)[]): string {
  // Unlike concatenation, `join` returns a flat string, which takes a tenth of the memory.
  return [...components.map((each) => (typeof each === 'number' ? each.toString(16).padStart(14, '0') : each)), ''].join('\u0000')
}

function parse(namespace?: string, collection?: string, keyHash?: string, block?: string, tx?: string): WriteRef {
  const [blockNumber, txNumber] = [Number.parseInt(block!, 16), Number.parseInt(tx!, 16)]
  return { namespace: namespace!, collection: collection!, keyHash: keyHash!, blockNumber, txNumber }
}

export const writtenEntry = {
  all: join('written'),
  prefix: (ref: WriteRef): string => join('written', ref.namespace, ref.collection, ref.keyHash),
  key: (ref: WriteRef): string => join('written', ref.namespace, ref.collection, ref.keyHash, ref.blockNumber, ref.txNumber),
  parse: (key: string): WriteRef => parse(...key.split('\u0000').slice(1)),
}

export const missingEntry = {
  all: join('missing'),
  prefix: ({ namespace, collection }: CollectionName): string => join('missing', namespace, collection),
  key: (ref: WriteRef): string => join('missing', ref.namespace, ref.collection, ref.blockNumber, ref.txNumber, ref.keyHash),
  parse(key: string): WriteRef {
    const [, namespace, collection, block, tx, keyHash] = key.split('\u0000')
    return parse(namespace, collection, keyHash, block, tx)
  },
}

export function purgedKey({ namespace, collection }: CollectionName, keyHash: string): string {
  return join('purged', namespace, collection, keyHash)
}

export function gapCountKey({ namespace, collection }: CollectionName): string {
  return join('gaps', namespace, collection)
}

export const eraseEntry = {
  all: join('erase'),
  key: (due: number, ref: WriteRef): string =>
    join('erase', due, ref.namespace, ref.collection, ref.keyHash, ref.blockNumber, ref.txNumber),
  parse(key: string): WriteRef & { readonly due: number } {
    const [, due, ...ref] = key.split('\u0000')
    return { ...parse(...ref), due: Number.parseInt(due!, 16) }
  },
}

/** Returns the block whose commit ends the life of a value. */
export function expiryOf(written: number, blockToLive: number): number {
  return blockToLive === 0 ? Number.POSITIVE_INFINITY : written + blockToLive + 1
}

export function indexPut(key: string, { blockNumber, txNumber }: Height, value: Uint8Array = PRESENT): StateWrite {
  return { namespace: INDEX_NAMESPACE, key, value, metadata: undefined, version: { blockNumber, txNumber } }
}

export function indexDelete(key: string, version: Height): StateWrite {
  return { ...indexPut(key, version), value: undefined }
}

/**
 * Returns the index entries of a write.
 *
 * @param missing the hash to match, if the peer lacks the plaintext
 */
export function indexWrites(ref: WriteRef, blockToLive: number, missing: Uint8Array | undefined): StateWrite[] {
  const writes = [indexPut(writtenEntry.key(ref), ref)]
  if (missing !== undefined) writes.push(indexPut(missingEntry.key(ref), ref, missing))
  const due = expiryOf(ref.blockNumber, blockToLive)
  if (Number.isSafeInteger(due)) writes.push(indexPut(eraseEntry.key(due, ref), ref, EXPIRE))
  return writes
}

/**
 * Returns the namespace that maps the hashes of a collection's current keys to the keys, for deletes and expiry, which
 * name only the hash. An entry has the version of the write set that contains the current value.
 */
export function keysNamespace({ namespace, collection }: CollectionName): string {
  return `\u0000private-keys\u0000${namespace}\u0000${collection}`
}

export function keysKey(keyHash: string): string {
  return `#${keyHash}`
}

/**
 * Returns the writes that set a private value.
 *
 * @param version that of its hash, which a later metadata write may have raised
 */
export function valueWrites(ref: WriteRef, key: string, value: Uint8Array, version: Height): StateWrite[] {
  return [
    { namespace: privateNamespace(ref.namespace, ref.collection), key, value, metadata: undefined, version },
    { ...indexPut(keysKey(ref.keyHash), ref, Buffer.from(key)), namespace: keysNamespace(ref) },
  ]
}

/** Returns the last write of each key. A state database need not accept a key twice in one batch. */
export function* distinctWrites(writes: readonly StateWrite[]): Steps<StateWrite[]> {
  const last = new Map<string, Map<string, StateWrite>>()
  for (const write of writes) {
    last.set(write.namespace, (last.get(write.namespace) ?? new Map()).set(write.key, write))
    yield 1
  }
  return [...last.values()].flatMap((byKey) => [...byKey.values()])
}

/** Returns the first key after all keys with a prefix that ends with the separator. */
function after(prefix: string): string {
  return `${prefix.slice(0, -1)}\u0001`
}

/** Yields the index entries with a prefix. No iterator stays open between pages, so the caller may take its time. */
export async function* scanIndex(
  state: StateReader,
  prefix: string,
  start = prefix,
  pageSize = PAGE_ENTRIES,
): AsyncGenerator<KeyedValue, void> {
  for (let from = start; ; ) {
    const page = await firstPage(state.range(INDEX_NAMESPACE, from, after(prefix)), pageSize)
    if (page.length === 0) return
    yield* page
    from = `${page.at(-1)!.key}\u0000`
  }
}

/** Returns the collections that have entries of a kind, with one read for each. */
export async function collectionsWith(
  state: StateReader,
  { all }: typeof writtenEntry | typeof missingEntry,
): Promise<CollectionName[]> {
  const found: CollectionName[] = []
  for (let entry = await firstEntry(state, all); entry !== undefined; ) {
    const [kind, namespace, collection] = entry.key.split('\u0000') as [string, string, string]
    found.push({ namespace, collection })
    entry = await firstEntry(state, all, after(join(kind, namespace, collection)))
  }
  return found
}

/** Returns the first index entry with a prefix, from `start` on. */
export async function firstEntry(state: StateReader, prefix: string, start = prefix): Promise<KeyedValue | undefined> {
  for await (const entry of scanIndex(state, prefix, start, 1)) return entry
  return undefined
}
