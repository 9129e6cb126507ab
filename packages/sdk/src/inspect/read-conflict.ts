import { isDeepStrictEqual } from 'node:util'
import { hashedNamespace } from '@heddle/api/internal/model/namespace'
import type { TxRwSet } from '@heddle/api/ledger'
import { compareUtf8, TxValidationCode } from '@heddle/api/ledger'
import type { RangeQueryInfo } from '@heddle/api/model'
import { type Height, isAbove } from '@heddle/api/state-db'
import { keyOfHash } from '@heddle/core/internal/validate/block-state'
import { clipped, heightOf } from './field-views.ts'
import type { LedgerPast, PastChange } from './ledger-past.ts'
import type { ConflictView } from './views.ts'
import type { WorkBudget } from './work-budget.ts'

/** What a transaction recorded about a key. */
interface Read extends Pick<ConflictView, 'read' | 'range'> {
  /** Its position in the order in which validation checks the reads. */
  readonly rank: number
}

/**
 * Finds the cause of a read conflict. Peers do not store it, so the blocks are searched backward for the latest change of each key that the
 * transaction read, until one differs from the version that was read. That works on any ledger, with or without a key history.
 * If that transaction has changed several of them, the cause is the first, as in the client's status. So a record precedes its index entries.
 *
 * @param code MVCC_READ_CONFLICT or PHANTOM_READ_CONFLICT
 * @returns undefined if the change is too far back, or if no transaction made it, as when private data expires
 */
export async function findConflict(
  past: LedgerPast,
  rwset: TxRwSet,
  at: Height,
  code: number,
  budget: WorkBudget,
): Promise<ConflictView | undefined> {
  const isPhantom = code === TxValidationCode.PHANTOM_READ_CONFLICT
  const readOf = isPhantom ? rangeReads(rwset, budget) : keyReads(rwset)
  const current = new Set<string>()
  let cause: { readonly rank: number; readonly view: ConflictView } | undefined
  for await (const change of past.changesBefore(at, budget)) {
    if (cause !== undefined && isAbove(cause.view.winner, change.at)) break
    const found = await readOf(change)
    // Metadata for a key that does not exist has no effect.
    if (found === undefined || current.has(idOf(change)) || (change.metadata !== undefined && found.read === null)) continue
    const { chaincode, collection, key, isDelete, transactionId } = change
    // Any write in the same block invalidates the read of a single key, even the deletion of a key that does not exist.
    const isStale =
      !isDeepStrictEqual(found.read, isDelete ? null : change.at) || (!isPhantom && change.at.blockNumber === at.blockNumber)
    const { rank, ...read } = found
    if (!isStale) current.add(idOf(change))
    else if (cause === undefined || rank < cause.rank) {
      const hashed = collection === undefined ? {} : ({ collection, isHash: true } as const)
      cause = {
        rank,
        view: { chaincode, ...hashed, key: clipped(key), ...read, winner: { ...change.at, transactionId, isDelete } },
      }
    }
  }
  return cause?.view
}

function idOf({ namespace, key }: Pick<PastChange, 'namespace' | 'key'>): string {
  return `${namespace.length}:${namespace}${key}`
}

function keyReads({ namespaces }: TxRwSet): (change: PastChange) => Read | undefined {
  const reads = new Map<string, Read>()
  for (const { namespace, kv, collections } of namespaces) {
    for (const { key, version } of kv.reads)
      reads.set(idOf({ namespace, key }), { rank: reads.size, read: heightOf(version) ?? null })
    for (const { name, hashed } of collections)
      for (const { keyHash, version } of hashed.hashedReads)
        reads.set(idOf({ namespace: hashedNamespace(namespace, name), key: keyOfHash(keyHash) }), {
          rank: reads.size,
          read: heightOf(version) ?? null,
        })
  }
  return (change) => reads.get(idOf(change))
}

function rangeReads({ namespaces }: TxRwSet, budget: WorkBudget): (change: PastChange) => Promise<Read | undefined> {
  const ranges = new Map(namespaces.toReversed().map(({ namespace, kv }) => [namespace, kv.rangeQueriesInfo]))
  return async ({ namespace, key }) => {
    const queries = ranges.get(namespace) ?? []
    const query = queries.find((each) => covers(each, key))
    await budget.spend((queries.length + (query?.rawReads?.kvReads.length ?? 0)) * (1 + key.length))
    if (query === undefined) return undefined
    const range = { chaincode: namespace, startKey: clipped(query.startKey), endKey: clipped(query.endKey) }
    const rank = queries.indexOf(query)
    if (query.readsMerkleHashes !== undefined) return { rank, range, read: undefined }
    return { rank, range, read: heightOf(query.rawReads?.kvReads.find((each) => each.key === key)?.version) ?? null }
  }
}

/** If the chaincode stopped before the end of the range, `endKey` is the last key that it read. */
function covers({ startKey, endKey, itrExhausted }: RangeQueryInfo, key: string): boolean {
  return compareUtf8(key, startKey) >= 0 && (endKey === '' || compareUtf8(key, endKey) < (itrExhausted ? 0 : 1))
}
