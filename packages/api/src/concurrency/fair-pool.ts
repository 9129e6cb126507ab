import { FairQueue, type Tenant } from './fair-queue.ts'
import { type InFlightHandle, InFlightSet } from './in-flight.ts'

/** A part of a {@link FairPool} that a tenant holds. */
export interface Lease<T = void> {
  readonly holder: T
  readonly weight: number
  /** Changes the weight without checking the limit. It does nothing after `release`. */
  resize(weight: number): void
  /** Returns the capacity to the pool. Further calls do nothing. */
  release(): void
}

interface Usage<T> {
  readonly name: string
  used: number
  readonly parts: T
}

type IdentityUsage<T> = Usage<InFlightSet<Lease<T>>>
type OrganizationUsage<T> = Usage<Map<string, IdentityUsage<T>>>

interface Waiter {
  readonly tenant: Tenant
  readonly weight: number
  readonly grant: () => void
}

/** How far identities that are below their share may take the pool beyond its limit, since their number has no bound. */
const IDENTITY_OVERDRAFT = 1.5

/**
 * Capacity, in slots or bytes, that is shared first between organizations and then between their identities.
 *
 * A tenant that is alone may use all of it. Work that has begun cannot be taken back, so a full pool still admits a tenant
 * that is below its equal share. With n organizations the use is therefore at most (1.5 + ln n) times the limit, plus
 * one lease of any weight for each organization. A pool whose holders can be ended uses `add` and `largest` instead, and
 * stays within its limit.
 */
export class FairPool<T = void> {
  /** Changing it affects only later decisions. */
  limit: number
  private readonly organizations = new Map<string, OrganizationUsage<T>>()
  private readonly waiters = new FairQueue<Waiter>()
  private total = 0
  /** The records of a tenant without leases. They stay until another tenant matters, since a busy client needs them again at once. */
  private idle: Pick<PoolLease<T>, 'organization' | 'identity'> | undefined

  constructor(limit: number) {
    this.limit = limit
  }

  /** The total weight of the leases. */
  get used(): number {
    return this.total
  }

  /** Whether an organization holds more than its equal share. */
  get hasBorrower(): boolean {
    this.forgetIdle()
    return this.organizations.values().some(({ used }) => used > this.limit / this.organizations.size)
  }

  /** Returns the total weight of an organization's leases. */
  usedBy(mspId: string): number {
    return this.organizations.get(mspId)?.used ?? 0
  }

  /** Returns the total weight of one identity's leases. */
  usedByIdentity({ mspId, id }: Tenant): number {
    return this.organizations.get(mspId)?.parts.get(id)?.used ?? 0
  }

  /** Returns whether the weight fits within the limit or within the tenant's share. */
  admits({ mspId, id }: Tenant, weight = 1): boolean {
    const { limit, total, organizations } = this
    if (total + weight <= limit) return true
    this.forgetIdle()
    const organization = organizations.get(mspId)
    // An organization's first lease may have any weight, unless its share would be less than one slot.
    if (organization === undefined) return organizations.size < limit
    const share = limit / organizations.size
    if (organization.used + weight <= share) return true
    if (total + weight > limit * IDENTITY_OVERDRAFT) return false
    const identity = organization.parts.get(id)
    return identity === undefined || identity.used + weight <= share / organization.parts.size
  }

  /** Returns a lease if the pool admits it. */
  take(this: FairPool, tenant: Tenant, weight = 1): Lease | undefined {
    return this.admits(tenant, weight) ? this.add(tenant, weight, undefined) : undefined
  }

  /**
   * Waits until the pool admits a lease. The caller must bound the number of waiters.
   *
   * @throws the reason of the signal
   */
  acquire(this: FairPool, tenant: Tenant, weight = 1, signal?: AbortSignal): Promise<Lease> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const abort = (): void => {
        this.waiters.delete(tenant, handle)
        reject(signal!.reason)
      }
      const grant = (): void => {
        signal?.removeEventListener('abort', abort)
        resolve(this.add(tenant, weight, undefined))
      }
      if (this.admits(tenant, weight)) return grant()
      const handle = this.waiters.push(tenant, { tenant, weight, grant })
      signal?.addEventListener('abort', abort)
    })
  }

  /** Returns a lease without checking the limit. */
  add({ mspId, id }: Tenant, weight: number, holder: T): Lease<T> {
    const { organizations, idle } = this
    if (idle?.identity.name === id && idle.organization.name === mspId) this.idle = undefined
    else this.forgetIdle()
    const organization = organizations.get(mspId) ?? { name: mspId, used: 0, parts: new Map<string, IdentityUsage<T>>() }
    const identity = organization.parts.get(id) ?? { name: id, used: 0, parts: new InFlightSet<Lease<T>>() }
    if (organization.parts.size === 0) organizations.set(mspId, organization)
    if (identity.parts.size === 0) organization.parts.set(id, identity)
    const lease = new PoolLease(holder, organization, identity, this.charge)
    this.charge(lease, weight)
    return lease
  }

  private readonly charge = (lease: PoolLease<T>, weight: number): void => {
    const { organization, identity } = lease
    if (identity.parts.size === 0) {
      this.forgetIdle()
      this.idle = { organization, identity }
    }
    const change = weight - lease.weight
    lease.weight = weight
    identity.used += change
    organization.used += change
    this.total += change
    if (change < 0 && this.waiters.size > 0) this.wake()
  }

  /**
   * Returns the leases of the identity that uses the most in the organization that uses the most.
   *
   * @param first which lease comes first in the result, and which tenant wins a tie
   */
  largest(first: 'oldest' | 'newest' = 'oldest'): readonly Lease<T>[] {
    this.forgetIdle()
    if (this.organizations.size === 0) return []
    const ordered = <V>(all: Iterable<V>): V[] => (first === 'oldest' ? [...all] : [...all].reverse())
    const identities = mostUsed(ordered(this.organizations.values()))
    return ordered(mostUsed(ordered(identities.values())))
  }

  private forgetIdle(): void {
    if (this.idle === undefined) return
    const { organization, identity } = this.idle
    this.idle = undefined
    organization.parts.delete(identity.name)
    if (organization.parts.size === 0) this.organizations.delete(organization.name)
  }

  private wake(): void {
    const next = () => this.waiters.shift(({ tenant, weight }) => this.admits(tenant, weight))
    for (let waiter = next(); waiter !== undefined; waiter = next()) waiter.grant()
  }
}

/** A transaction takes about ten leases, so they have no closures. */
class PoolLease<T> implements Lease<T> {
  weight = 0
  private readonly handle: InFlightHandle<Lease<T>>

  constructor(
    readonly holder: T,
    readonly organization: OrganizationUsage<T>,
    readonly identity: IdentityUsage<T>,
    private readonly charge: (lease: PoolLease<T>, weight: number) => void,
  ) {
    this.handle = identity.parts.add(this)
  }

  resize(weight: number): void {
    if (this.handle.isLinked) this.charge(this, weight)
  }

  release(): void {
    if (this.identity.parts.delete(this.handle)) this.charge(this, 0)
  }
}

function mostUsed<T>(all: readonly Usage<T>[]): T {
  return all.reduce((a, b) => (b.used > a.used ? b : a)).parts
}
