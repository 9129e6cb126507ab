import { EvictingPool, FairPool, type Lease, type Tenant } from '@heddle/api/utilities'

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

/** Capacity that members and unauthenticated connections have separately, `limit` each, so that neither can evict the other. */
class CallerPools {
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
