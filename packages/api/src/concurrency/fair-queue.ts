import { type InFlightHandle, InFlightSet } from './in-flight.ts'

/**
 * The caller to whom work is charged. Capacity is shared between organizations first, because a member's CA can issue any
 * number of identities. An `Identity` is a tenant, but only once its signature is verified.
 */
export interface Tenant {
  readonly mspId: string
  /** Distinguishes the callers of one organization. */
  readonly id: string
}

/** Returns the tenant of a caller that is not authenticated. All such callers together count as one organization. */
export function anonymous(connection: string): Tenant {
  return { mspId: '', id: connection }
}

/** Returns the tenant of a peer or orderer. An organization's nodes have a share of their own, which its clients cannot use up. */
export function nodeTenant(mspId: string, name: string): Tenant {
  return { mspId: `${mspId}\0nodes`, id: name }
}

/** A queue that serves organizations in turn, their identities in turn, and the items of each identity in order. */
export class FairQueue<T> {
  private readonly organizations = new Map<string, Map<string, InFlightSet<T>>>()
  private count = 0

  get size(): number {
    return this.count
  }

  /** Returns the tenants that have items, in the order of their turns. */
  tenants(): Tenant[] {
    return [...this.organizations].flatMap(([mspId, identities]) => [...identities.keys()].map((id) => ({ mspId, id })))
  }

  /** Appends an item, and returns the handle with which `delete` removes it. */
  push({ mspId, id }: Tenant, item: T): InFlightHandle<T> {
    const identities = this.organizations.get(mspId) ?? new Map<string, InFlightSet<T>>()
    const items = identities.get(id) ?? new InFlightSet<T>()
    if (identities.size === 0) this.organizations.set(mspId, identities)
    if (items.size === 0) identities.set(id, items)
    this.count++
    return items.add(item)
  }

  /** Removes an item if it is still queued. */
  delete({ mspId, id }: Tenant, handle: InFlightHandle<T>): void {
    const identities = this.organizations.get(mspId)
    const items = identities?.get(id)
    if (items?.delete(handle) !== true) return
    this.count--
    if (items.size === 0) identities!.delete(id)
    if (identities!.size === 0) this.organizations.delete(mspId)
  }

  /** Removes and returns the next item. An identity whose first item is not ready is passed over, and keeps its place. */
  shift(isReady: (item: T) => boolean): T | undefined {
    // Iterating over entries would allocate a pair and an iterator for each.
    for (const mspId of this.organizations.keys()) {
      const identities = this.organizations.get(mspId)!
      for (const id of identities.keys()) {
        const items = identities.get(id)!
        const first = items.oldest!
        if (!isReady(first.entry)) continue
        moveToEnd(identities, id, items)
        moveToEnd(this.organizations, mspId, identities)
        this.delete({ mspId, id }, first)
        return first.entry
      }
    }
    return undefined
  }
}

function moveToEnd<V>(map: Map<string, V>, key: string, value: V): void {
  if (map.size === 1) return
  map.delete(key)
  map.set(key, value)
}
