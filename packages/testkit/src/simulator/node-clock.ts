import type { Clock, Timer } from '@heddle/api/utilities'
import type { Owner, Scheduler } from './scheduler.ts'

/** How a node's clocks differ from true time. */
export interface ClockFaults {
  /** The wall clock minus true time at the start, in milliseconds. */
  readonly skew: number
  /** The rate error: 0.001 gains one millisecond per second. */
  readonly drift: number
}

/** January 1, 2025, UTC. */
const EPOCH_MS = Date.UTC(2025, 0, 1)

/**
 * The clocks of one node. The wall clock is skewed and can jump, the monotonic clock drifts, and timers follow the
 * monotonic clock.
 */
export class NodeClock {
  private readonly scheduler: Scheduler
  private readonly faults: ClockFaults
  private jumped = 0

  constructor(scheduler: Scheduler, faults: ClockFaults) {
    this.scheduler = scheduler
    this.faults = faults
  }

  /** Moves the wall clock forward or backward. */
  jump(milliseconds: number): void {
    this.jumped += milliseconds
  }

  /** Returns the clock of one incarnation. Its monotonic time starts at `origin`, and its timers die with the incarnation. */
  mount(owner: Owner, origin: number): Clock {
    const scheduler = this.scheduler
    const booted = scheduler.now
    const rate = 1 + this.faults.drift
    return {
      now: () => Math.floor(EPOCH_MS + this.faults.skew + scheduler.now * rate + this.jumped),
      monotonic: () => origin + (scheduler.now - booted) * rate,
      setTimer(delay, task): Timer {
        // Node's timers take at least one millisecond.
        const event = scheduler.after(Math.max(1, delay) / rate, owner, task)
        return {
          cancel() {
            event.task = undefined
          },
        }
      },
    }
  }
}
