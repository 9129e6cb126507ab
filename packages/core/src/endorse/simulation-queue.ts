import { MAX_SIMULATION_PAUSE_MS, RECENT_CALLER_MS, SLOW_SIMULATION_MS } from '@heddle/api/internal/endorsement/limits'
import type { Awaitable, Clock, Timer } from '@heddle/api/utilities'
import { FairPool, FairQueue, type Lease, type Tenant } from '@heddle/api/utilities'

/** The right to run one simulation. */
export interface SimulationTurn {
  /** Further calls do nothing. */
  release(): void
}

interface Waiter {
  readonly tenant: Tenant
  readonly start: () => void
}

/** A whole organization, or one of its identities. */
interface Group {
  readonly mspId: string
  readonly id: string | undefined
}

/**
 * Shares the time of a peer's chaincodes between callers, by deciding when their simulations start.
 *
 * A chaincode's thread or server works in order of arrival, and the cost of a call is unknown until it has run. Only a few
 * simulations therefore run at a time, and the others wait here, where callers take turns. Equal numbers of turns still give almost
 * all the time to a caller with costly calls. So a caller that has a backlog and whose own simulations are slow is paused, until
 * they have ended and for as long again. Only one is paused at a time, so that the chaincodes stay busy.
 */
export class SimulationQueue {
  private readonly clock: Clock
  private readonly running: FairPool
  private readonly waiting = new FairQueue<Waiter>()
  private lastCaller: Tenant | undefined
  /** When proposals of different organizations, and of different identities, last followed each other. */
  private organizationsMetAt = Number.NEGATIVE_INFINITY
  private identitiesMetAt = Number.NEGATIVE_INFINITY
  private pause: { readonly group: Group; readonly timer: Timer } | undefined

  /** @param limit the number of simulations that run at a time, which callers share */
  constructor(clock: Clock, limit: number) {
    this.clock = clock
    this.running = new FairPool(limit)
  }

  /**
   * Waits for the tenant's turn. The caller must bound the number of waiters.
   *
   * @param call its signal is read only if the tenant has to wait, since it may be created on demand
   * @throws the reason of the signal
   */
  enter(tenant: Tenant, call?: { readonly signal: AbortSignal }): Awaitable<SimulationTurn> {
    const { mspId, id } = this.lastCaller ?? tenant
    this.lastCaller = tenant
    if (mspId !== tenant.mspId) this.organizationsMetAt = this.clock.monotonic()
    else if (id !== tenant.id) this.identitiesMetAt = this.clock.monotonic()
    if (this.mayStart(tenant)) return this.start(tenant)
    const signal = call?.signal
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      const leave = (): void => {
        this.waiting.delete(tenant, handle)
        reject(signal!.reason)
      }
      const start = (): void => {
        signal?.removeEventListener('abort', leave)
        resolve(this.start(tenant))
      }
      const handle = this.waiting.push(tenant, { tenant, start })
      signal?.addEventListener('abort', leave)
    })
  }

  private mayStart(tenant: Tenant): boolean {
    return (this.pause === undefined || !includes(this.pause.group, tenant)) && this.running.admits(tenant)
  }

  private start(tenant: Tenant): SimulationTurn {
    const startedAt = this.clock.monotonic()
    let lease: Lease | undefined = this.running.add(tenant, 1)
    return {
      release: () => {
        if (lease === undefined) return
        lease.release()
        lease = undefined
        if (this.waiting.size > 0) this.onEnded(tenant, startedAt)
      },
    }
  }

  private onEnded(tenant: Tenant, startedAt: number): void {
    const durationMs = this.clock.monotonic() - startedAt
    // A manual clock would never end the pause.
    if (durationMs >= SLOW_SIMULATION_MS && this.clock.manual !== true) {
      const group = this.pause?.group ?? this.groupToPause(tenant, startedAt - RECENT_CALLER_MS)
      if (group !== undefined && includes(group, tenant)) this.pauseFor(group, durationMs)
    }
    this.startWaiters()
  }

  /** Returns the tenant's group if that has a backlog, and another has called since the given time. */
  private groupToPause({ mspId, id }: Tenant, since: number): Group | undefined {
    const byOrganization = this.organizationsMetAt >= since
    if (!byOrganization && this.identitiesMetAt < since) return undefined
    const group = { mspId, id: byOrganization ? undefined : id }
    return this.waiting.tenants().some((each) => includes(group, each)) ? group : undefined
  }

  private pauseFor(group: Group, durationMs: number): void {
    this.pause?.timer.cancel()
    const end = (): void => {
      this.pause = undefined
      this.startWaiters()
    }
    this.pause = { group, timer: this.clock.setTimer(Math.min(durationMs, MAX_SIMULATION_PAUSE_MS), end, true) }
  }

  private startWaiters(): void {
    const next = () => this.waiting.shift(({ tenant }) => this.mayStart(tenant))
    for (let waiter = next(); waiter !== undefined; waiter = next()) waiter.start()
  }
}

function includes(group: Group, { mspId, id }: Tenant): boolean {
  return group.mspId === mspId && (group.id ?? id) === id
}
