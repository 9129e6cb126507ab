import { openSync, readSync } from 'node:fs'
import { getHeapStatistics } from 'node:v8'
import { memoryLimit } from '@heddle/api/internal/config/memory-limit'
import { collectGarbage } from '@heddle/api/internal/environment/garbage-collector'
import { type OverloadMonitor, overload } from '@heddle/api/internal/transport/overload'
import { pacedReads } from '@heddle/api/internal/transport/paced-reads'
import { countRefusal, withLabels } from '@heddle/api/transport'
import type { Logger, Metrics } from '@heddle/api/utilities'

const INTERVAL_MS = 50

/** The fraction of the memory at which pressure begins, and the further fraction that raises it by 1. */
const MEMORY_THRESHOLD = 0.6
const MEMORY_STEP = 0.15
/**
 * The highest pressure closes even honest connections, to stop a growth that no budget sees. An allocator can keep freed memory for good,
 * so that pressure lasts only for this long after the process has grown to a new peak, by at least this fraction of the limit.
 */
const GROWTH_MS = 5_000
const MIN_GROWTH = 0.005
const MAX_STEADY_PRESSURE = 1.9

/** The event loop is late if a timer is this much overdue. */
const LATE_MS = 50
/** How long the loop must be late until pressure begins, and for how much longer to raise it by 1. */
const DELAY_THRESHOLD_MS = 500
const DELAY_STEP_MS = 1_000
/** One long pause, such as that of a suspended machine, counts for no more than this. */
const MAX_PAUSE_MS = 250
/** Pressure from delay falls this many times more slowly than it rises, so that a flood gains little from pausing. */
const RECOVERY_FACTOR = 4

/**
 * From this use on, garbage is collected whenever the process or its buffers have grown by this fraction of the limit. That begins before
 * the pressure, because the allocator rarely returns what small buffers have once taken. Under pressure it is also collected at an interval.
 */
const COLLECTION_THRESHOLD = 0.4
const COLLECTION_GROWTH = 0.05
const COLLECTION_INTERVAL_MS = 5_000
/**
 * V8 lets garbage reach three times the live data, so a flood that fills a budget would take four times that budget. Hence garbage is also
 * collected, however much memory is free, when buffers have grown by this much and by twice the heap, whose size determines what a collection costs.
 */
const COLLECTION_BUFFER_BYTES = 256 << 20
const WARNING_INTERVAL_MS = 60_000

/** Where measurements are reported. */
interface Reporter {
  readonly logger: Logger
  readonly metrics: Metrics
}

const reporters = new Set<Reporter>()
let timer: NodeJS.Timeout | undefined

/**
 * Measures the memory of this process and the delay of its event loop, and makes its nodes shed load while either is too high. A network
 * does this by itself if it has a data folder or configured listeners. Call it for any other network that serves clients. All callers share
 * one monitor, which runs until the last result is disposed.
 *
 * @param node the value of the label `node` of the metrics
 * @throws ConfigError CONFIG_INVALID if the environment variable HEDDLE_MEMORY_LIMIT is not a size
 */
export function monitorOverload(logger: Logger, metrics: Metrics, node = ''): Disposable {
  const monitor = reporters.size === 0 ? new ProcessMonitor() : undefined
  const reporter = { logger, metrics: withLabels(metrics, { node }) }
  reporters.add(reporter)
  if (monitor !== undefined) {
    timer = setInterval(() => monitor.onTimer(), INTERVAL_MS).unref()
    monitor.onTimer()
    overload.monitor = monitor
  }
  return {
    [Symbol.dispose]() {
      if (!reporters.delete(reporter) || reporters.size > 0) return
      clearInterval(timer)
      overload.monitor = undefined
      overload.update({ memory: 0, delay: 0 }, 0)
    },
  }
}

class ProcessMonitor implements OverloadMonitor {
  private readonly limit = memoryLimit()
  private measuredAt = performance.now()
  private timerRanAt = this.measuredAt
  private lateForMs = 0
  private collectedAt = Number.NEGATIVE_INFINITY
  private leastSinceCollection = { use: 0, buffers: 0 }
  private peak = { use: 0, at: 0 }
  private warnedAt = Number.NEGATIVE_INFINITY

  onTimer(): void {
    this.measure()
    this.timerRanAt = this.measuredAt
  }

  poll(): void {
    if (performance.now() - this.measuredAt > INTERVAL_MS + LATE_MS) this.measure()
  }

  countClosedConnection(): void {
    for (const { metrics } of reporters) countRefusal(metrics, 'connections')
  }

