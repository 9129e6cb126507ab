import type { Clock, Timer } from '../ports/clock.ts'

interface ScheduledTask {
  readonly at: number
  readonly keepAlive: boolean
  readonly task: () => void
}

/** The named deadlines of one channel, multiplexed on a single timer. If the timer fires early, it is rearmed. */
export class Timers {
  private readonly clock: Clock
  private readonly tasks = new Map<string, ScheduledTask>()
  private timer: Timer | undefined
  private armed = Number.POSITIVE_INFINITY
  private keepsAlive = false
  private stopped = false

  constructor(clock: Clock) {
    this.clock = clock
  }

  /**
   * Schedules `task` at a monotonic time, replacing any task with the same name. Infinity cancels it.
   *
   * @param keepAlive keeps the process alive, because a caller is waiting for the result
   */
  set(name: string, at: number, task: () => void, keepAlive = false): void {
    if (this.stopped) return
    if (at === Number.POSITIVE_INFINITY) this.tasks.delete(name)
    else this.tasks.set(name, { at, task, keepAlive })
    // Letting the timer fire early is cheaper than rearming it on every heartbeat.
    if (at < this.armed || (keepAlive && !this.keepsAlive)) this.arm()
  }

  cancel(name: string): void {
    this.tasks.delete(name)
  }

  stop(): void {
    this.stopped = true
    this.tasks.clear()
    this.timer?.cancel()
    this.timer = undefined
  }

  private arm(): void {
    let at = Number.POSITIVE_INFINITY
    let keepAlive = false
    for (const scheduled of this.tasks.values()) {
      at = Math.min(at, scheduled.at)
      keepAlive ||= scheduled.keepAlive
    }
    if (at === this.armed && keepAlive === this.keepsAlive) return
    this.timer?.cancel()
    this.timer = undefined
    this.armed = at
    this.keepsAlive = keepAlive
    if (at === Number.POSITIVE_INFINITY) return
    this.timer = this.clock.setTimer(Math.max(0, at - this.clock.monotonic()), () => this.fire(), keepAlive)
  }

  private fire(): void {
    this.timer = undefined
    this.armed = Number.POSITIVE_INFINITY
    const now = this.clock.monotonic()
    const due = [...this.tasks].filter(([, { at }]) => at <= now)
    for (const [name, scheduled] of due) {
      if (this.tasks.get(name) !== scheduled) continue
      this.tasks.delete(name)
      scheduled.task()
    }
    this.arm()
  }
}
