import {
  MAX_BLOCK_RANGE_KEYS,
  MAX_RANGE_MERKLE_DEGREE,
  MAX_TRANSACTION_RANGE_KEYS,
  RANGE_QUERY_COST_KEYS,
  RANGE_VALUE_BYTES_PER_KEY,
} from '@heddle/api/internal/model/protocol-limits'
import type { SortedKeys } from '@heddle/api/internal/model/sorted-keys'
import { compareUtf8 } from '@heddle/api/ledger'
import type { KVRead, QueryReadsMerkleSummary, RangeQueryInfo } from '@heddle/api/model'
import type { Height, Namespace } from '@heddle/api/state-db'
import { type BlockState, isPublicNamespace } from './block-state.ts'
import { CommittedRange, type RangeEntry, type RangeHead } from './committed-range.ts'
import { RangeMerkle } from './range-merkle.ts'
import type { UpdateBatch } from './update-batch.ts'
import { sameVersion } from './versions.ts'

/** The number of keys that the range queries of a transaction or block may still scan. */
export class RangeBudget {
  /** The protocol limit that a query under this budget has reached. */
  limit: string | undefined
  private left: number
  private readonly parent: RangeBudget | undefined

  /** @param parent the enclosing budget, which is charged as well */
  constructor(keys: number = MAX_TRANSACTION_RANGE_KEYS, parent?: RangeBudget) {
    this.left = keys
    this.parent = parent
  }

  static ofBlock(): RangeBudget {
    return new RangeBudget(MAX_BLOCK_RANGE_KEYS)
  }

  /** Charges the budget. Returns false if it is exceeded. */
  charge(keys: number): boolean {
    this.left -= keys
    if (this.left < 0) this.reach(this.parent === undefined ? 'MAX_BLOCK_RANGE_KEYS' : 'MAX_TRANSACTION_RANGE_KEYS')
    return this.left >= 0 && this.parent?.charge(keys) !== false
  }

  reach(limit: string): void {
    this.limit = limit
    this.parent?.reach(limit)
  }
}

function valueCost({ value }: RangeEntry): number {
  return Math.floor((value?.length ?? 0) / RANGE_VALUE_BYTES_PER_KEY)
}

/** The first difference between the recorded result of a range query and its current result. */
export interface Phantom {
  /** Empty if no key can be named, because only hashes are recorded for a long range. */
  readonly key: string
  /** The current version of the key; undefined if it was deleted. */
  readonly current: Height | undefined
}

const KEY_CHARS_PER_STEP = 256
const UNNAMED: Phantom = { key: '', current: undefined }

/**
 * Reruns a recorded range query over the committed state and the block's pending updates.
 *
 * Fabric: core/ledger/kvledger/txmgmt/validation/rangequery_validator.go. Input on which Fabric's peer exits (a read
 * without a version, a degree below 2, more hashes than fit a level) counts as a difference here.
 *
 * @param budget the transaction's budget; exceeding it counts as a difference on every peer
 * @param head what `readAhead` has found for the query
 * @returns undefined if the result equals the recorded one
 */
export async function findPhantom(
  namespace: Namespace,
  query: RangeQueryInfo,
  state: BlockState,
  updates: UpdateBatch,
  budget: RangeBudget,
  head?: RangeHead,
): Promise<Phantom | undefined> {
  if (!budget.charge(RANGE_QUERY_COST_KEYS)) return UNNAMED
  const range = new CurrentRange(namespace, query, state, updates, await state.slices.run(updates.liveKeys(namespace)), head)
  try {
    return query.readsMerkleHashes === undefined
      ? await compareReads(query.rawReads?.kvReads ?? [], range, budget)
      : await compareSummary(query.readsMerkleHashes, range, budget)
  } finally {
    await range.close()
  }
}

async function compareReads(reads: readonly KVRead[], range: CurrentRange, budget: RangeBudget): Promise<Phantom | undefined> {
  for (const { key, version } of reads) {
    const entry = await range.next()
    if (entry === undefined || compareUtf8(entry.key, key) > 0) return { key, current: undefined }
    if (entry.key !== key || version === undefined || !sameVersion(entry.version, version)) return phantomOf(entry)
    if (!budget.charge(valueCost(entry))) return UNNAMED
  }
  const more = await range.next()
  return more && phantomOf(more)
}

function phantomOf({ key, version }: RangeEntry): Phantom {
  return { key, current: version }
}

