import { type Admitted, countRefusal, nodeTenant } from '@heddle/api/transport'
import { FairPool, type Lease, type Metrics, RequestBudget, type Tenant } from '@heddle/api/utilities'
import type { Budget } from './inbox.ts'
import type { TcpLimits } from './limits.ts'

/** Returns the tenant to which a connection's work is charged. */
export function tenantOf({ mspId, name, isNode }: Admitted): Tenant {
  return isNode ? nodeTenant(mspId, name) : { mspId, id: name }
}

/** The memory that the connections of one transport share. */
export class CallerBudgets {
  private readonly partial: Readonly<Record<'maxClientPartialBytes' | 'maxNodePartialBytes', FairPool>>
  readonly requests: RequestBudget
  private readonly responses: FairPool
  private readonly metrics: Metrics

  constructor(limits: TcpLimits, metrics: Metrics) {
    this.partial = {
      maxClientPartialBytes: new FairPool(limits.maxClientPartialBytes),
      maxNodePartialBytes: new FairPool(limits.maxNodePartialBytes),
    }
    this.requests = new RequestBudget(limits.maxOpenRequestBytes)
    this.responses = new FairPool(limits.maxUnreadResponseBytes)
    this.metrics = metrics
  }

  /** Returns one connection's budget for incomplete messages. */
  partialMessages(peer: Admitted): Budget {
    const limit = peer.isNode ? 'maxNodePartialBytes' : 'maxClientPartialBytes'
    const pool = this.partial[limit]
    const tenant = tenantOf(peer)
    let lease: Lease | undefined
    return {
      take: (bytes) => {
        if (!pool.admits(tenant, bytes)) {
          this.refused(limit)
          return false
        }
        lease ??= pool.add(tenant, 0)
        lease.resize(lease.weight + bytes)
        return true
      },
      release: (bytes) => {
        lease?.resize(lease.weight - bytes)
        if (lease?.weight !== 0) return
        lease.release()
        lease = undefined
      },
    }
  }

  /** Returns the memory for a response, or undefined if the caller has used its share. */
  response(tenant: Tenant, bytes: number): Lease | undefined {
    const lease = this.responses.take(tenant, bytes)
    if (lease === undefined) this.refused('maxUnreadResponseBytes')
    return lease
  }

  refused(limit: keyof TcpLimits): void {
    countRefusal(this.metrics, `transport.${limit}`)
  }
}
