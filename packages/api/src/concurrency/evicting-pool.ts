import { FairPool, type Lease } from './fair-pool.ts'
import type { Tenant } from './fair-queue.ts'

/** Capacity whose holders can be ended at any time. When it overflows, the tenant that holds the most loses its heaviest lease. */
export class EvictingPool {
  private readonly pool: FairPool<() => void>
  private readonly tie: 'oldest' | 'newest'

  /** @param tie which of several equal leases is evicted */
  constructor(limit: number, tie: 'oldest' | 'newest') {
    this.pool = new FairPool(limit)
    this.tie = tie
  }

  get limit(): number {
    return this.pool.limit
  }

  /** The total weight of the leases. */
  get used(): number {
    return this.pool.used
  }

  /** @param onEvicted called once if the lease is taken away, possibly before this method returns */
  hold(tenant: Tenant, weight: number, onEvicted: () => void): Lease<unknown> {
    const lease = this.pool.add(tenant, weight, onEvicted)
    this.setLimit(this.pool.limit)
    return lease
  }

  /** Changes the limit, and evicts the leases that are beyond it. */
  setLimit(limit: number): void {
    const { pool } = this
    pool.limit = limit
    while (pool.used > pool.limit) {
      const victim = pool.largest(this.tie).reduce((a, b) => (b.weight > a.weight ? b : a))
      victim.release()
      victim.holder()
    }
  }
}
