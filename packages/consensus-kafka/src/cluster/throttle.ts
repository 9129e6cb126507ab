import { type Environment, sleep } from '@heddle/api/utilities'
import { MAX_THROTTLE_MS } from './limits.ts'

/**
 * The delay that a broker's quota imposes on the reads or on the appends of one topic. A broker responds at once with a
 * throttle time, and then ignores the connection for that long (KIP-219).
 */
export class Throttle {
  private readonly environment: Pick<Environment, 'clock' | 'logger'>
  private readonly explanation: string
  /** Monotonic times: when requests were first held up without progress, and when the next one may be sent. */
  private period: { readonly since: number; readonly until: number } | undefined
  /** Whether the last response was empty because of the quota. */
  private isWithheld = false

  /** @param explanation what is held up, and the remedy */
  constructor(environment: Pick<Environment, 'clock' | 'logger'>, explanation: string) {
    this.environment = environment
    this.explanation = explanation
  }

  /** Set while the delay is too long for a client to wait. */
  get notReadyReason(): string | undefined {
    const { period } = this
    if (period === undefined || period.until - period.since <= MAX_THROTTLE_MS) return undefined
    return this.isWithheld || this.environment.clock.monotonic() < period.until ? this.explanation : undefined
  }

  /**
   * Records the throttle time of a response, which is 0 within the quota.
   * @param isWithheld whether the broker left out the records, so that the request must be repeated
   */
  record(throttleMs: number, isWithheld = false): void {
    const { clock, logger } = this.environment
    const wasReady = this.notReadyReason === undefined
    const now = throttleMs > 0 ? clock.monotonic() : 0
    const since = isWithheld && this.isWithheld ? this.period!.since : now
    this.period = throttleMs > 0 ? { since, until: now + throttleMs } : undefined
    this.isWithheld = isWithheld
    if (wasReady && this.notReadyReason !== undefined) logger.warn({ throttleMs }, this.explanation)
  }

  /** Resolves when the next request may be sent, or on abort. */
  async wait(signal: AbortSignal): Promise<void> {
    if (this.period === undefined) return
    const { clock } = this.environment
    const remaining = this.period.until - clock.monotonic()
    if (remaining > 0) await sleep(clock, remaining, signal, true)
  }
}
