import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import { privateNamespace } from '@heddle/api/ledger'
import { type Height, isAbove, type StateReader, type StateWrite } from '@heddle/api/state-db'
import { BoundedMap } from '@heddle/api/utilities'
import { keyOfHash } from '../validate/block-state.ts'
import type { HashedWriteSet } from './block-writes.ts'
import { readCollection } from './collections.ts'
import {
  type CollectionName,
  distinctWrites,
  eraseEntry,
  expiryOf,
  INDEX_NAMESPACE,
  indexPut,
  indexWrites,
  keysKey,
  keysNamespace,
  PURGE,
  purgedKey,
  valueWrites,
  type WriteRef,
} from './index-layout.ts'
import { gapCountWrites } from './missing-values.ts'
import { type BlockWrites, expectedHashes, type KeyWrite, matches } from './write-set.ts'

/** The capacity of the cache of `blockToLive` values. */
const MAX_CACHED_COLLECTIONS = 10_000
/** The work for one private key, in steps. */
const KEY_STEPS = 4
/** The number of keys whose values are looked up in one call. */
const FOLLOWED_KEYS = 512

/** The plaintext of a write, and the hash that it matches. */
interface Plaintext {
  readonly ref: WriteRef
  readonly write: KeyWrite
  readonly hash: Uint8Array
}

/**
 * Derives the private part of the world state: current values and the index. It maintains one invariant: a private value
 * is in the state only while the state has its hash, and with the same version. Queries therefore never see a stale value.
 */
export class PrivateState {
  private readonly state: StateReader
  /** A collection cannot change its `blockToLive`. */
  private readonly lifetimes = new BoundedMap<string, number>(MAX_CACHED_COLLECTIONS)

  constructor(state: StateReader) {
    this.state = state
  }

  async blockToLive({ namespace, collection }: CollectionName): Promise<number> {
    const id = hashedNamespace(namespace, collection)
    const blocks = this.lifetimes.get(id) ?? (await readCollection(this.state, namespace, collection))?.blockToLive
    if (blocks !== undefined) this.lifetimes.set(id, blocks)
    return blocks ?? 0
  }

  /** Whether what a block wrote to a collection has expired in a ledger of `height` blocks. */
  async isExpired(set: CollectionName, blockNumber: number, height: number): Promise<boolean> {
    return expiryOf(blockNumber, await this.blockToLive(set)) < height
  }

  /** Returns those keys of a write set that it, or a later transaction, has purged. */
  async purged(set: CollectionName & Height, keyHashes: readonly string[]): Promise<string[]> {
    const purges = await this.state.getMany(
      INDEX_NAMESPACE,
      keyHashes.map((keyHash) => purgedKey(set, keyHash)),
    )
    return keyHashes.filter((_, i) => purges[i] !== undefined && !isAbove(set, purges[i].version))
  }

