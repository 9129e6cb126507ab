import type { OrderingLoad } from '@heddle/api/internal/ports/ordering-service'
import type { EnvelopeView } from '@heddle/api/ledger'
import type { Clock, OptionsSchema, Timer } from '@heddle/api/utilities'
import { microtask } from '@heddle/api/utilities'
import { BatchTarget } from './batch-target.ts'

/** Controls when a batch that is not full is cut. Durations are in milliseconds. */
export interface BatchingOptions {
  /**
   * The channel is under load once this many envelopes in the last 100 ms arrived while others were in flight. Below
   * the threshold a batch is cut as soon as the pipeline is free, which minimizes latency. Above it batches are left to
   * fill, because every block costs every peer a commit.
   */
  readonly loadThreshold: number
  /** Under load, a batch is cut when no envelope has arrived for this long. */
  readonly idleTimeout: number
  /** Under load, the longest time an envelope waits for others. The channel's batch timeout applies if it is shorter. */
  readonly maxDelay: number
  /**
   * Replaces `maxDelay` while many clients saturate the network and batches are small. Longer blocks then leave the peers more time for
   * transactions. 0 turns that off. If only `maxDelay` is given, it is also the default of this option.
   */
  readonly saturatedDelay: number
}

/** The default batching options. */
export const DEFAULT_BATCHING: BatchingOptions = { loadThreshold: 8, idleTimeout: 3, maxDelay: 50, saturatedDelay: 200 }

/** The batching options of an ordering plugin. */
export interface BatchingConfig {
  /** When a batch that is not full is cut. */
  readonly batching?: Partial<BatchingOptions>
}

const option = (type: string, name: keyof BatchingOptions, description: string) =>
  ({ type, minimum: 0, default: DEFAULT_BATCHING[name], description }) as const
const loadThreshold = option('integer', 'loadThreshold', 'Concurrent envelopes per 100 ms at which the channel is under load.')
const idleTimeout = option('number', 'idleTimeout', 'Under load, milliseconds without a new envelope before a batch is cut.')
const maxDelay = option('number', 'maxDelay', 'Under load, milliseconds before a batch is cut; capped by the batch timeout.')
const saturatedDelay = option('number', 'saturatedDelay', 'Replaces maxDelay while many clients saturate the network.')

/** JSON Schema `properties` for {@link BatchingConfig}. Spread them into the options schema of an ordering plugin. */
export const batchingProperties: Readonly<Record<keyof BatchingConfig, OptionsSchema>> = {
  batching: {
    type: 'object',
    additionalProperties: false,
    description: 'When a batch that is not full is cut.',
    properties: { loadThreshold, idleTimeout, maxDelay, saturatedDelay },
  },
}

/** Returns a plugin's batching options, with defaults filled in. */
export function resolveBatching({ batching }: BatchingConfig): BatchingOptions {
  const maxDelay = batching?.maxDelay
  return {
    loadThreshold: batching?.loadThreshold ?? DEFAULT_BATCHING.loadThreshold,
    idleTimeout: batching?.idleTimeout ?? DEFAULT_BATCHING.idleTimeout,
    maxDelay: maxDelay ?? DEFAULT_BATCHING.maxDelay,
    saturatedDelay: batching?.saturatedDelay ?? maxDelay ?? DEFAULT_BATCHING.saturatedDelay,
  }
}

/** Load is counted over two consecutive windows of this length. */
const LOAD_WINDOW_MS = 50
const IDLE_CHECKS = 3
/** How often a batch that waits for its target is checked. */
const OPEN_CHECK_MS = 4

/** Dependencies of {@link BatchPacer}. */
export interface BatchPacerDeps {
  readonly clock: Clock
  readonly load: () => OrderingLoad
  /** Returns the channel's batch timeout, which bounds every wait. */
  readonly batchTimeout: () => number
  /** Returns the number of items in the block cutter. */
  readonly pending: () => number
  /** Cuts the pending items. Called only when `pending() > 0`. */
  readonly cut: () => void
  readonly batching?: Partial<BatchingOptions>
}

/**
 * Decides when to cut a batch that is not full. Without load it cuts immediately, so a single transaction takes
 * milliseconds. Under load it cuts when the burst ends or `maxDelay` expires, so blocks fill. Under saturation it waits for
 * several bursts. The batch timeout is only an upper bound.
 *
 * A plugin calls `arrived` after adding an item to its cutter, `wasCut` after cutting a batch, and `released` when a
 * block becomes durable. The pacer uses a single timer.
 */
