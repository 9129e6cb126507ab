import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { Steps } from '@heddle/api/internal/model/steps'
import type { NsRwSet, TxRwSet } from '@heddle/api/ledger'
import { TxValidationCode } from '@heddle/api/ledger'
import type { Version } from '@heddle/api/model'
import type { Height, Namespace } from '@heddle/api/state-db'
import { type BlockState, isPublicNamespace, keyOfHash } from './block-state.ts'
import { readAhead } from './committed-range.ts'
import { findPhantom, RangeBudget } from './range-queries.ts'
import type { UpdateBatch } from './update-batch.ts'
import { sameVersion } from './versions.ts'

/** The details of a conflict with another transaction, for the client that retries and for logs. */
export interface ReadConflict {
  readonly code: typeof TxValidationCode.MVCC_READ_CONFLICT | typeof TxValidationCode.PHANTOM_READ_CONFLICT
  readonly namespace: Namespace
  /** The key that changed. For a phantom read it is the first key that differs, or empty if only hashes differ. */
  readonly key: string
  /** The range that was read, for a phantom read. */
  readonly range?: { readonly startKey: string; readonly endKey: string }
  /** The version that the simulation read; undefined if the key was absent. */
  readonly read: Height | undefined
  /** The current version; undefined if the key is absent or about to be deleted. */
  readonly current: Height | undefined
}

/**
 * Checks a transaction's read set against the committed state and the earlier valid transactions of the block. In each
 * namespace it checks public reads, then ranges, then hashed reads. It returns synchronously unless a range must be
 * read again, or the read set is long.
 *
 * Fabric: core/ledger/kvledger/txmgmt/validation/validator.go.
 *
 * @param ranges the remaining budget for the block's range queries
 */
export function findConflict(
  rwset: TxRwSet,
  state: BlockState,
  updates: UpdateBatch,
  ranges: RangeBudget,
): ReadConflict | undefined | Promise<ReadConflict | undefined> {
  const hasRanges = rwset.namespaces.some(({ kv }) => kv.rangeQueriesInfo.length > 0)
  return hasRanges ? staleReadOrPhantom(rwset, state, updates, ranges) : state.slices.run(staleReads(rwset, state, updates))
}

function* staleReads({ namespaces }: TxRwSet, state: BlockState, updates: UpdateBatch): Steps<ReadConflict | undefined> {
  for (const nsRwSet of namespaces) {
    let conflict = yield* staleRead(nsRwSet, state, updates)
    if (nsRwSet.collections.length > 0) conflict ??= yield* staleHashedRead(nsRwSet, state, updates)
    if (conflict !== undefined) return conflict
  }
  return undefined
}

async function staleReadOrPhantom(
  rwset: TxRwSet,
  state: BlockState,
  updates: UpdateBatch,
  ranges: RangeBudget,
): Promise<ReadConflict | undefined> {
  const budget = new RangeBudget(undefined, ranges)
  for (const nsRwSet of rwset.namespaces) {
    const conflict =
      (await state.slices.run(staleRead(nsRwSet, state, updates))) ??
      (await phantom(nsRwSet, state, updates, budget)) ??
      (await state.slices.run(staleHashedRead(nsRwSet, state, updates)))
    if (conflict !== undefined) return conflict
  }
  return undefined
}

function* staleRead({ namespace, kv }: NsRwSet, state: BlockState, updates: UpdateBatch): Steps<ReadConflict | undefined> {
  const visible = isPublicNamespace(namespace)
  for (const { key, version } of kv.reads) {
    // A public namespace never contains U+0000, so such a read finds nothing. It must not see a collection's hashes.
    if (!visible && version !== undefined) return mvccConflict(namespace, key, version, undefined)
    const conflict = visible ? staleKey(namespace, key, version, state, updates) : undefined
    if (conflict !== undefined) return conflict
    yield 1
  }
  return undefined
}

function* staleHashedRead(
  { namespace, collections }: NsRwSet,
  state: BlockState,
  updates: UpdateBatch,
): Steps<ReadConflict | undefined> {
  for (const { name, hashed } of collections) {
    if (hashed.hashedReads.length === 0) continue
    const inCollection = hashedNamespace(namespace, name)
    for (const { keyHash, version } of hashed.hashedReads) {
      const conflict = staleKey(inCollection, keyOfHash(keyHash), version, state, updates)
      if (conflict !== undefined) return conflict
      yield 1
    }
  }
  return undefined
}

function staleKey(
  namespace: Namespace,
  key: string,
  version: Version | undefined,
  state: BlockState,
  updates: UpdateBatch,
): ReadConflict | undefined {
  const pending = updates.get(namespace, key)
  if (pending !== undefined) {
    return mvccConflict(namespace, key, version, pending.value === undefined ? undefined : pending.version)
  }
  const current = state.get(namespace, key)?.version
  return sameVersion(current, version) ? undefined : mvccConflict(namespace, key, version, current)
}

async function phantom(
  { namespace, kv }: NsRwSet,
  state: BlockState,
  updates: UpdateBatch,
  budget: RangeBudget,
): Promise<ReadConflict | undefined> {
  const queries = kv.rangeQueriesInfo
  const heads = queries.length > 1 && isPublicNamespace(namespace) ? await readAhead(namespace, queries, state, updates) : []
  for (const [index, query] of queries.entries()) {
    const found = await findPhantom(namespace, query, state, updates, budget, heads[index])
    if (found === undefined) continue
    const { startKey, endKey, rawReads } = query
    const read = heightOf(rawReads?.kvReads.find(({ key }) => key === found.key)?.version)
    return { code: TxValidationCode.PHANTOM_READ_CONFLICT, namespace, ...found, read, range: { startKey, endKey } }
  }
  return undefined
}

function mvccConflict(namespace: Namespace, key: string, read: Version | undefined, current: Height | undefined): ReadConflict {
  return { code: TxValidationCode.MVCC_READ_CONFLICT, namespace, key, read: heightOf(read), current }
}

function heightOf(version: Version | undefined): Height | undefined {
  return version === undefined ? undefined : { blockNumber: Number(version.blockNum), txNumber: Number(version.txNum) }
}
