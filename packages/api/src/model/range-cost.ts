// The price of repeating a transaction's range queries, whatever the state holds. The units are those of transaction-cost.ts.

import { type QueryReadsMerkleSummary, RangeQueryInfo } from './messages/kv-rwset.ts'
import { decoded } from './protobuf/errors.ts'
import { defaultDecodeLimits } from './protobuf/limits.ts'
import { MAX_TRANSACTION_RANGE_KEYS, RANGE_MERKLE_DEGREE } from './protocol-limits.ts'

/** Reading and hashing a key. Two queries with the most results that a chaincode can get fit into one transaction. */
const KEY = 4
/** Reading and hashing a key of 64 KiB. Overlapping ranges multiply the work that a few long or many deleted keys cause. */
const LONGEST_KEY = 500
/** The number of summarized ranges that may contain the same key at the ordinary price. The keys of further ones have the price of the longest. */
const MAX_OVERLAP = 8
/**
 * The cost is computed for unauthenticated envelopes, so one with more summaries, or with more strings and messages, has the highest price without
 * being decoded. An endorser's results reach the default maximum at about 1,200 and 500,000.
 */
export const MAX_SUMMARIES = 5_000
const MAX_CONTENTS = 600_000
const SUMMARY_LIMITS = { ...defaultDecodeLimits, maxElements: RANGE_MERKLE_DEGREE + 1 }
const HIGHEST_PRICE = MAX_TRANSACTION_RANGE_KEYS * LONGEST_KEY

/**
 * Returns the most keys that validation reads for a summary, true or false. A hash of level n stands for (degree + 1)^n keys, and validation
 * stops at the first hash that the summary lacks.
 */
export function mostSummarizedKeys({ maxDegree, maxLevel, maxLevelHashes }: QueryReadsMerkleSummary): number {
  return Math.min((maxLevelHashes.length + 1) * (maxDegree + 1) ** Math.max(1, maxLevel), MAX_TRANSACTION_RANGE_KEYS)
}

/**
 * Returns the price of the serialized RangeQueryInfos that have a summary. One that no endorser would produce has the highest price,
 * because a tree of a low degree needs many hashes, and one of a high degree holds many keys in memory.
 *
 * @param contents the number of strings and messages in their transaction
 */
export function summariesCost(queries: readonly Uint8Array[], contents: number): number {
  if (queries.length > MAX_SUMMARIES || contents > MAX_CONTENTS) return HIGHEST_PRICE
  const ranges: { readonly start: Buffer; readonly end: Buffer; readonly keys: number }[] = []
  let price = 0
  for (const bytes of queries) {
    const query = decoded(() => RangeQueryInfo.decode(bytes, SUMMARY_LIMITS))
    if (query?.readsMerkleHashes?.maxDegree !== RANGE_MERKLE_DEGREE) return HIGHEST_PRICE
    const keys = mostSummarizedKeys(query.readsMerkleHashes)
    price += keys * KEY
    // An empty end is the end of the namespace, and no UTF-8 text has the byte 0xff.
    const [start, end] = [Buffer.from(query.startKey), query.endKey === '' ? Buffer.of(0xff) : Buffer.from(query.endKey)]
    if (start.compare(end) < 0) ranges.push({ start, end, keys })
  }
  const ends = ranges.map(({ end }) => end).sort(Buffer.compare)
  ranges.sort((a, b) => a.start.compare(b.start))
  const overlapping = ranges.slice(MAX_OVERLAP).filter(({ start }, i) => start.compare(ends[i]!) < 0)
  return overlapping.reduce((sum, { keys }) => sum + keys * (LONGEST_KEY - KEY), price)
}
