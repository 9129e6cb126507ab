// The price of repeating a transaction's range queries, whatever the state holds. The units are those of transaction-cost.ts.

import { type QueryReadsMerkleSummary, RangeQueryInfo } from './messages/kv-rwset.ts'
import { decoded } from './protobuf/errors.ts'
import { MAX_TRANSACTION_RANGE_KEYS, RANGE_MERKLE_DEGREE } from './protocol-limits.ts'

/** Reading and hashing a key. Two queries with the most results that a chaincode can get fit into one transaction. */
const KEY = 4
/** Hashing a key of 64 KiB. Overlapping ranges multiply the work that a few long keys cause, so their keys all have this price. */
const LONGEST_KEY = 100
/** The number of summarized ranges that may contain the same key at the ordinary price. */
const MAX_OVERLAP = 8
/**
 * The cost is computed for unauthenticated envelopes, so one with more summaries, or with more strings and messages, has the highest price without
 * being decoded. An endorser's results reach the default maximum at about 1,200 and 500,000.
 */
export const MAX_SUMMARIES = 5_000
const MAX_CONTENTS = 600_000
const HIGHEST_PRICE = MAX_TRANSACTION_RANGE_KEYS * LONGEST_KEY

/**
 * Returns the most keys that validation reads for a summary, true or false. A hash of level n stands for (degree + 1)^n keys, and validation
 * stops at the first hash that the summary lacks.
 */
export function mostSummarizedKeys({ maxDegree, maxLevel, maxLevelHashes }: QueryReadsMerkleSummary): number {
  return Math.min((maxLevelHashes.length + 1) * (maxDegree + 1) ** Math.max(1, maxLevel), MAX_TRANSACTION_RANGE_KEYS)
}

/**
 * Returns the price of the serialized RangeQueryInfos that have a summary. A malformed one has the highest price.
 *
 * @param contents the number of strings and messages in their transaction
 */
export function summariesCost(queries: readonly Uint8Array[], contents: number): number {
  if (queries.length > MAX_SUMMARIES || contents > MAX_CONTENTS) return HIGHEST_PRICE
  const starts: Buffer[] = []
  const ends: Buffer[] = []
  let keys = 0
  for (const bytes of queries) {
    const query = decoded(() => RangeQueryInfo.decode(bytes))
    if (query?.readsMerkleHashes === undefined) return HIGHEST_PRICE
    // A tree of a low degree needs a hash for every few keys.
    keys += mostSummarizedKeys(query.readsMerkleHashes) * (query.readsMerkleHashes.maxDegree < RANGE_MERKLE_DEGREE ? 2 : 1)
    // An empty end is the end of the namespace, and no UTF-8 text has the byte 0xff.
    const [start, end] = [Buffer.from(query.startKey), query.endKey === '' ? Buffer.of(0xff) : Buffer.from(query.endKey)]
    if (start.compare(end) >= 0) continue
    starts.push(start)
    ends.push(end)
  }
  for (const bounds of [starts, ends]) bounds.sort(Buffer.compare)
  const isOverlapping = starts.slice(MAX_OVERLAP).some((start, i) => start.compare(ends[i]!) < 0)
  return keys * (isOverlapping ? LONGEST_KEY : KEY)
}
