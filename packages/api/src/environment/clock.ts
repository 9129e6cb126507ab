import { type Clock, MAX_TIMER_MS, type Timer } from '../ports/clock.ts'

/** The system clock. Timer delays are capped at about 25 days. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  setTimer(delay, task, hold = false) {
    const timer = setTimeout(task, Math.min(delay, MAX_TIMER_MS))
    // A browser's timer is a number.
    if (!hold) timer.unref?.()
    return { cancel: () => clearTimeout(timer), hold: (on) => void (on ? timer.ref?.() : timer.unref?.()) }
  },
}

interface PendingTimer {
  readonly due: number
  readonly order: number
  readonly task: () => void
}

/** A clock that advances only when a test advances it. */
export class ManualClock implements Clock {
  readonly manual = true
  private time: number
  private elapsed = 0
  private order = 0
  private pending: PendingTimer[] = []

  /** @param start the initial time in milliseconds since the epoch; default: January 1, 2025, UTC */
  constructor(start = Date.UTC(2025, 0, 1)) {
    this.time = start
  }

  now(): number {
    return this.time
  }

  monotonic(): number {
    return this.elapsed
  }

  setTimer(delay: number, task: () => void): Timer {
    const pending: PendingTimer = { due: this.elapsed + Math.max(0, delay), order: this.order++, task }
    this.pending.push(pending)
    return {
      cancel: () => {
        this.pending = this.pending.filter((other) => other !== pending)
      },
    }
  }

  /** Advances time. Due timers, including those that they set, run in order, each with the clock at its due time. */
  advance(milliseconds: number): void {
    const end = this.elapsed + Math.max(0, milliseconds)
    for (let next = this.first(end); next !== undefined; next = this.first(end)) {
      this.pending = this.pending.filter((other) => other !== next)
      this.move(next.due)
      next.task()
    }
    this.move(end)
  }

  /** Sets the wall clock, as an operator might. Timers and `monotonic` are not affected. */
  setTime(now: number): void {
    this.time = now
  }

  /** The time until the next timer in milliseconds, or undefined if no timer is set. */
  get untilNext(): number | undefined {
    const next = this.first(Number.POSITIVE_INFINITY)
    return next && next.due - this.elapsed
  }

  private first(limit: number): PendingTimer | undefined {
    let first: PendingTimer | undefined
    for (const pending of this.pending) {
      if (pending.due > limit) continue
      if (first === undefined || pending.due < first.due || (pending.due === first.due && pending.order < first.order))
        first = pending
    }
    return first
  }

  private move(elapsed: number): void {
    this.time += elapsed - this.elapsed
    this.elapsed = elapsed
  }
}

/** Returns a clock that advances only when a test advances it. */
export function manualClock(start?: number): ManualClock {
  return new ManualClock(start)
}

/** Returns the clock on which to wait for other nodes. A wait on a manual one would never end. */
export function realClock(clock: Clock): Clock {
  return clock.manual === true ? systemClock : clock
}
