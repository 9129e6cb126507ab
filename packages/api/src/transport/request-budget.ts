import { FairPool, type Lease } from '../concurrency/fair-pool.ts'
import type { Tenant } from '../concurrency/fair-queue.ts'
import { InFlightSet } from '../concurrency/in-flight.ts'
import { type QueuedTurn, requestScheduler } from './fair-scheduler.ts'
import { CALL_BYTES, LEASES_PER_SEARCH, MESSAGE_BYTES } from './limits.ts'
import { fractionAt, overload } from './overload.ts'

/** The sender of a call. Its tenant may change while the call is open. */
export interface BudgetCaller {
  readonly tenant: Tenant
  /** While the tenant is anonymous, memory is shared by this instead: the connection, as a tenant whose organization is its address. */
  readonly origin?: Tenant
}

/** The part of a {@link RequestBudget} that one call holds. Each method that adds bytes may evict the call before it returns. */
export interface Reservation {
  /** Whether any of the call's messages has had its turn. */
  readonly hasStarted: boolean
  /** Whether the call has been evicted or released. The other methods then do nothing. */
  readonly isReleased: boolean
  /** Sets the bytes that the call holds itself, such as an incomplete message. It must drop them when it is evicted. */
  resize(bytes: number): void
  /**
   * Takes over a message until the caller's turn, and then calls `start`. The messages of a call start in order. Only `start` may
   * refer to the message, because dropping that function is how the budget frees it.
   *
   * @param bytes the size of the message
   * @param start must not throw or reject. If it returns a promise, the bytes count until that settles, even if the call is released.
   * @param workBytes the size of the data that the turn is charged for. Default: `bytes`.
   */
  inTurn(bytes: number, start: () => unknown, workBytes?: number): void
  /** Declares that the call's work only waits, and stops when the call ends. The call can then be evicted although it has started. */
  markWaiting(): void
  /** Ends the call, and drops the messages that wait. */
  release(): void
}

/**
 * The memory that a server gives to the calls of its clients. The budget owns the requests that wait, so its account cannot differ
 * from what is in memory: a request stops counting only when the budget drops it, or when the work on it has ended.
 *
 * When the budget is full, the caller that holds the most loses its largest call. Work that has started cannot be taken back, so if
 * that caller has no other, the rule of {@link FairPool} decides who may still add. Members and anonymous callers each have the whole
 * limit, so that neither can evict the other. Both limits shrink while the process is overloaded.
 */
export class RequestBudget {
  private readonly pools: Pools

  /** @param limit in bytes. A call counts 8 KiB more than it holds, and a message 1 KiB more than its size. */
  constructor(readonly limit: number) {
    this.pools = { anonymous: new CallPool(limit, true), members: new CallPool(limit, false) }
  }

  /**
   * Returns the reservation of a new call, which counts from its first use.
   *
   * @param onEvicted tells the caller to retry later. The reservation has been released by then.
   */
  reserve(caller: BudgetCaller, onEvicted: () => void): Reservation {
    return new CallReservation(this.pools, caller, onEvicted)
  }
}

type Pools = Readonly<Record<'anonymous' | 'members', CallPool>>

class CallPool {
  readonly leases: FairPool<CallReservation>
  /** How many additions go without a search for victims, so that a flood of tiny calls cannot make each of them slow. */
  private skippedSearches = 0

  constructor(
    private readonly limit: number,
    private readonly isAnonymous: boolean,
  ) {
    this.leases = new FairPool(limit)
  }

  /** Evicts calls after an addition, and returns whether the tenant may keep what it holds. */
  makeRoom(tenant: Tenant): boolean {
    overload.watch(this)
    if (this.isOverLimit() && --this.skippedSearches < 0) this.shed()
    return this.leases.admits(tenant, 0)
  }

  shed(): boolean {
    while (this.isOverLimit()) {
      // An honest client sends its first request quickly, while a member's oldest calls are its listeners.
      const leases = this.leases.largest(this.isAnonymous ? 'oldest' : 'newest')
      this.skippedSearches = Math.floor(leases.length / LEASES_PER_SEARCH)
      const victims = leases.filter(({ holder }) => holder.isEvictable).sort((a, b) => b.weight - a.weight)
      if (victims.length === 0) break
      for (const { holder } of victims.slice(0, 1 + this.skippedSearches)) if (this.isOverLimit()) holder.evict()
    }
    return this.leases.used > 0
  }

