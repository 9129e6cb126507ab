import type { Clock, Timer } from '../ports/clock.ts'

/** An object that is notified when its deadline expires. */
export interface Expiring {
  expire(): void
}

/** A handle for a deadline. */
export interface Deadline {
  readonly at: number
  /** Undefined once the deadline has expired or been canceled. */
  target: Expiring | undefined
}

/** The timer fires at least every MAX_TIMER_DELAY_MS. If it is late by STALL_THRESHOLD_MS or more, the thread was blocked. */
const MAX_TIMER_DELAY_MS = 1_000
const STALL_THRESHOLD_MS = 500

/**
 * A queue of deadlines that share one timeout. They expire in the order in which they were set, so thousands of them
 * need only one timer. The process stays alive while any deadline is pending.
 *
 * Time in which the thread was blocked (by a long loop, a breakpoint or a suspended process) does not count, except for
 * up to the first second. Responses that arrived in that time have not been read yet when the thread resumes.
 */
export class Deadlines {
  private readonly clock: Clock
  private readonly timeoutMs: number
  private queue: Deadline[] = []
  private head = 0
  private timer: Timer | undefined
  /** The monotonic time at which the timer should fire. */
  private due = Number.POSITIVE_INFINITY
  private stalledMs = 0

  constructor(clock: Clock, timeoutMs: number) {
    this.clock = clock
    this.timeoutMs = timeoutMs
  }

  /** Sets a deadline that calls `target.expire` once, unless it is canceled first. */
  set(target: Expiring): Deadline {
    const deadline: Deadline = { at: this.activeTime() + this.timeoutMs, target }
    this.queue.push(deadline)
    if (this.timer === undefined) this.arm()
    else if (this.queue.length === 1) this.timer.hold?.(true)
    return deadline
  }

  cancel(deadline: Deadline): void {
    deadline.target = undefined
    this.trim()
  }

  /** Drops finished entries from the head, so that the queue spans only the oldest pending deadline to the newest. */
  private trim(): void {
    const queue = this.queue
    while (this.head < queue.length && queue[this.head]!.target === undefined) this.head++
    if (this.head === queue.length) {
      if (this.head > 0) this.timer?.hold?.(false)
      queue.length = 0
      this.head = 0
    } else if (this.head > 1024 && this.head * 2 > queue.length) {
      this.queue = queue.slice(this.head)
      this.head = 0
    }
  }

  /** Returns the monotonic time minus the stalls that the timer has detected. */
  private activeTime(): number {
    const now = this.clock.monotonic()
    if (now - this.due >= STALL_THRESHOLD_MS) {
      this.stalledMs += now - this.due
      this.due = now
    }
    return now - this.stalledMs
  }

  private arm(): void {
    const first = this.queue[this.head]
    if (first === undefined) return
    const delay = Math.min(MAX_TIMER_DELAY_MS, Math.max(1, first.at - this.activeTime()))
    this.due = this.clock.monotonic() + delay
    this.timer = this.clock.setTimer(
      delay,
      () => {
        // A callback may set a new deadline; the timer armed below covers it.
        try {
          this.expireDue()
        } finally {
          this.timer = undefined
          this.due = Number.POSITIVE_INFINITY
          this.arm()
        }
      },
      true,
    )
  }

  private expireDue(): void {
    const now = this.activeTime()
    for (;;) {
      this.trim()
      const first = this.queue[this.head]
      if (first === undefined || first.at > now) return
      const target = first.target
      first.target = undefined
      target?.expire()
    }
  }
}

/** Races a promise against a deadline and an abort signal. */
class DeadlineRace<T> implements Expiring {
  private readonly deadlines: Deadlines
  private readonly signal: AbortSignal | undefined
  private readonly late: (cause: unknown) => Error
  private readonly resolve: (value: T) => void
  private readonly reject: (error: unknown) => void
  private readonly deadline: Deadline

  constructor(
    deadlines: Deadlines,
    signal: AbortSignal | undefined,
    late: (cause: unknown) => Error,
    resolve: (value: T) => void,
    reject: (error: unknown) => void,
  ) {
    this.deadlines = deadlines
    this.signal = signal
    this.late = late
    this.resolve = resolve
    this.reject = reject
    this.deadline = deadlines.set(this)
    signal?.addEventListener('abort', this, { once: true })
  }

  /** Called when the signal aborts. */
  handleEvent(): void {
    this.deadlines.cancel(this.deadline)
    this.reject(this.late(this.signal?.reason))
  }

  expire(): void {
    this.removeAbortListener()
    this.reject(this.late(undefined))
  }

  done(value: T): void {
    this.deadlines.cancel(this.deadline)
    this.removeAbortListener()
    this.resolve(value)
  }

  failed(error: unknown): void {
    this.deadlines.cancel(this.deadline)
    this.removeAbortListener()
    this.reject(error)
  }

  private removeAbortListener(): void {
    this.signal?.removeEventListener('abort', this)
  }
}

/**
 * Returns the outcome of `work`, or rejects with `late()` if the deadline expires or the signal aborts first. If the
 * signal is already aborted, `work` is not started.
 */
export function within<T>(
  deadlines: Deadlines,
  signal: AbortSignal | undefined,
  work: () => Promise<T>,
  late: (cause: unknown) => Error,
): Promise<T> {
  if (signal?.aborted === true) return Promise.reject(late(signal.reason))
  const running = work()
  return new Promise<T>((resolve, reject) => {
    const limited = new DeadlineRace<T>(deadlines, signal, late, resolve, reject)
    running.then(
      (value) => limited.done(value),
      (error) => limited.failed(error),
    )
  })
}
