import type { SourceRate } from '@heddle/api/internal/deliver/source-rate'
import {
  CATCH_UP_BYTES_PER_MS,
  CATCH_UP_MS_PER_BLOCK,
  CATCH_UP_TIMEOUTS_PER_ORGANIZATION,
} from '@heddle/api/internal/ordering/limits'
import type { Block } from '@heddle/api/ledger'
import type { Clock, Timer } from '@heddle/api/utilities'

/**
 * Limits how long catch-up waits for one source. Waiting uses up the time, and each block restores a little, so a source
 * that trickles blocks expires like one that stalls. The time spent verifying and storing blocks does not count. Once the links
 * are known to be slow, the parts of a block restore time as they arrive.
 */
export class SourceDeadline {
  /** The bytes that have arrived, and the time spent waiting for them. */
  readonly total = { bytes: 0, waitedMs: 0 }
  private readonly clock: Clock
  private readonly timeoutMs: number
  private readonly rate: Pick<SourceRate, 'bytesPerMs'>
  private readonly abort = new AbortController()
  private remainingMs: number
  private since = 0
  private timer: Timer | undefined

  constructor(clock: Clock, timeoutMs: number, rate: Pick<SourceRate, 'bytesPerMs'>) {
    this.clock = clock
    this.rate = rate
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

  /** Credits a part of a block, which cannot be verified yet. */
  readonly onProgress = (bytes: number): void => {
    this.total.bytes += bytes
    const earnedMs = bytes / this.rate.bytesPerMs
    if (earnedMs === 0) return
    const isWaiting = this.timer !== undefined
    this.cancel()
    this.restore(earnedMs)
    if (isWaiting) this.startWaiting()
  }

  /** Credits a block that has been verified. */
  credit(block: Block): void {
    const bytes = block.data.reduce((sum, entry) => sum + entry.length, 0)
    this.restore(CATCH_UP_MS_PER_BLOCK + bytes / CATCH_UP_BYTES_PER_MS)
  }

  /** Stops waiting. */
  cancel(): void {
    if (this.timer === undefined) return
    this.timer.cancel()
    this.timer = undefined
    const waitedMs = this.clock.monotonic() - this.since
    this.remainingMs -= waitedMs
    this.total.waitedMs += waitedMs
  }

  private restore(earnedMs: number): void {
    this.remainingMs = Math.min(this.timeoutMs, this.remainingMs + earnedMs)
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
