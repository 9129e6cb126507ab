import type { Worker } from 'node:worker_threads'
import type { Clock, Timer } from '@heddle/api/utilities'

/** The interval between checks. */
const CHECK_INTERVAL_MS = 50
const MEGABYTE = 1024 * 1024

/**
 * The factor by which V8's heap limit is set above the configured one. V8 terminates the entire process when a single
 * allocation jumps past its limit, as that of a growing Map does, so the configured limit is enforced from outside the
 * thread.
 */
export const HARD_LIMIT_FACTOR = 4

/** This much of the buffers does not count against the limit, because it may be garbage that the thread has yet to collect. */
const UNCOLLECTED_MB = 64

/**
 * Monitors the memory of a thread while it is busy: its heap, and its buffers, which are outside the heap and which V8
 * does not limit. The limit applies to each separately.
 */
export class MemoryMonitor {
  private readonly worker: Worker
  private readonly limit: number
  private readonly clock: Clock
  private readonly exceeded: (megabytes: number) => void
  private timer: Timer | undefined
  private isBusy = false
  private isChecking = false
  private checkedAt = Number.NEGATIVE_INFINITY

  constructor(worker: Worker, limitMegabytes: number, clock: Clock, exceeded: (megabytes: number) => void) {
    this.worker = worker
    this.limit = limitMegabytes
    this.clock = clock
    this.exceeded = exceeded
  }

  /** Starts monitoring. An overdue check runs immediately, because garbage from many short invocations also adds up. */
  start(): void {
    this.isBusy = true
    if (this.isChecking || this.timer !== undefined) return
    const wait = this.checkedAt + CHECK_INTERVAL_MS - this.clock.monotonic()
    if (wait > 0) this.timer = this.clock.setTimer(wait, () => void this.check())
    else void this.check()
  }

  stop(): void {
    this.isBusy = false
    this.timer?.cancel()
    this.timer = undefined
  }

  private async check(): Promise<void> {
    this.timer = undefined
    this.isChecking = true
    let used: number
    try {
      const { used_heap_size: heap, external_memory: buffers } = await this.worker.getHeapStatistics()
      used = Math.max(heap / MEGABYTE, buffers / MEGABYTE - UNCOLLECTED_MB)
    } catch {
      // The thread has exited, which its owner handles.
      return
    }
    this.isChecking = false
    this.checkedAt = this.clock.monotonic()
    if (used > this.limit) this.exceeded(Math.ceil(used))
    else if (this.isBusy) this.start()
  }
}