  /**
   * Returns the private writes of a block's commit.
   *
   * @param held the plaintext that the peer has
   * @param hashWrites the block's final updates of hashed namespaces, including the deletion of expired hashes
   */
  async blockWrites(
    blockNumber: number,
    sets: readonly HashedWriteSet[],
    held: BlockWrites,
    hashWrites: readonly StateWrite[],
  ): Promise<StateWrite[]> {
    const writes: StateWrite[] = []
    const latest = new Map<string, Plaintext>()
    const slices = new WorkSlices()
    for (const set of sets) {
      const { namespace, collection, txNumber, isValid } = set
      const entries = held.get(set)
      if (!isValid && entries === undefined) continue
      const blockToLive = await this.blockToLive(set)
      for (const [keyHash, hash] of await slices.run(expectedHashes(set.hashed))) {
        await slices.spend(KEY_STEPS)
        const ref = { namespace, collection, keyHash, blockNumber, txNumber }
        const write = entries?.get(keyHash)
        const isHeld = write !== undefined && matches(write, hash)
        if (isValid || isHeld) writes.push(...indexWrites(ref, blockToLive, isHeld ? undefined : hash))
        if (isValid && isHeld && write.value?.length)
          latest.set(hashedNamespace(namespace, collection) + keyHash, { ref, write, hash })
      }
      for (const { keyHash, isPurge } of isValid ? set.hashed.hashedWrites : []) {
        await slices.spend(isPurge ? KEY_STEPS : 1)
        if (!isPurge) continue
        const ref = { namespace, collection, keyHash: keyOfHash(keyHash), blockNumber, txNumber }
        writes.push(indexPut(purgedKey(ref, ref.keyHash), ref), indexPut(eraseEntry.key(blockNumber, ref), ref, PURGE))
      }
    }
    const withoutPlaintext: StateWrite[] = []
    for (const update of hashWrites) {
      await slices.spend(1)
      const found = latest.get(update.namespace + update.key)
      if (found === undefined || update.value === undefined || Buffer.compare(found.hash, update.value) !== 0)
        withoutPlaintext.push(update)
      else writes.push(...valueWrites(found.ref, found.write.key, found.write.value!, update.version))
    }
    for (const [namespace, updates] of Map.groupBy(withoutPlaintext, (update) => update.namespace))
      await this.followHashes(namespace, updates, writes, slices)
    const derived = await slices.run(distinctWrites(writes))
    const batch = Map.groupBy([...hashWrites, ...derived], (write) => write.namespace)
    for (const hashes of new Set(hashWrites.map((write) => write.namespace))) {
      const [namespace, collection] = hashes.split('\u0000') as [string, string]
      await slices.spend(KEY_STEPS)
      derived.push(...(await gapCountWrites(this.state, { namespace, collection }, batch, { blockNumber, txNumber: 0 })))
    }
    return derived
  }

  /** Returns the writes that put a late value into the state; none unless it is still the key's current value. */
  async lateValueWrites(ref: WriteRef, write: KeyWrite): Promise<StateWrite[]> {
    const hash = await this.state.get(hashedNamespace(ref.namespace, ref.collection), ref.keyHash)
    if (hash === undefined || !write.value?.length || !matches(write, hash.value)) return []
    const known = await this.state.get(keysNamespace(ref), keysKey(ref.keyHash))
    return known !== undefined && !isAbove(ref, known.version) ? [] : valueWrites(ref, write.key, write.value, hash.version)
  }

  /** Returns the version of a key if its current value comes from this write. A metadata write makes a value outlive its write set. */
  async currentVersion(ref: WriteRef): Promise<Height | undefined> {
    const origin = (await this.state.get(keysNamespace(ref), keysKey(ref.keyHash)))?.version
    if (origin?.blockNumber !== ref.blockNumber || origin.txNumber !== ref.txNumber) return undefined
    return (await this.state.get(hashedNamespace(ref.namespace, ref.collection), ref.keyHash))?.version
  }

  /** Gives a value the new version of its hash if the two still match, and otherwise deletes it. */
  private async followHashes(
    hashes: string,
    all: readonly StateWrite[],
    writes: StateWrite[],
    slices: WorkSlices,
  ): Promise<void> {
    for (let from = 0; from < all.length; from += FOLLOWED_KEYS) {
      await slices.spend(KEY_STEPS * FOLLOWED_KEYS)
      await this.followSome(hashes, all.slice(from, from + FOLLOWED_KEYS), writes)
    }
  }

  private async followSome(hashes: string, updates: readonly StateWrite[], writes: StateWrite[]): Promise<void> {
    const [namespace, collection] = hashes.split('\u0000') as [string, string]
    const values = privateNamespace(namespace, collection)
    const keys = keysNamespace({ namespace, collection })
    const found = await this.state.getMany(
      keys,
      updates.map(({ key }) => keysKey(key)),
    )
    for (const [i, { key: keyHash, value: hash, version }] of updates.entries()) {
      if (found[i] === undefined) continue
      const key = Buffer.from(found[i].value).toString()
      const current = hash && (await this.state.get(values, key))
      const value = current !== undefined && matches(current, hash) ? current.value : undefined
      writes.push({ namespace: values, key, value, metadata: undefined, version })
      if (value === undefined) writes.push({ namespace: keys, key: keysKey(keyHash), value, metadata: undefined, version })
    }
  }
}
