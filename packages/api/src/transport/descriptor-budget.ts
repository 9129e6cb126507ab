import { EvictingPool } from '../concurrency/evicting-pool.ts'
import type { Lease } from '../concurrency/fair-pool.ts'
import type { Tenant } from '../concurrency/fair-queue.ts'
import { countOpenFiles, openFileLimit } from '../config/open-file-limit.ts'

/** The fractions of the process's file descriptors that accepted connections get at most and at least. */
const MAX_SHARE = 1 / 2
const MIN_SHARE = 1 / 8
/** The fraction that they leave free. LevelDB alone may open a fifth of the descriptors. */
const FREE_SHARE = 1 / 4
/** Members leave this fraction of the connections' share to handshakes, so that a node or a probe can always connect. */
const HANDSHAKE_SHARE = 1 / 4
const COUNT_INTERVAL_MS = 1_000

/**
 * Bounds the connections of all listeners together, so that the ledger can still open its files. As within one listener, a new connection
 * is never refused. The caller that has the most loses its oldest, and an unauthenticated connection never displaces a member's.
 */
export class DescriptorBudget {
  private readonly anonymous = new EvictingPool(Number.POSITIVE_INFINITY, 'oldest')
  private readonly members = new EvictingPool(Number.POSITIVE_INFINITY, 'oldest')
  /** The descriptors that are not in the pools: files, connections between nodes, and whatever else the program has opened. */
  private others = 0
  private countedAt = Number.NEGATIVE_INFINITY

  constructor(private readonly system = { openFileLimit, countOpenFiles }) {}

  /** @param onEvicted closes the connection. It may be called before this method returns. */
  hold(pool: 'anonymous' | 'members', tenant: Tenant, onEvicted: () => void): Lease<unknown> {
    const lease = this[pool].hold(tenant, 1, onEvicted)
    const room = this.room()
    this.members.setLimit(room * (1 - HANDSHAKE_SHARE))
    this.anonymous.setLimit(room - this.members.used)
    return lease
  }

  private room(): number {
    const limit = this.system.openFileLimit()
    if (limit === Number.POSITIVE_INFINITY) return limit
    const used = this.anonymous.used + this.members.used
    // Few connections always fit, so a process with a high limit never counts.
    if (used > limit * MIN_SHARE && performance.now() - this.countedAt > COUNT_INTERVAL_MS) {
      this.countedAt = performance.now()
      this.others = (this.system.countOpenFiles() ?? used) - used
    }
    return Math.max(limit * MIN_SHARE, Math.min(limit * MAX_SHARE, limit * (1 - FREE_SHARE) - this.others))
  }
}

/** The budget that all listeners share. */
export const descriptors: DescriptorBudget = new DescriptorBudget()