async function compareSummary(
  recorded: QueryReadsMerkleSummary,
  range: CurrentRange,
  budget: RangeBudget,
): Promise<Phantom | undefined> {
  if (recorded.maxDegree > MAX_RANGE_MERKLE_DEGREE) budget.reach('MAX_RANGE_MERKLE_DEGREE')
  if (recorded.maxDegree < 2 || recorded.maxDegree > MAX_RANGE_MERKLE_DEGREE) return UNNAMED
  const merkle = new RangeMerkle(recorded.maxDegree)
  let matched = 0
  for (;;) {
    const entry = await range.next()
    if (entry === undefined) break
    if (!budget.charge(1 + valueCost(entry))) return UNNAMED
    merkle.add({ key: entry.key, version: { blockNum: entry.version.blockNumber, txNum: entry.version.txNumber } })
    const { maxLevel, maxLevelHashes } = merkle.partial()
    if (maxLevel < recorded.maxLevel || matched === maxLevelHashes.length) continue
    // Compare each hash as soon as it is complete, so that a long range that differs need not be read to its end.
    const expected = recorded.maxLevelHashes[matched]
    const actual = maxLevelHashes[matched]
    if (maxLevelHashes.length > recorded.maxLevelHashes.length || expected === undefined || actual === undefined) return UNNAMED
    if (Buffer.compare(actual, expected) !== 0) return UNNAMED
    matched++
  }
  const summary = merkle.done().readsMerkleHashes
  return summary !== undefined && sameSummary(summary, recorded) ? undefined : UNNAMED
}

function sameSummary(a: QueryReadsMerkleSummary, b: QueryReadsMerkleSummary): boolean {
  return (
    a.maxLevel === b.maxLevel &&
    a.maxLevelHashes.length === b.maxLevelHashes.length &&
    a.maxLevelHashes.every((hash, i) => Buffer.compare(hash, b.maxLevelHashes[i]!) === 0)
  )
}

/**
 * Iterates the current keys of a range: committed entries overlaid with the block's updates, then the end key if the
 * query was not exhausted.
 */
class CurrentRange {
  private readonly namespace: Namespace
  private readonly state: BlockState
  private readonly updates: UpdateBatch
  /** The last key that the simulation saw; it belongs to the result. */
  private endKey: string | undefined
  private readonly committed: CommittedRange | undefined
  private readonly written: Iterator<string> | undefined
  private nextWritten: string | undefined
  private readonly end: string

  /** @param live the keys that the block has written so far */
  constructor(
    namespace: Namespace,
    query: RangeQueryInfo,
    state: BlockState,
    updates: UpdateBatch,
    live: SortedKeys,
    head?: RangeHead,
  ) {
    const { startKey, endKey, itrExhausted } = query
    this.namespace = namespace
    this.state = state
    this.updates = updates
    this.endKey = itrExhausted ? undefined : endKey
    this.end = endKey
    if (!isPublicNamespace(namespace) || (endKey !== '' && compareUtf8(startKey, endKey) >= 0)) return
    this.committed = new CommittedRange(namespace, startKey, endKey, state, updates, head)
    this.written = live.from(startKey, false)
    this.advance()
  }

  async next(): Promise<RangeEntry | undefined> {
    const committed = await this.committed?.peek()
    const written = this.nextWritten
    const pause = this.state.slices.spend(1 + Math.max(committed?.key.length ?? 0, written?.length ?? 0) / KEY_CHARS_PER_STEP)
    if (pause !== undefined) await pause
    if (written !== undefined && (committed === undefined || compareUtf8(written, committed.key) < 0)) {
      this.advance()
      return this.updates.get(this.namespace, written)
    }
    return committed === undefined ? this.lastKey() : this.committed!.take()
  }

  async close(): Promise<void> {
    await this.committed?.close()
  }

  private advance(): void {
    const key: string | undefined = this.written!.next().value
    this.nextWritten = key !== undefined && (this.end === '' || compareUtf8(key, this.end) < 0) ? key : undefined
  }

  private lastKey(): RangeEntry | undefined {
    const key = this.endKey
    if (key === undefined) return undefined
    this.endKey = undefined
    const pending = this.updates.get(this.namespace, key)
    if (pending !== undefined) return pending.value === undefined ? undefined : pending
    const committed = this.state.get(this.namespace, key)
    return committed === undefined ? undefined : { key, version: committed.version }
  }
}
