import { FairPool, type Lease, type Tenant } from '@heddle/core/plugin'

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

/** Chooses the lease to end among those of one tenant, which are in order of arrival. */
type Choice = (leases: readonly Lease<() => void>[]) => Lease<() => void>

/** Capacity whose holders can be ended at any time. When it overflows, the tenant that holds the most loses a lease. */
export class EvictingPool {
  private readonly pool: FairPool<() => void>
  private readonly choose: Choice

  constructor(limit: number, choose: Choice) {
    this.pool = new FairPool(limit)
    this.choose = choose
  }

  /** @param onEvicted called once if the lease is taken away, possibly before this method returns */
  hold(tenant: Tenant, weight: number, onEvicted: () => void): Lease<unknown> {
    const { pool } = this
    const lease = pool.add(tenant, weight, onEvicted)
    while (pool.used > pool.limit) {
      const victim = this.choose(pool.largest())
      victim.release()
      victim.holder()
    }
    return lease
  }
}

/**
 * Limits the concurrent calls of one method. There are three pools of `limit` slots each: active calls, calls that wait
 * for a message from an unauthenticated client, and authenticated calls that wait for an event that may never happen.
 *
 * Waiting is nearly free, so a client could occupy all waiting slots indefinitely. When a waiting pool is full, the
 * client that holds the most slots therefore loses one.
 */
export class CallLimiter {
  readonly active: FairPool
  readonly unauthenticated: EvictingPool
  readonly members: EvictingPool

  constructor(limit: number) {
    this.active = new FairPool(limit)
    // A legitimate client authenticates quickly, so the oldest call of a connection is evicted first.
    this.unauthenticated = new EvictingPool(limit, (calls) => calls[0]!)
    this.members = new EvictingPool(limit, (calls) => calls.at(-1)!)
  }
}

/**
 * The memory of the requests that are being received or handled. Members and unauthenticated connections have half of it
 * each, so that neither can evict the other.
 */
export class RequestMemory {
  private readonly unauthenticated: EvictingPool
  private readonly members: EvictingPool

  constructor(limit: number) {
    const heaviest: Choice = (leases) => leases.reduce((a, b) => (b.weight > a.weight ? b : a))
    this.unauthenticated = new EvictingPool(limit / 2, heaviest)
    this.members = new EvictingPool(limit / 2, heaviest)
  }

  hold(caller: Caller, bytes: number, onEvicted: () => void): Lease<unknown> {
    return isIdentified(caller)
      ? this.members.hold(caller.tenant, bytes, onEvicted)
      : this.unauthenticated.hold(caller.origin, bytes, onEvicted)
  }
}
