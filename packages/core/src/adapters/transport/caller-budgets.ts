import { FairPool, type Lease } from '../../concurrency/fair-pool.ts'
import type { Tenant } from '../../concurrency/fair-queue.ts'
import type { Metrics } from '../../ports/metrics.ts'
import { countRefusal } from '../environment/metrics.ts'
import type { Admitted } from './admission.ts'
import type { Budget } from './inbox.ts'
import type { TcpLimits } from './limits.ts'

/** Returns the tenant to which a connection's work is charged. */
export function tenantOf({ mspId, name }: Admitted): Tenant {
  return { mspId, id: name }
}

/** The memory that the inbound connections of one transport share. */
export class CallerBudgets {
  readonly #partial: FairPool
  readonly #responses: FairPool
  readonly #metrics: Metrics

  constructor(limits: TcpLimits, metrics: Metrics) {
    this.#partial = new FairPool(limits.maxClientPartialBytes)
    this.#responses = new FairPool(limits.maxUnreadResponseBytes)
    this.#metrics = metrics
  }

  /** Returns one connection's budget for incomplete messages. */
  partialMessages(tenant: Tenant): Budget {
    let lease: Lease | undefined
    return {
      take: (bytes) => {
        if (!this.#partial.admits(tenant, bytes)) {
          this.refused('maxClientPartialBytes')
          return false
        }
        lease ??= this.#partial.add(tenant, 0)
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
    const lease = this.#responses.take(tenant, bytes)
    if (lease === undefined) this.refused('maxUnreadResponseBytes')
    return lease
  }

  refused(limit: keyof TcpLimits): void {
    countRefusal(this.#metrics, `transport.${limit}`)
  }
}
