import { payloadCost } from '@heddle/api/internal/model/transaction-cost'
import type { Cost } from '@heddle/api/model'

/** Returns the cost of a transaction that adds `units` to its block, and the certificates of its endorsers if they are new there. */
export function costOfUnits(units: number, endorsers: readonly Uint8Array[] = []): Cost {
  const certificates = (1 + endorsers.length) * payloadCost(new Uint8Array(0)).certificates
  return { bytes: 0, elements: 0, keys: units, signatures: 0, certificates, total: units + certificates, endorsers }
}
