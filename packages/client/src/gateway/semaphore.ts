import type { Deadline, Deadlines, Expiring } from '@heddle/api/internal/concurrency/deadlines'
import { InFlightSet } from '@heddle/api/internal/concurrency/in-flight'
import { HeddleError } from '@heddle/api/internal/model/errors'
import { GatewayError } from './errors.ts'

/** The maximum number of queued calls. Each costs about two kilobytes in addition to its arguments. */
const MAX_WAITING = 100_000

/** The error codes of calls that got no response. They do not count as progress for the queued calls. */
const UNANSWERED: ReadonlySet<string> = new Set([
  'EVALUATE_TIMEOUT',
  'ENDORSE_TIMEOUT',
  'SUBMIT_UNAVAILABLE',
  'OUTCOME_UNKNOWN',
  'COMMIT_STATUS_TIMEOUT',
])

/** How long a call may wait for a permit. */
export interface AcquireOptions {
  /** The timeout restarts as long as other calls get responses, so it expires only when there is no progress. */
  readonly deadlines: Deadlines
  readonly signal: AbortSignal | undefined
  /** Creates the error for a call that timed out or was aborted. */
  readonly timeoutError: (cause: unknown) => Error
}

/**
 * Limits the number of concurrent calls and queues the rest in FIFO order. Thousands of calls that start together would
 * all finish late, because each step of the first would wait for the same step of the last.
 */
export class Semaphore {
  private readonly permits: number
  private readonly maxWaiting: number
  private readonly waiting = new InFlightSet<Waiter>()
  private active = 0
  private answered = 0

  constructor(permits: number, maxWaiting = MAX_WAITING) {
    this.permits = permits
    this.maxWaiting = maxWaiting
  }

  /** Takes a permit if one is free. The caller must release it with `releaseAfter`. */
  tryAcquire(): boolean {
    if (this.active >= this.permits) return false
    this.active++
    return true
  }

  /**
   * Waits for a permit and takes it.
   *
   * @throws GatewayError GATEWAY_OVERLOADED if the queue is full, or the error from `options.timeoutError`
   */
  acquire(options: AcquireOptions): Promise<void> {
    const { signal, timeoutError } = options
    if (signal?.aborted === true) return Promise.reject(timeoutError(signal.reason))
    if (this.waiting.size >= this.maxWaiting) {
      const message = `${this.waiting.size} calls are already queued`
      return Promise.reject(new GatewayError('GATEWAY_OVERLOADED', message, { limit: this.maxWaiting }))
    }
    return new Promise((resolve, reject) => {
      const handle = this.waiting.add(
        new Waiter(
          options,
          () => this.answered,
          () => this.waiting.delete(handle),
          resolve,
          reject,
        ),
      )
    })
  }

  /** Fails all queued calls. */
  rejectWaiting(error: Error): void {
    for (let next = this.waiting.oldest; next !== undefined; next = this.waiting.oldest) next.entry.refuse(error)
  }

  /** Returns the outcome of work that holds a permit, and then passes the permit to the next queued call. */
  async releaseAfter<T>(work: Promise<T>): Promise<T> {
    try {
      const result = await work
      this.answered++
      return result
    } catch (error) {
      if (!(error instanceof HeddleError && UNANSWERED.has(error.code))) this.answered++
      throw error
    } finally {
      const next = this.waiting.oldest
      if (next === undefined) this.active--
      else next.entry.grant()
    }
  }
}

class Waiter implements Expiring {
  private readonly options: AcquireOptions
  private readonly answered: () => number
  private readonly dequeue: () => void
  private readonly resolve: () => void
  private readonly reject: (error: Error) => void
  private seen: number
  private deadline: Deadline

  constructor(
    options: AcquireOptions,
    answered: () => number,
    dequeue: () => void,
    resolve: () => void,
    reject: (error: Error) => void,
  ) {
    this.options = options
    this.answered = answered
    this.dequeue = dequeue
    this.resolve = resolve
    this.reject = reject
    this.seen = answered()
    this.deadline = options.deadlines.set(this)
    options.signal?.addEventListener('abort', this, { once: true })
  }

  /** Called when the signal aborts. */
  handleEvent(): void {
    this.fail(this.options.signal?.reason)
  }

  grant(): void {
    this.cleanUp()
    this.resolve()
  }

  expire(): void {
    const answered = this.answered()
    if (answered === this.seen) {
      this.fail(undefined)
      return
    }
    this.seen = answered
    this.deadline = this.options.deadlines.set(this)
  }

  refuse(error: Error): void {
    this.cleanUp()
    this.reject(error)
  }

  private fail(cause: unknown): void {
    this.refuse(this.options.timeoutError(cause))
  }

  private cleanUp(): void {
    this.dequeue()
    this.options.deadlines.cancel(this.deadline)
    this.options.signal?.removeEventListener('abort', this)
  }
}

/** One semaphore per kind of call, so that queries do not wait behind transactions, nor submissions behind endorsements. */
export interface StepSemaphores {
  readonly evaluate: Semaphore
  /** Limits endorsements, and transactions that run all their steps in one call. */
  readonly endorse: Semaphore
  readonly submit: Semaphore
}

/**
 * @param endorsements the peer's limit on concurrent endorsements. Queries and transactions each get two fifths; the
 * rest is left for clients in other processes.
 */
export function createStepSemaphores(endorsements = 2_500): StepSemaphores {
  const permits = Math.max(1, Math.floor((endorsements * 2) / 5))
  return { evaluate: new Semaphore(permits), endorse: new Semaphore(permits), submit: new Semaphore(permits) }
}
