import type { Access } from './footprint-index.ts'
import { DELAY_SHARE, MAX_DEBT_LEASES, MIN_EXCUSED_LEASES } from './limits.ts'

/**
 * Limits the time for which one client's holds delay other clients. It is a leaky bucket for each kind of access, so a client that scans
 * ranges keeps the protection of its writes. Times are monotonic milliseconds.
 */
export class DelayQuota {
  /** When a proposal of this client last got its turn after a wait, as a sequence number. */
  lastTurn = 0
  private readonly leaseMs: number
  private readonly emptyAt: Record<Access, number> = { read: 0, write: 0 }
  /** A moving average of the time for which this client's transactions hold their keys. */
  private usualMs: number | undefined

  constructor(leaseMs: number) {
    this.leaseMs = leaseMs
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

  charge(access: Access, delayMs: number, now: number): void {
    const debt = Math.min(this.debt(access, now) + delayMs, MAX_DEBT_LEASES * this.leaseMs)
    this.emptyAt[access] = now + debt / DELAY_SHARE
  }

  /** One abandoned hold is enough. A client whose writes delay others loses the protection of its reads too. */
  isExceeded(access: Access, now: number): boolean {
    return Math.max(this.debt(access, now), this.debt('write', now)) > this.leaseMs / 2
  }

  private debt(access: Access, now: number): number {
    return Math.max(0, this.emptyAt[access] - now) * DELAY_SHARE
  }
}
