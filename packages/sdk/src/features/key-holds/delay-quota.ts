import type { Access } from './footprint-index.ts'
import { ACCEPTED_DELAY_LEASES, ACCEPTED_DELAY_SHARE, DELAY_SHARE, MAX_DEBT_LEASES, MIN_EXCUSED_LEASES } from './limits.ts'

/** Limits the time for which one client's holds delay other clients, and for which all of theirs together delay it. */
export class DelayQuota {
  /** When a proposal of this client last got its turn after a wait, as a sequence number. */
  lastTurn = 0
  readonly caused: DelayBucket
  readonly suffered: DelayBucket
  private readonly leaseMs: number
  /** A moving average of the time for which this client's transactions hold their keys. */
  private usualMs: number | undefined

  constructor(leaseMs: number) {
    this.leaseMs = leaseMs
    // One abandoned hold is enough.
    this.caused = new DelayBucket(DELAY_SHARE, leaseMs / 2, MAX_DEBT_LEASES * leaseMs)
    this.suffered = new DelayBucket(ACCEPTED_DELAY_SHARE, ACCEPTED_DELAY_LEASES * leaseMs, MAX_DEBT_LEASES * leaseMs)
  }

  committed(heldMs: number): void {
    this.usualMs = (3 * (this.usualMs ?? heldMs) + heldMs) / 4
  }

  /**
   * Returns the wait that this client accepts from another: twice what it takes itself. A fixed time would be too short on a busy peer,
   * and on an idle one a hostile client could use all of it in every turn.
   */
  excusedMs(access: Access): number {
    return Math.max(2 * (this.usualMs ?? this.leaseMs / 4), MIN_EXCUSED_LEASES[access] * this.leaseMs)
  }
}

/** A leaky bucket for each kind of access, so that a client that scans ranges keeps the protection of its writes. Times are monotonic. */
class DelayBucket {
  private readonly emptyAt: Record<Access, number> = { read: 0, write: 0 }

  constructor(
    private readonly share: number,
    private readonly burstMs: number,
    private readonly maxMs: number,
  ) {}

  charge(delayMs: Readonly<Record<Access, number>>, now: number): void {
    for (const access of ['read', 'write'] as const)
      this.emptyAt[access] = now + Math.min(this.debt(access, now) + delayMs[access], this.maxMs) / this.share
  }

  /** Delays by writes end the protection of reads too. */
  isExceeded(access: Access, now: number): boolean {
    return Math.max(this.debt(access, now), this.debt('write', now)) > this.burstMs
  }

  private debt(access: Access, now: number): number {
    return Math.max(0, this.emptyAt[access] - now) * this.share
  }
}
