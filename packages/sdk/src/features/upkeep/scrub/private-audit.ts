import { WorkSlices } from '@heddle/api/internal/concurrency/work-slices'
import { hashedKey, hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { BlockWriteSet } from '@heddle/api/internal/ports/private-data'
import { privateNamespace } from '@heddle/api/ledger'
import type { StateReader, StateWrite } from '@heddle/api/state-db'
import type { HashedWriteSet } from '@heddle/core/internal/private-data/block-writes'
import {
  type CollectionName,
  INDEX_NAMESPACE,
  indexWrites,
  keysKey,
  keysNamespace,
  missingEntry,
  type WriteRef,
} from '@heddle/core/internal/private-data/index-layout'
import { PrivateState } from '@heddle/core/internal/private-data/private-state'
import {
  type BlockWrites,
  decodeWriteSet,
  expectedHashes,
  type KeyWrite,
  matches,
} from '@heddle/core/internal/private-data/write-set'
import { keyOfHash } from '@heddle/core/internal/validate/block-state'
import { storeDamaged } from './errors.ts'

/** A write that the peer has had and its store lacks, with the hash to match, and the plaintext if the state still has that. */
export interface LostWrite {
  readonly ref: WriteRef
  readonly hash: Uint8Array
  readonly write: KeyWrite | undefined
}

const KEY_STEPS = 50

/**
 * Checks that each live private write of a committed block is either held or recorded as missing, and that the state has what follows from it.
 *
 * @param lastBlock the block at which `view` stands
 * @param sets those of the block's valid transactions
 * @throws ScrubError SCRUB_STORE_DAMAGED
 */
export async function auditBlock(
  view: StateReader,
  lastBlock: number,
  blockNumber: number,
  sets: readonly HashedWriteSet[],
  held: BlockWrites,
): Promise<LostWrite[]> {
  const state = new PrivateState(view)
  const slices = new WorkSlices()
  const lost: LostWrite[] = []
  for (const set of sets) {
    const { namespace, collection, txNumber, hashed } = set
    const damaged = () =>
      storeDamaged('state', `it lacks an entry for collection ${collection} of ${namespace} from block ${blockNumber}`)
    const expected = await slices.run(expectedHashes(hashed))
    const purged = new Set(await state.purged({ ...set, blockNumber }, [...expected.keys()]))
    if (hashed.hashedWrites.some(({ isPurge, keyHash }) => isPurge && !purged.has(keyOfHash(keyHash)))) throw damaged()
    const isExpired = await state.isExpired(set, blockNumber, lastBlock + 1)
    const withMetadata = new Set(hashed.metadataWrites.map(({ keyHash }) => keyOfHash(keyHash)))
    for (const [keyHash, hash] of expected) {
      await slices.spend(KEY_STEPS)
      if (purged.has(keyHash)) continue
      const ref = { namespace, collection, keyHash, blockNumber, txNumber }
      // A metadata write makes a value outlive its write set.
      if (isExpired && (await state.currentVersion(ref)) === undefined) continue
      if ((await lostEntries(view, ref, isExpired ? 0 : await state.blockToLive(ref))).length > 0) throw damaged()
      const name = await view.get(keysNamespace(ref), keysKey(keyHash))
      const key = name && Buffer.from(name.value).toString()
      const value = key === undefined ? undefined : await view.get(privateNamespace(namespace, collection), key)
      const current =
        value !== undefined && matches(value, hash)
          ? { key: key!, value: value.value, writesMetadata: withMetadata.has(keyHash) }
          : undefined
      const write = held.get(set)?.get(keyHash)
      if (write === undefined || !matches(write, hash)) {
        if (!(await view.get(INDEX_NAMESPACE, missingEntry.key(ref)))) lost.push({ ref, hash, write: current })
        continue
      }
      const { version, value: currentHash } = (await view.get(hashedNamespace(namespace, collection), keyHash)) ?? {}
      const isCurrent = version?.blockNumber === blockNumber && version.txNumber === txNumber && matches(write, currentHash)
      // A hostile endorser can give a write the hash that stands for a deletion.
      if (isCurrent && write.value?.length && current === undefined && !(await view.get(INDEX_NAMESPACE, missingEntry.key(ref))))
        throw damaged()
    }
  }
  return lost
}

/**
 * Finds out what erasure needs for the stored write sets of a committed block. No erasure may be rewriting those.
 *
 * @returns the index entries that the state lacks, and the writes that are purged or have expired
 */
export async function auditStored(
  view: StateReader,
  lastBlock: number,
  blockNumber: number,
  sets: readonly BlockWriteSet[],
): Promise<{ readonly lost: StateWrite[]; readonly due: WriteRef[] }> {
  const state = new PrivateState(view)
  const slices = new WorkSlices()
  const [lost, due]: [StateWrite[], WriteRef[]] = [[], []]
  for (const { rwset, ...set } of sets) {
    const keyHashes = [...(decodeWriteSet(rwset)?.keys() ?? [])]
    const isExpired = await state.isExpired(set, blockNumber, lastBlock + 1)
    const purged = new Set(await state.purged({ ...set, blockNumber }, keyHashes))
    for (const keyHash of keyHashes) {
      await slices.spend(KEY_STEPS)
      const ref = { ...set, keyHash, blockNumber }
      lost.push(...(await lostEntries(view, ref, isExpired ? 0 : await state.blockToLive(set))))
      if ((isExpired || purged.has(keyHash)) && (await state.currentVersion(ref)) === undefined) due.push(ref)
    }
  }
  return { lost, due }
}

async function lostEntries(view: StateReader, ref: WriteRef, blockToLive: number): Promise<StateWrite[]> {
  const writes = indexWrites(ref, blockToLive, undefined)
  const found = await view.getMany(
    INDEX_NAMESPACE,
    writes.map(({ key }) => key),
  )
  return writes.filter((_, i) => found[i] === undefined)
}

/** Returns the writes that have given some keys their current values, of those that are in blocks up to `lastPruned`. */
export async function prunedWrites(
  view: StateReader,
  name: CollectionName,
  keys: readonly string[],
  lastPruned: number,
): Promise<{ readonly ref: WriteRef; readonly write: KeyWrite }[]> {
  const { namespace, collection } = name
  const writes = []
  for (const key of keys) {
    const keyHash = hashedKey(key)
    const origin = (await view.get(keysNamespace(name), keysKey(keyHash)))?.version
    if (origin === undefined || origin.blockNumber > lastPruned) continue
    // A hostile endorser can purge a key and keep its hash.
    if ((await new PrivateState(view).purged({ ...name, ...origin }, [keyHash])).length > 0) continue
    const value = (await view.get(privateNamespace(namespace, collection), key))?.value
    if (value !== undefined && matches({ value }, (await view.get(hashedNamespace(namespace, collection), keyHash))?.value))
      writes.push({ ref: { namespace, collection, keyHash, ...origin }, write: { key, value, writesMetadata: false } })
  }
  return writes
}