  private measure(): void {
    const now = performance.now()
    const elapsedMs = now - this.measuredAt
    const pressure = { delay: this.delayPressure(now, elapsedMs), memory: this.memoryPressure(now) }
    this.measuredAt = performance.now()
    const help = 'How far the process is overloaded. Above 0 it sheds anonymous callers, and above 1 members too.'
    for (const [resource, value] of Object.entries(pressure))
      for (const { metrics } of reporters) metrics.gauge('heddle_overload_pressure', help, { resource }).set(value)
    if (pressure.memory > 0 && now - this.warnedAt > WARNING_INTERVAL_MS) {
      this.warnedAt = now
      const fields = { pressure: pressure.memory, limitBytes: this.limit }
      for (const { logger } of reporters)
        logger.warn(fields, 'memory is short, so the node sheds load; unless it is being flooded, give it more memory')
    }
    overload.update(pressure, elapsedMs)
  }

  private delayPressure(now: number, elapsedMs: number): number {
    const isLate = now - this.timerRanAt > INTERVAL_MS + LATE_MS
    // Paced reads keep the timers on time during a flood. Their backlog delays only its own organization, so it sheds no member.
    const highest = isLate
      ? DELAY_THRESHOLD_MS + 2 * DELAY_STEP_MS
      : pacedReads.hasBacklog
        ? DELAY_THRESHOLD_MS + DELAY_STEP_MS
        : 0
    const risen = Math.min(highest, this.lateForMs + Math.min(elapsedMs, MAX_PAUSE_MS))
    this.lateForMs = Math.max(risen, this.lateForMs - elapsedMs / RECOVERY_FACTOR)
    return clamp((this.lateForMs - DELAY_THRESHOLD_MS) / DELAY_STEP_MS, 2)
  }

  /** V8 does not know how little room is left, and would keep the buffers of dropped requests for a long time. */
  private memoryPressure(now: number): number {
    let current = this.memoryUse()
    let least = this.leastSinceCollection
    // Garbage first fills the allocator's free space. If only the process's size counted, each collection would come at a new peak.
    const hasGrown = Math.max(current.use - least.use, current.buffers - least.buffers) > COLLECTION_GROWTH
    const isOverdue = current.use > MEMORY_THRESHOLD && now - this.collectedAt > COLLECTION_INTERVAL_MS
    const isFlooded = current.buffers - least.buffers > Math.max(COLLECTION_BUFFER_BYTES / this.limit, 2 * current.heap)
    if (isOverdue || isFlooded || (hasGrown && current.use > COLLECTION_THRESHOLD)) {
      collectGarbage()
      this.collectedAt = now
      current = least = this.memoryUse()
    }
    const { use, buffers } = current
    this.leastSinceCollection = { use: Math.min(least.use, use), buffers: Math.min(least.buffers, buffers) }
    const pressure = (use - MEMORY_THRESHOLD) / MEMORY_STEP
    if (pressure < 2 || use > this.peak.use + MIN_GROWTH) this.peak = { use, at: now }
    return clamp(pressure, now - this.peak.at < GROWTH_MS ? 2 : MAX_STEADY_PRESSURE)
  }

  /** Returns fractions of the limit. `use` is that of the process's memory or of V8's heap, whichever is more. Exhausting either is fatal. */
  private memoryUse(): { use: number; buffers: number; heap: number } {
    const heap = getHeapStatistics()
    const use = Math.max(residentBytes() / this.limit, heap.used_heap_size / heap.heap_size_limit)
    return { use, buffers: heap.external_memory / this.limit, heap: heap.used_heap_size / this.limit }
  }
}

const clamp = (value: number, maximum: number): number => Math.min(maximum, Math.max(0, value))

let statusFile: number | undefined
const statusBuffer = Buffer.alloc(8 * 1024)

/**
 * Returns the size of the process, if possible without mapped files. LevelDB maps gigabytes of an old ledger, and the system takes those
 * pages back when it needs them.
 */
function residentBytes(): number {
  if (process.platform !== 'linux' || process.permission !== undefined) return process.memoryUsage.rss()
  // The file stays open, because a flood may use up the file descriptors.
  statusFile ??= openSync('/proc/self/status', 'r')
  const text = statusBuffer.toString('latin1', 0, readSync(statusFile, statusBuffer, { position: 0 }))
  return 1024 * Number((/RssAnon:\s*(\d+)/.exec(text) ?? /VmRSS:\s*(\d+)/.exec(text))?.[1] ?? 0)
}
