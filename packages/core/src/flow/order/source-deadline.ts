import {
  CATCH_UP_BYTES_PER_MS,
  CATCH_UP_MS_PER_BLOCK,
  CATCH_UP_TIMEOUTS_PER_ORGANIZATION,
} from '@heddle/api/internal/ordering/limits'
import type { Block } from '@heddle/api/ledger'
import type { Clock, Timer } from '@heddle/api/utilities'

/**
 * Limits how long catch-up waits for one source. Waiting uses up the time, and each block restores a little, so a source
 * that trickles blocks expires like one that stalls. The time spent verifying and storing blocks does not count.
 */
export class SourceDeadline {
  private readonly clock: Clock
  private readonly timeoutMs: number
  private readonly abort = new AbortController()
  private remainingMs: number
  private since = 0
  private timer: Timer | undefined

  constructor(clock: Clock, timeoutMs: number) {
    this.clock = clock
    this.timeoutMs = timeoutMs
    this.remainingMs = timeoutMs
  }

  /** Aborts when the time is used up. */
  get signal(): AbortSignal {
    return this.abort.signal
  }

  /** How much of the time the source has used up. */
  get usedMs(): number {
    return this.timeoutMs - this.remainingMs
  }

  startWaiting(): void {
    this.since = this.clock.monotonic()
    this.timer = this.clock.setTimer(Math.max(0, this.remainingMs), () => this.abort.abort())
  }

  /** Credits a block that has been verified. */
  credit(block: Block): void {
    const bytes = block.data.reduce((sum, entry) => sum + entry.length, 0)
    const earnedMs = CATCH_UP_MS_PER_BLOCK + bytes / CATCH_UP_BYTES_PER_MS
    this.remainingMs = Math.min(this.timeoutMs, this.remainingMs + earnedMs)
  }

  /** Stops waiting. */
  cancel(): void {
    if (this.timer === undefined) return
    this.timer.cancel()
    this.timer = undefined
    this.remainingMs -= this.clock.monotonic() - this.since
  }
}

/**
 * One pass of catch-up over its sources. An organization can list any number of nodes that stall, so its nodes together get only a
 * few timeouts, and the rest of them wait for the next round.
 */
export class SourceRound {
  /** The time for one source. */
  readonly timeoutMs: number
  private readonly organizationOf: (node: string) => string
  private readonly usedMs = new Map<string, number>()

  constructor(timeoutMs: number, organizationOf: (node: string) => string) {
    this.timeoutMs = timeoutMs
    this.organizationOf = organizationOf
  }

  mayAsk(node: string): boolean {
    return (this.usedMs.get(this.organizationOf(node)) ?? 0) < CATCH_UP_TIMEOUTS_PER_ORGANIZATION * this.timeoutMs
  }

  charge(node: string, { usedMs }: SourceDeadline): void {
    const organization = this.organizationOf(node)
    this.usedMs.set(organization, (this.usedMs.get(organization) ?? 0) + usedMs)
  }
}
