import { FairPool, type Lease, type Tenant } from '@heddle/core/plugin/utilities'

/** The sender of a call. */
export interface Caller {
  /** The connection, as a tenant whose organization is the remote address. */
  readonly origin: Tenant
  /** The member that signed a request on the connection, or an anonymous tenant until one has. */
  tenant: Tenant
}

/** Whether a request on the caller's connection has been authenticated. */
export function isIdentified({ tenant }: Caller): boolean {
  return tenant.mspId !== ''
}

/** Capacity whose holders can be ended at any time. When it overflows, the tenant that holds the most loses its heaviest lease. */
export class EvictingPool {
  private readonly pool: FairPool<() => void>
  private readonly tie: 'oldest' | 'newest'

  /** @param tie which of several equal leases is evicted */
  constructor(limit: number, tie: 'oldest' | 'newest') {
    this.pool = new FairPool(limit)
    this.tie = tie
  }

  /** @param onEvicted called once if the lease is taken away, possibly before this method returns */
  hold(tenant: Tenant, weight: number, onEvicted: () => void): Lease<unknown> {
    const { pool } = this
    const lease = pool.add(tenant, weight, onEvicted)
    while (pool.used > pool.limit) {
      const victim = pool.largest(this.tie).reduce((a, b) => (b.weight > a.weight ? b : a))
      victim.release()
      victim.holder()
    }
    return lease
  }
}

/** Capacity that members and unauthenticated connections have separately, `limit` each, so that neither can evict the other. */
export class CallerPools {
  private readonly unauthenticated: EvictingPool
  private readonly members: EvictingPool

  constructor(limit: number) {
    // A legitimate client sends its request quickly, so the oldest is evicted first.
    this.unauthenticated = new EvictingPool(limit, 'oldest')
    this.members = new EvictingPool(limit, 'oldest')
  }

  hold(caller: Caller, weight: number, onEvicted: () => void): Lease<unknown> {
    return isIdentified(caller)
      ? this.members.hold(caller.tenant, weight, onEvicted)
      : this.unauthenticated.hold(caller.origin, weight, onEvicted)
  }
}

/**
 * Limits the concurrent calls of one method. Each state of a call has `limit` slots.
 *
 * Waiting is nearly free, so a client could occupy all waiting slots indefinitely. When they are full, the client that holds the most
 * therefore loses one.
 */
export class CallLimiter {
  /** Calls that wait for their client's request. */
  readonly receiving: CallerPools
  readonly active: FairPool
  /** Authenticated calls that wait for an event that may never happen. */
  readonly waiting: EvictingPool

  constructor(limit: number) {
    this.receiving = new CallerPools(limit)
    this.active = new FairPool(limit)
    this.waiting = new EvictingPool(limit, 'newest')
  }
}
