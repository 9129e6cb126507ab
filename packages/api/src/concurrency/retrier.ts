import { isTransient, messageOf } from '../model/errors.ts'
import type { Environment } from '../ports/environment.ts'
import { coreToken } from '../ports/tokens.ts'
import { backoffDelay, withJitter } from './backoff.ts'
import { sleep } from './sleep.ts'

const INITIAL_BACKOFF_MS = 20
const MAX_BACKOFF_MS = 2_000
/** As long as a node may miss heartbeats before callers try another. */
const OUTAGE_AFTER_MS = 2_000

export const RetrierToken = coreToken<Retrier>('Retrier')

/** When `Retrier.retry` stops trying. */
export interface RetryLimits {
  /** In milliseconds. Default: until the node stops. */
  readonly forMs?: number | undefined
  /** Default: `isTransient`. */
  readonly isRetryable?: (error: unknown) => boolean
}

/** Repeats the failed backend calls of one node with exponential backoff. The node is not ready while any call is being repeated. */
export class Retrier {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'logger'>
  /** The calls that are being repeated, oldest first. Each has its own controller, because a signal with many listeners is slow. */
  private readonly failing = new Map<AbortController, string>()
  /** When `failing` was last empty, on the monotonic clock. */
  private failingSince = 0
  private isStopped = false

  constructor(environment: Retrier['environment']) {
    this.environment = environment
  }

  /** Describes the oldest call that is being repeated; undefined if there is none. */
  get notReadyReason(): string | undefined {
    return this.failing.values().next().value
  }

  /** Whether calls have been failing for so long that requests are better sent to another node. */
  get isOutage(): boolean {
    return this.failing.size > 0 && this.environment.clock.monotonic() - this.failingSince >= OUTAGE_AFTER_MS
  }

  /**
   * Repeats `attempt` after a first attempt has failed with `error`.
   *
   * @param what names the call in the log and in `notReadyReason`
   * @throws the last error, if it is not retryable, the time is up or the node stops
   */
  async retry<T>(what: string, error: unknown, attempt: () => T | PromiseLike<T>, limits: RetryLimits = {}): Promise<T> {
    const { forMs = Number.POSITIVE_INFINITY, isRetryable = isTransient } = limits
    const { clock, random, logger } = this.environment
    const end = clock.monotonic() + forMs
    const abort = new AbortController()
    let last = error
    try {
      for (let retry = 0; isRetryable(last) && !this.isStopped && clock.monotonic() < end; retry++) {
        if (this.failing.size === 0) {
          this.failingSince = clock.monotonic()
          logger.warn({ err: last, call: what }, 'a call failed; retrying with backoff')
        }
        this.failing.set(abort, `retrying ${what}: ${messageOf(last)}`)
        await sleep(clock, withJitter(backoffDelay(retry, INITIAL_BACKOFF_MS, MAX_BACKOFF_MS), random), abort.signal, true)
        try {
          const result = await attempt()
          if (this.failing.size === 1) logger.info({ call: what }, 'the call succeeded after retries')
          return result
        } catch (next) {
          last = next
        }
      }
      throw last
    } finally {
      this.failing.delete(abort)
    }
  }

  /** Gives each waiting call one last attempt, and repeats no further calls. */
  stop(): void {
    this.isStopped = true
    for (const abort of this.failing.keys()) abort.abort()
  }
}
