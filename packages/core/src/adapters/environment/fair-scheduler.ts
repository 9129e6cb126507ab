import { FairQueue, type Tenant } from '../../concurrency/fair-queue.ts'
import {
  BYTES_PER_COST,
  CONTENDED_TURN_COST,
  HEAVY_LOAD_FACTOR,
  MAX_RESERVED_IDLE_MS,
  MAX_RESERVED_PERIOD_MS,
  MIN_LOAD,
  OVERLOAD_UTILIZATION,
  PERIOD_MS,
  TURN_COST,
} from './limits.ts'

/** The event loop, as the scheduler observes it. Times are in milliseconds since an arbitrary origin. */
export interface EventLoop {
  now(): number
  /** The total time for which the loop has waited for events. */
  idleTime(): number
}

/** The recent demand of an organization or an identity. */
interface Account {
  /** The cost of recent requests. It halves with each period, but never falls below `queued`. */
  load: number
  queued: number
  isHeavy: boolean
}

interface Organization extends Account {
  readonly identities: Map<string, Account>
}

interface Task {
  readonly organization: Organization
  readonly identity: Account
  readonly cost: number
  readonly start: () => void
}

/**
 * Shares the event loop between the callers of a server, by deciding when their requests start.
 *
 * Requests start once the loop has read all sockets, so that those that arrived together share their messages to orderers,
 * chaincode threads and signature workers. Organizations, and then identities, take turns.
 *
 * Taking turns does not protect a caller that waits for each response, because every step of its request queues behind the
 * work that others have started. A period in which the loop was overloaded is therefore followed by an equally long one that
 * is reserved for the callers that demand no more than the average. It ends early if they leave the loop idle.
 */
export class FairScheduler {
  private readonly loop: EventLoop
  private readonly queue = new FairQueue<Task>()
  private readonly organizations = new Map<string, Organization>()
  private period = { isReserved: false, began: 0, length: 0, idleTime: 0 }
  /** The loop's idle time when a request of a caller that is not heavy last started. */
  private idleAtLightStart = 0
  private isTurnDue = false
  private recheck: NodeJS.Timeout | undefined

  constructor(loop: EventLoop) {
    this.loop = loop
  }

  /**
   * Calls `start` in the tenant's turn, never synchronously. The caller must bound the number of queued requests.
   *
   * @param bytes the size of the data that the request works on
   * @param start must not throw
   */
  run(tenant: Tenant, bytes: number, start: () => void): void {
    const { organizations } = this
    let organization = organizations.get(tenant.mspId)
    if (organization === undefined) organizations.set(tenant.mspId, (organization = { ...UNUSED, identities: new Map() }))
    let identity = organization.identities.get(tenant.id)
    if (identity === undefined) organization.identities.set(tenant.id, (identity = { ...UNUSED }))
    const cost = 1 + Math.floor(bytes / BYTES_PER_COST)
    organization.load += cost
    organization.queued += cost
    identity.load += cost
    identity.queued += cost
    this.queue.push(tenant, { organization, identity, cost, start })
    this.requestTurn()
  }

  /** Charges work that has been done, such as a large response. It takes the tenant's next turn. */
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
    const idleTime = this.loop.idleTime()
    this.advancePeriod(this.loop.now(), idleTime)
    const isReady = this.period.isReserved ? isLight : () => true
    for (let left = this.isContended ? CONTENDED_TURN_COST : TURN_COST; left > 0; ) {
      const task = this.queue.shift(isReady)
      if (task === undefined) {
        if (this.queue.size > 0) this.recheck = setTimeout(() => this.requestTurn(), 1)
        return
      }
      if (isLight(task)) this.idleAtLightStart = idleTime
      task.organization.queued -= task.cost
      task.identity.queued -= task.cost
      left -= task.cost
      task.start()
    }
    if (this.queue.size > 0) this.requestTurn()
  }

  private get isContended(): boolean {
    const [first] = this.organizations.values()
    return this.organizations.size > 1 || (first?.identities.size ?? 0) > 1
  }

  private advancePeriod(now: number, idleTime: number): void {
    const { period } = this
    const elapsed = now - period.began
    const isUnused = idleTime - this.idleAtLightStart > MAX_RESERVED_IDLE_MS
    if (elapsed < period.length && !(period.isReserved && isUnused)) return
    let isReserved = false
    if (!period.isReserved) {
      const decay = 0.5 ** (elapsed / PERIOD_MS)
      for (const { identities } of this.organizations.values()) review(identities, decay)
      review(this.organizations, decay)
      isReserved = !isUnused && idleTime - period.idleTime < elapsed * (1 - OVERLOAD_UTILIZATION)
    }
    this.period = { isReserved, began: now, length: isReserved ? Math.min(elapsed, MAX_RESERVED_PERIOD_MS) : PERIOD_MS, idleTime }
  }
}

const UNUSED: Account = { load: 0, queued: 0, isHeavy: false }

function isLight({ organization, identity }: Task): boolean {
  return !organization.isHeavy && !identity.isHeavy
}

/** Marks the accounts that demand more than the average, ages all of them, and forgets those that have gone quiet. */
function review(accounts: Map<string, Account>, decay: number): void {
  let total = 0
  for (const { load } of accounts.values()) total += load
  const threshold = (HEAVY_LOAD_FACTOR * total) / accounts.size
  for (const [key, account] of accounts) {
    account.isHeavy = account.load > threshold
    account.load = Math.max(account.load * decay, account.queued)
    if (account.load < MIN_LOAD) accounts.delete(key)
  }
}

/** The scheduler of this thread. All servers share it, as they share the event loop. */
export const requestScheduler: FairScheduler = new FairScheduler({
  now: () => performance.now(),
  idleTime: () => performance.nodeTiming.idleTime,
})
