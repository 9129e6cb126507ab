import process from 'node:process'
import type { Logger } from '@heddle/api/utilities'
import { garbageCollector } from '@heddle/sdk/host'

const CHECK_INTERVAL_MS = 2_000
/** A process is idle if its event loop was busy for less than this share of an interval. Heartbeats take about a tenth of that. */
const IDLE_UTILIZATION = 0.05
/**
 * The pause grows with the heap, and must stay well below the 2 s after which a node counts as unresponsive. A peer that has
 * just started uses 35 to 50 MiB, including garbage.
 */
const MAX_HEAP_MIB = 128
const MIB = 1024 * 1024

/**
 * Returns the memory of the start to the operating system, once, as soon as the process is idle. V8 grows its heap while the
 * modules load, and by itself takes up to two minutes to shrink it again.
 *
 * The collection pauses everything on the main thread, so only commands that own their process may call this.
 */
export function shrinkHeapWhenIdle(logger: Logger): Disposable {
  let previous = performance.eventLoopUtilization()
  const timer = setInterval(() => {
    const { utilization } = performance.eventLoopUtilization(previous)
    previous = performance.eventLoopUtilization()
    if (utilization >= IDLE_UTILIZATION || process.memoryUsage().heapUsed > MAX_HEAP_MIB * MIB) return
    clearInterval(timer)
    const [started, heapBeforeMiB] = [performance.now(), heapMiB()]
    // An ordinary major collection frees the same objects, but keeps their pages.
    garbageCollector()?.({ type: 'major', execution: 'sync', flavor: 'last-resort' })
    const pauseMs = Math.round(performance.now() - started)
    logger.debug({ pauseMs, heapBeforeMiB, heapAfterMiB: heapMiB() }, 'collected the garbage of the start')
  }, CHECK_INTERVAL_MS)
  return timer.unref()
}

const heapMiB = (): number => Math.round(process.memoryUsage().heapTotal / MIB)
