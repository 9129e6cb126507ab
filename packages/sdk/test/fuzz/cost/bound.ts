// What a request may use, and how near a measurement comes to that.
import { MAX_ENDORSEMENTS } from '@heddle/api/internal/model/protocol-limits'
import { payloadCost } from '@heddle/api/internal/model/transaction-cost'
import { type Cost, MAX_TRANSACTION_COST } from '@heddle/api/ledger'
import type { Usage } from './meter.ts'

/** What a request may use: a fixed amount, and an amount for each unit of its cost. Times are those of the reference machine. */
export const BOUND = {
  cpuMs: { fixed: 60, perUnit: 0.005 },
  heapMiB: { fixed: 48, perUnit: 200 / 2 ** 20 },
  /** The target for any transaction that orderers accept. A step may exceed it only by its allowance, and is then reported. */
  maxCpuMs: 3_000,
  /** A config update makes both nodes load the whole configuration, whatever it changes. */
  unitsOfUpdate: 500_000,
  /** A proposal, or a transaction that bypasses the orderer's filters, is held to this many units for each byte if that is less. */
  unitsPerByte: 4,
  /** The allowance of a step of a sequence, for the work that SECURITY.md lists as not bounded by the cost. */
  step: {
    /** For each unit of its `keys`: the index row, the small key-level policy and the private value that a key may have. */
    unitsPerKeyUnit: 4,
    unitsPerPrivateByte: 1 / 16,
    /** For each byte that earlier steps have stored, about 80 ms for each MiB. A step may pass over the state once, with a small constant. */
    unitsPerStoredByte: 1 / 64,
  },
} as const

/** One request and what it has used. */
export interface Finding extends Usage {
  readonly kind: 'transaction' | 'forced transaction' | 'config update' | 'proposal'
  /** The validation code, the status of the response, or the code of the refusal. */
  readonly outcome: string
  readonly isAccepted: boolean
  readonly bytes: number
  readonly cost: number
  /** The cost to which the bound applies. */
  readonly units: number
  /** How the request, and those before it, differ from ordinary ones. */
  readonly shape: readonly string[]
  /** Set for a transaction of a sequence. */
  readonly step?: {
    readonly index: number
    readonly name: string
    /** With cold caches, the peer was restarted just before the transaction. */
    readonly caches: 'warm' | 'cold'
    /** The part of `units` that comes from `BOUND.step`. */
    readonly allowanceUnits: number
    /** What the earlier transactions have paid for and not used. */
    readonly prepaidUnits: number
  }
}

export const RESOURCES = ['cpuMs', 'heapMiB'] as const

/** Returns the share of its bound that a request has used of one resource. */
export function share(finding: Finding, resource: (typeof RESOURCES)[number], speed: number): number {
  const { fixed, perUnit } = BOUND[resource]
  const allowed = fixed + perUnit * finding.units
  if (resource === 'heapMiB') return finding.heapMiB / allowed
  const isCapped = finding.kind === 'transaction' && finding.isAccepted
  const cap = BOUND.maxCpuMs + perUnit * (finding.step?.allowanceUnits ?? 0)
  return finding.cpuMs / speed / (isCapped ? Math.min(allowed, cap) : allowed)
}

export const excess = (finding: Finding, speed: number): number =>
  Math.max(...RESOURCES.map((each) => share(finding, each, speed)))

/** Whether a request has used more than its own cost and the earlier transactions of its sequence have paid for. */
export const isViolation = (finding: Finding, speed: number): boolean =>
  excess({ ...finding, units: finding.units + (finding.step?.prepaidUnits ?? 0) }, speed) > 1

const ONE_SIGNATURE = payloadCost(new Uint8Array(0)).signatures

/** Returns the cost to which the bound applies. An accepted request cannot claim more than the maximum cost. */
export function unitsOf(kind: Finding['kind'], cost: Cost, bytes: number): number {
  // Each signature covers its own copy of the results, but peers verify only so many.
  const verified = Math.min(1, (MAX_ENDORSEMENTS * ONE_SIGNATURE) / cost.signatures)
  const linear = cost.bytes * verified + BOUND.unitsPerByte * bytes
  if (kind === 'proposal') return linear
  if (kind === 'forced transaction') return Math.min(cost.total, linear)
  return Math.min(cost.total, MAX_TRANSACTION_COST) + (kind === 'config update' ? BOUND.unitsOfUpdate : 0)
}
