import { FairQueue, type Tenant } from '../concurrency/fair-queue.ts'
import type { InFlightHandle } from '../concurrency/in-flight.ts'
import {
  ANONYMOUS_COST_FACTOR,
  BYTES_PER_COST,
  CONTENTION_MS,
  DRAINED_IDLE_MS,
  IDENTITY_QUOTA,
  MAX_ANTICIPATION_MS,
  MAX_DRAIN_MS,
  MS_PER_COST,
  ORGANIZATION_QUOTA,
  TURN_COST,
} from './limits.ts'

/** The event loop, as the scheduler observes it. Times are in milliseconds since an arbitrary origin. */
export interface EventLoop {
  /** A monotonic time. */
  now(): number
  /** The total time for which the loop has waited for events. */
  idleTime(): number
}

/** A turn that has been requested. It refers to the function that it starts. */
export type QueuedTurn = InFlightHandle<{ readonly tenant: Tenant; readonly cost: number; readonly start: () => void }>

type Task = QueuedTurn['entry']

/** A new member's first request is anonymous and usually small, and must not wait for the rounds that large ones use up. */
export const LARGE_ANONYMOUS = '\0large'

/** What an organization has started in the current round. */
interface Spending {
  total: number
  /** The cost for each identity, and the loop's idle time when its last request started. */
  readonly identities: Map<string, { cost: number; readonly idleTime: number }>
}

/**
 * Shares the event loop between the callers of a server, by deciding when their requests start.
 *
 * Requests start once the loop has read all sockets, so that those that arrived together share their messages to orderers,
 * chaincode threads and signature workers. Organizations, and then identities, take turns.
 *
 * Turns alone protect nobody, because starting is cheap and each later step queues behind all that others have started. While
 * there are several callers, each therefore has a quota for a round, and the round lasts until the loop has worked it off. A
 * caller that waits for each response cannot use its quota in that time, so the round then goes on for as long again, unless
 * such callers leave the loop idle.
 */
export class FairScheduler {
  private readonly loop: EventLoop
  private readonly queue = new FairQueue<Task>()
  private readonly spent = new Map<string, Spending>()
  private roundBegan = 0
  private idleAtBegin = 0
  /** When the round ends at the latest, once its work has drained. */
  private roundEnds: number | undefined
  /** The loop's idle time when a caller last used up its quota; undefined if none has in this round. */
  private idleAtExhaustion: number | undefined
  private lastTenant: Tenant | undefined
  private hasNewTenant = false
  private contendedUntil = 0
  private isTurnDue = false
  private recheck: NodeJS.Timeout | undefined

  constructor(loop: EventLoop) {
    this.loop = loop
  }

  /**
   * Calls `start` in the tenant's turn, never synchronously. The caller must bound the number of queued turns. A request
   * waits in a `RequestBudget` instead, which does that.
   *
   * @param bytes the size of the data that the request works on
   * @param start must not throw
   */
  run(tenant: Tenant, bytes: number, start: () => void): QueuedTurn {
    const { mspId, id } = this.lastTenant ?? tenant
    this.hasNewTenant ||= mspId !== tenant.mspId || id !== tenant.id
    this.lastTenant = tenant
    const cost = 1 + Math.floor(bytes / BYTES_PER_COST)
    const queued = tenant.mspId === '' && cost > 1 ? { mspId: LARGE_ANONYMOUS, id: tenant.id } : tenant
    this.requestTurn()
    return this.queue.push(queued, { tenant: queued, cost: tenant.mspId === '' ? cost * ANONYMOUS_COST_FACTOR : cost, start })
  }

  /** Removes a turn from the queue, unless it has started. */
  cancel(turn: QueuedTurn): void {
    this.queue.delete(turn.entry.tenant, turn)
  }

  /** Charges work that has been done, such as a large response. */
  charge(tenant: Tenant, bytes: number): void {
    if (bytes >= BYTES_PER_COST) this.run(tenant, bytes, () => {})
  }

  private requestTurn(): void {
    if (this.isTurnDue) return
    this.isTurnDue = true
    setImmediate(() => this.turn())
  }

  private turn(): void {
    this.isTurnDue = false
    clearTimeout(this.recheck)
    const now = this.loop.now()
    if (this.hasNewTenant) this.contendedUntil = now + CONTENTION_MS
    this.hasNewTenant = false
    const isContended = now < this.contendedUntil
    const idleTime = isContended ? this.loop.idleTime() : 0
    if (isContended) this.advanceRound(now, idleTime)
    for (let left = TURN_COST; left > 0; ) {
      const task = this.queue.shift(({ tenant }) => !isContended || this.hasQuota(tenant))
      if (task === undefined) {
        if (this.queue.size > 0) this.recheck = setTimeout(() => this.requestTurn(), 1)
        return
      }
      left -= task.cost
      if (isContended) this.startAndCharge(task, idleTime)
      else task.start()
    }
    if (this.queue.size > 0) this.requestTurn()
  }

  private hasQuota({ mspId, id }: Tenant): boolean {
    const spent = this.spent.get(mspId)
    return spent === undefined || (spent.total < ORGANIZATION_QUOTA && (spent.identities.get(id)?.cost ?? 0) < IDENTITY_QUOTA)
  }

  private startAndCharge({ tenant, cost: estimate, start }: Task, idleTime: number): void {
    const began = this.loop.now()
    start()
    const measured = Math.floor((this.loop.now() - began) / MS_PER_COST)
    const cost = estimate + measured
    const spent: Spending = this.spent.get(tenant.mspId) ?? { total: 0, identities: new Map() }
    this.spent.set(tenant.mspId, spent)
    spent.total += cost
    spent.identities.set(tenant.id, { cost: cost + (spent.identities.get(tenant.id)?.cost ?? 0), idleTime })
    if (!this.hasQuota(tenant)) this.idleAtExhaustion = idleTime
  }

  private advanceRound(now: number, idleTime: number): void {
    const elapsed = now - this.roundBegan
    const isDrained = idleTime - (this.idleAtExhaustion ?? this.idleAtBegin) >= DRAINED_IDLE_MS
    if (!isDrained && elapsed < MAX_DRAIN_MS) return
    if (this.idleAtExhaustion !== undefined) {
      this.roundEnds ??= now + Math.min(elapsed, MAX_DRAIN_MS)
      if (now < this.roundEnds && this.expectsRequest(idleTime)) return
    }
    this.forgiveQuota()
    this.roundBegan = now
    this.idleAtBegin = idleTime
    this.roundEnds = undefined
    this.idleAtExhaustion = undefined
  }

  /** What a caller has spent beyond its quota counts against the next round. */
  private forgiveQuota(): void {
    for (const [mspId, spent] of this.spent) {
      for (const [id, identity] of spent.identities) {
        identity.cost -= IDENTITY_QUOTA
        if (identity.cost <= 0) spent.identities.delete(id)
      }
      spent.total = Math.max(0, spent.total - ORGANIZATION_QUOTA)
      if (spent.total === 0 && spent.identities.size === 0) this.spent.delete(mspId)
    }
  }

  /** Whether a caller that has quota left was active just now. */
  private expectsRequest(idleTime: number): boolean {
    for (const [mspId, { identities }] of this.spent)
      for (const [id, last] of identities)
        if (idleTime - last.idleTime < MAX_ANTICIPATION_MS && this.hasQuota({ mspId, id })) return true
    return false
  }
}

/** The scheduler of this thread. All servers share it, as they share the event loop. */
export const requestScheduler: FairScheduler = new FairScheduler({
  now: () => performance.now(),
  idleTime: () => performance.nodeTiming.idleTime,
})
