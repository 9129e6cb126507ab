import { payloadCost } from '@heddle/api/internal/model/transaction-cost'
import type { Cost } from '@heddle/api/ledger'

/** Returns the cost of a transaction that adds `units` to its block, and the certificates of its endorsers if they are new there. */
export function costOfUnits(units: number, endorsers: readonly Uint8Array[] = []): Cost {
  const certificates = (1 + endorsers.length) * payloadCost(new Uint8Array(0)).certificates
  return {
    bytes: 0,
    elements: 0,
    keys: units,
    signatures: 0,
    certificates,
    ranges: 0,
    metadata: 0,
    total: units + certificates,
    endorsers,
  }
}

/** Returns a range query with a false summary. Three levels cost more than a transaction may, although release 0.4 accepts them. */
export function summarizedRange(maxLevel: number, hashes = 1, startKey = '', endKey = '') {
  const maxLevelHashes = Array.from({ length: hashes }, () => new Uint8Array(32))
  return { startKey, endKey, itrExhausted: true, readsMerkleHashes: { maxDegree: 50, maxLevel, maxLevelHashes } }
}
