import type { Clock, Timer } from '@heddle/api/utilities'

interface Event {
  readonly time: number
  readonly order: number
  task: (() => void) | undefined
}

// Drains the microtask queue synchronously. Node calls the same function between callbacks.
const drainNow = (process as { _tickCallback?: () => void })._tickCallback

/** A discrete-event clock. All promises settle between events, so a seed determines the history. */
export class VirtualTime {
  /** Milliseconds since the start. */
  now = 0
  events = 0
  private heap: Event[] = []
  private cancelled = 0
  private order = 0
  private readonly start = Date.UTC(2030, 0, 1)

  after(delay: number, task: () => void): Timer {
    const event: Event = { time: this.now + Math.max(0, delay), order: this.order++, task }
    this.push(event)
    return {
      cancel: () => {
        if (event.task === undefined) return
        event.task = undefined
        this.cancelled++
      },
    }
  }

  /** Returns the clock of a process that may die, after which its timers no longer fire. */
  clock(isAlive: () => boolean): Clock {
    return {
      now: () => this.start + Math.floor(this.now),
      monotonic: () => this.now,
      setTimer: (delay, task) =>
        this.after(delay, () => {
          if (isAlive()) task()
        }),
    }
  }

  wait(milliseconds: number): Promise<void> {
    return new Promise((resolve) => this.after(milliseconds, resolve))
  }

  /** Runs until the condition holds, checking it after each event. Resolves with false if `end` comes first. */
  run(until: () => boolean, end: number): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const turn = (): void => {
        try {
          for (let i = 0; i < 20_000; i++) {
            if (until()) {
              resolve(true)
              return
            }
            const event = this.heap[0]
            if (event === undefined || event.time > end) {
              this.now = Math.max(this.now, end)
              resolve(until())
              return
            }
            this.pop()
            this.now = event.time
            const { task } = event
            if (task === undefined) {
              this.cancelled--
              continue
            }
            event.task = undefined
            this.events++
            task()
            if (drainNow === undefined) break
            drainNow.call(process)
          }
          setImmediate(turn)
        } catch (error) {
          reject(error)
        }
      }
      // Microtasks can be drained only outside a promise callback.
      setImmediate(turn)
    })
  }

  /** Removes canceled timers. Most timers are canceled long before they are due. */
  private compact(): void {
    // A sorted array is a valid heap.
    this.heap = this.heap.filter(({ task }) => task !== undefined).sort((a, b) => (before(a, b) ? -1 : 1))
    this.cancelled = 0
  }

  private push(event: Event): void {
    if (this.cancelled > 1_000 && this.cancelled > this.heap.length / 2) this.compact()
    const { heap } = this
    let at = heap.length
    heap.push(event)
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (before(heap[parent]!, event)) break
      heap[at] = heap[parent]!
      at = parent
    }
    heap[at] = event
  }

  private pop(): void {
    const { heap } = this
    const last = heap.pop()!
    if (heap.length === 0) return
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= heap.length) break
      if (child + 1 < heap.length && before(heap[child + 1]!, heap[child]!)) child++
      if (before(last, heap[child]!)) break
      heap[at] = heap[child]!
      at = child
    }
    heap[at] = last
  }
}

function before(a: Event, b: Event): boolean {
  return a.time < b.time || (a.time === b.time && a.order < b.order)
}
