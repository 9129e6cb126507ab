import process from 'node:process'
import type { Logger } from '@heddle/api/utilities'
import { garbageCollector } from '@heddle/sdk/host'

const CHECK_INTERVAL_MS = 2_000
/** A process is idle if its event loop was busy for less than this share of an interval. Heartbeats take about a tenth of that. */
const IDLE_UTILIZATION = 0.05
/** An interval with more work than this is a burst, after which the process must be idle for several intervals in a row. */
const BURST_UTILIZATION = 0.5
const IDLE_CHECKS_AFTER_BURST = 5
/**
 * The pause grows with the heap, and must stay well below the 2 s after which a node counts as unresponsive. Including garbage, a peer
 * uses 35 to 50 MiB when it has just started, and up to 150 MiB under load.
 */
const MAX_HEAP_MIB = 192
const MIB = 1024 * 1024

/**
 * Returns the memory of the start, and of each burst of load, to the operating system once the process is idle. By itself, V8 takes up to
 * two minutes to shrink its heap, and may never collect the buffers of the last transactions.
 *
 * The collection pauses everything on the main thread, so only commands that own their process may call this.
 */
export function shrinkHeapWhenIdle(logger: Logger): Disposable {
  let previous = performance.eventLoopUtilization()
  let hasCollected = false
  /** How many more idle intervals must pass, or undefined if there is nothing to return. */
  let awaited: number | undefined = 1
  const timer = setInterval(() => {
    const { utilization } = performance.eventLoopUtilization(previous)
    previous = performance.eventLoopUtilization()
    if (awaited === undefined) {
      if (utilization >= BURST_UTILIZATION) awaited = IDLE_CHECKS_AFTER_BURST
      return
    }
    awaited = utilization < IDLE_UTILIZATION ? awaited - 1 : hasCollected ? IDLE_CHECKS_AFTER_BURST : 1
    if (awaited > 0 || process.memoryUsage().heapUsed > MAX_HEAP_MIB * MIB) return
    awaited = undefined
    hasCollected = true
    const [started, heapBeforeMiB] = [performance.now(), heapMiB()]
    // An ordinary major collection frees the same objects, but keeps their pages.
    garbageCollector()?.({ type: 'major', execution: 'sync', flavor: 'last-resort' })
    const pauseMs = Math.round(performance.now() - started)
    logger.debug({ pauseMs, heapBeforeMiB, heapAfterMiB: heapMiB() }, 'collected garbage while idle')
    previous = performance.eventLoopUtilization()
  }, CHECK_INTERVAL_MS)
  return timer.unref()
}

const heapMiB = (): number => Math.round(process.memoryUsage().heapTotal / MIB)