export class BatchPacer {
  private readonly deps: BatchPacerDeps
  private readonly batching: BatchingOptions
  private readonly target: BatchTarget
  private timer: Timer | undefined
  private scheduled = false
  private stopped = false
  /** Arrivals since the timer was last set, and consecutive checks that saw none. */
  private recent = 0
  private idleChecks = 0
  /** Monotonic time at which the oldest pending item arrived. */
  private since = 0
  private waiting = false
  private windowStart = Number.NEGATIVE_INFINITY
  private currentLoad = 0
  private previousLoad = 0

  constructor(deps: BatchPacerDeps) {
    this.deps = deps
    this.batching = resolveBatching(deps)
    this.target = new BatchTarget(this.batching.saturatedDelay)
  }

  /** The longest time that an envelope waits for others under the present load, in milliseconds. */
  get maxDelay(): number {
    const { maxDelay, saturatedDelay } = this.batching
    const isSaturated = this.target.isActive(this.deps.clock.monotonic())
    return Math.min(isSaturated ? Math.max(maxDelay, saturatedDelay) : maxDelay, this.deps.batchTimeout())
  }

  /** Records that an item was added to the cutter. Without its envelope, the pacer cannot keep blocks short for hot keys. */
  arrived(envelope?: EnvelopeView): void {
    this.count(envelope)
    this.released()
  }

  /** Counts an envelope toward the load without scheduling a cut. */
  count(envelope?: EnvelopeView): void {
    this.recent++
    const now = this.deps.clock.monotonic()
    if (this.deps.clock.manual !== true) this.target.arrived(now, envelope)
    if (this.deps.load().inFlight < 2) return
    this.rotateWindow(now)
    this.currentLoad++
  }

  /** Records that a batch was cut. The next item starts a new wait. */
  wasCut(): void {
    this.target.wasCut()
    this.waiting = false
    this.idleChecks = 0
  }

  /** Reconsiders cutting, because the pipeline has more room or the cutter holds items that the pacer has not seen. */
  released(): void {
    if (this.scheduled || this.stopped || this.deps.pending() === 0) return
    if (!this.waiting) {
      this.waiting = true
      this.since = this.deps.clock.monotonic()
    }
    this.scheduled = true
    // Deferred to a microtask, so that envelopes that arrive together go into one batch.
    microtask(() => {
      this.scheduled = false
      if (this.stopped || this.deps.pending() === 0) return
      if (this.isFree()) this.cut()
      else if (this.timer === undefined) this.scheduleCheck()
    })
  }

  /** Whether waiting gains nothing: there is no load and no block is being written. */
  isFree(): boolean {
    if (this.deps.load().blocks > 0) return false
    // Load cannot be measured with a manual clock.
    if (this.deps.clock.manual === true) return true
    const now = this.deps.clock.monotonic()
    this.rotateWindow(now)
    return this.currentLoad + this.previousLoad < this.batching.loadThreshold && !this.target.isActive(now)
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
    this.timer = undefined
  }

  private rotateWindow(now: number): void {
    const age = now - this.windowStart
    if (age < LOAD_WINDOW_MS) return
    this.previousLoad = age < 2 * LOAD_WINDOW_MS ? this.currentLoad : 0
    this.currentLoad = 0
    this.windowStart = now
  }

  private scheduleCheck(delay = this.batching.idleTimeout / IDLE_CHECKS): void {
    this.recent = 0
    const left = this.maxDelay - (this.deps.clock.monotonic() - this.since)
    // Several short checks replace one timer per arrival. A blocked event loop counts as one check, not as idle time.
    const check = (): void => {
      this.timer = undefined
      this.check()
    }
    // A client is waiting for the result, so the timer keeps the process alive.
    this.timer = this.deps.clock.setTimer(Math.max(Math.min(left, delay), 0), check, true)
  }

  private check(): void {
    if (this.stopped || this.deps.pending() === 0) return
    this.idleChecks = this.recent === 0 ? this.idleChecks + 1 : 0
    const now = this.deps.clock.monotonic()
    const waited = now - this.since
    const overdue = waited >= Math.min(this.batching.maxDelay, this.deps.batchTimeout())
    const idle = this.idleChecks >= IDLE_CHECKS && this.deps.load().blocks === 0
    if (this.target.keepsOpen(this.deps.pending(), waited >= this.maxDelay, now)) this.scheduleCheck(OPEN_CHECK_MS)
    else if (overdue || idle || this.isFree()) this.cut()
    else this.scheduleCheck()
  }

  private cut(): void {
    this.deps.cut()
    this.wasCut()
    this.released()
  }
}
