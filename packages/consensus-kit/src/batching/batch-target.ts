import type { EnvelopeView } from '@heddle/api/ledger'
import { RecentWrites } from './recent-writes.ts'

/** Envelopes that are less than this far apart form a burst. Independent arrivals at 1,000 a second make bursts of fewer than three. */
const BURST_GAP_MS = 1
/** The mean size of bursts from which the senders count as saturated, and the size of a burst that may start a probe. */
const SATURATED_BURST = 4
const PROBE_BURST = 9
/** The weight of a burst in the moving averages. */
const BURST_WEIGHT = 1 / 8
/** A block costs a network about as much as five transactions, so a larger target would save less than 2%. */
const MAX_TARGET = 128
/** The clients count as waiting for the batch after this many times the mean interval between bursts. */
const SILENT_INTERVALS = 4
/** The part of those clients that later batches wait for. The others keep the rest of the pipeline busy. */
const STALLED_SHARE = 1 / 4
/** The least time before a probe, and the share of time that probes may leave the channel idle. */
const PROBE_INTERVAL_MS = 1_000
const PROBE_IDLE_SHARE = 0.02

/**
 * Learns how many envelopes a batch should wait for. Times are monotonic milliseconds.
 *
 * Waiting helps if the senders are saturated, which shows in bursts because they work off queues, and if more envelopes will come while
 * the batch is open. With few clients or hot keys none will, since they wait for that very batch. Both cases look alike until it is
 * tried, so now and then a probe keeps one batch open. What it collects becomes the target, or a part of that if the load dried up.
 *
 * A hot key beside such a load would change only once in each long block, so a batch that writes one does not wait.
 */
export class BatchTarget {
  private readonly maxWaitMs: number
  private readonly recentWrites: RecentWrites
  private hasHotKey = false
  private size = 0
  private probeAt = 0
  private lastArrival = Number.NEGATIVE_INFINITY
  private burstStart = 0
  private burst = 0
  private meanBurst = 0
  private meanIntervalMs = 0

  constructor(maxWaitMs: number) {
    this.maxWaitMs = maxWaitMs
    this.recentWrites = new RecentWrites(2 * maxWaitMs)
  }

  /** Whether the current batch may be kept open. */
  isActive(now: number): boolean {
    return this.size > 1 && !this.hasHotKey && this.meanBurst >= SATURATED_BURST && now - this.lastArrival < this.maxWaitMs
  }

  arrived(now: number, envelope: EnvelopeView | undefined): void {
    const gap = now - this.lastArrival
    this.lastArrival = now
    if (gap >= 2 * this.maxWaitMs) {
      // A single burst, however large, is never delayed.
      this.size = 0
      this.probeAt = now + PROBE_INTERVAL_MS
    } else if (gap >= BURST_GAP_MS) {
      this.meanBurst += BURST_WEIGHT * (this.burst - this.meanBurst)
      this.meanIntervalMs += BURST_WEIGHT * (now - this.burstStart - this.meanIntervalMs)
    }
    if (gap >= BURST_GAP_MS) {
      this.burst = 0
      this.burstStart = now
    }
    if (++this.burst === PROBE_BURST && now >= this.probeAt) this.size = 2 * MAX_TARGET
    const mayWait = this.size > 1 && this.burst <= 2 * MAX_TARGET
    if (mayWait && envelope !== undefined && this.recentWrites.add(envelope, now)) this.hasHotKey = true
  }

  wasCut(): void {
    this.hasHotKey = false
  }

  /** Returns whether a batch should stay open. A probe that ends, or a wait that fails, sets the target. */
  keepsOpen(pending: number, isOverdue: boolean, now: number): boolean {
    const isProbe = this.size > MAX_TARGET
    if (!this.isActive(now) || (pending >= this.size && !isProbe)) return false
    const silenceMs = now - this.lastArrival
    const isStalled = silenceMs >= Math.min(SILENT_INTERVALS * this.meanIntervalMs, this.maxWaitMs / 2)
    if (pending < this.size && !isStalled && !isOverdue) return true
    this.size = Math.min(isStalled ? pending * STALLED_SHARE : pending, MAX_TARGET)
    if (isProbe) this.probeAt = now + Math.max(PROBE_INTERVAL_MS, isStalled ? silenceMs / PROBE_IDLE_SHARE : 0)
    return false
  }
}