  private isOverLimit(): boolean {
    const { leases } = this
    const { memory, delay } = overload.pressure
    leases.limit = this.limit * fractionAt(this.isAnonymous ? memory : memory - 1)
    if (leases.used > leases.limit) return true
    // Delay closes only the upper half, because the node's own commits cause delay too, and a member's first request is anonymous.
    return leases.used > this.limit / 2 && (this.isAnonymous ? delay > 0 : delay > 1 && leases.hasBorrower)
  }
}

interface Message {
  readonly bytes: number
  readonly workBytes: number
  readonly start: () => unknown
}

class CallReservation implements Reservation {
  hasStarted = false
  isReleased = false
  private messages: InFlightSet<Message> | undefined
  /** The turn of the oldest message. The scheduler refers only to this reservation, and never to a message. */
  private turn: QueuedTurn | undefined
  private isWaiting = false
  private heldBytes = 0
  private waitingBytes = 0
  private runningBytes = 0
  private lease: Lease<CallReservation> | undefined
  /** The caller's tenant when the lease was taken. */
  private tenant: Tenant | undefined

  constructor(
    private readonly pools: Pools,
    private readonly caller: BudgetCaller,
    private readonly onEvicted: () => void,
  ) {}

  /** Ending a call that only runs would free nothing, and would leave its caller unsure of the outcome. */
  get isEvictable(): boolean {
    return !this.isReleased && (!this.isWorking || this.heldBytes + this.waitingBytes > 0)
  }

  private get isWorking(): boolean {
    return this.runningBytes > 0 && !this.isWaiting
  }

  markWaiting(): void {
    this.isWaiting = true
  }

  resize(bytes: number): void {
    if (this.isReleased) return
    this.heldBytes = bytes
    this.account()
  }

  inTurn(bytes: number, start: Message['start'], workBytes = bytes): void {
    if (this.isReleased) return
    this.messages ??= new InFlightSet()
    this.waitingBytes += this.messages.add({ bytes: bytes + MESSAGE_BYTES, workBytes, start }).entry.bytes
    this.account()
    if (this.turn === undefined) this.awaitTurn()
  }

  release(): void {
    this.isReleased = true
    if (this.turn !== undefined) requestScheduler.cancel(this.turn)
    this.messages = undefined
    this.heldBytes = this.waitingBytes = 0
    this.account()
  }

  evict(): void {
    if (this.isReleased) return
    this.release()
    this.onEvicted()
  }

  private awaitTurn(): void {
    const workBytes = this.messages?.oldest?.entry.workBytes
    this.turn = workBytes === undefined ? undefined : requestScheduler.run(this.caller.tenant, workBytes, () => this.startNext())
  }

  private startNext(): void {
    const oldest = this.messages!.oldest!
    const { bytes, start } = oldest.entry
    this.hasStarted = true
    this.messages!.delete(oldest)
    this.waitingBytes -= bytes
    this.runningBytes += bytes
    this.awaitTurn()
    const work = start()
    if (work instanceof Promise) void work.then(() => this.finish(bytes))
    else this.finish(bytes)
  }

  private finish(bytes: number): void {
    this.runningBytes -= bytes
    this.account()
  }

  private account(): void {
    const { lease } = this
    if (this.isReleased && !this.isWorking) return void lease?.release()
    const { tenant, origin = tenant } = this.caller
    const pool = tenant.mspId === '' ? this.pools.anonymous : this.pools.members
    const owner = tenant.mspId === '' ? origin : tenant
    const weight = CALL_BYTES + this.heldBytes + this.waitingBytes + this.runningBytes
    const hasGrown = tenant !== this.tenant || weight > lease!.weight
    if (tenant === this.tenant) lease!.resize(weight)
    else {
      lease?.release()
      this.lease = pool.leases.add(owner, weight, this)
      this.tenant = tenant
    }
    // This also ends a running call whose caller turns out to be above its share. Otherwise new connections could fill the budget without end.
    if (hasGrown && !pool.makeRoom(owner)) this.evict()
  }
}
