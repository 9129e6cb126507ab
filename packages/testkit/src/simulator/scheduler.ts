import { Trace } from './trace.ts'

/** The owner of scheduled events, such as an incarnation of a node. */
export interface Owner {
  /** The events of a dead owner are dropped. */
  readonly alive: boolean
  /** The virtual time until which the owner is paused. Its events are deferred and keep their order. */
  readonly pausedUntil: number
  /** A small number that identifies the owner in the trace. */
  readonly id: number
}

export interface SimEvent {
  time: number
  order: number
  readonly owner: Owner | undefined
  task: (() => void) | undefined
}

/** Virtual time has stopped advancing because an event keeps rescheduling itself. */
export class RunawayError extends Error {
  override readonly name = 'RunawayError'
}

// Drains the microtask queue synchronously. Node itself calls this between callbacks.
const drainNow = (process as { _tickCallback?: () => void })._tickCallback

/** More events than this at one instant are treated as a livelock. */
const MAX_EVENTS_PER_INSTANT = 100_000

/** Runs events from a heap in virtual time, on one thread, and drains all microtasks between events. */
export class Scheduler {
  /** Virtual milliseconds since the start. */
  now = 0
  /** The number of events that have run. */
  events = 0
  readonly trace: Trace
  /** The owner that the current event concerns. An event may reassign it. */
  actor: Owner | undefined
  /** Called after each event, once the microtasks are drained. */
  settled: ((actor: Owner | undefined) => void) | undefined
  private readonly heap: SimEvent[] = []
  private order = 0
  private stopped = false

  constructor(trace: Trace = new Trace()) {
    this.trace = trace
    trace.useClock(() => this.now)
  }

  /** Runs `task` in `delay` milliseconds if its owner is still alive. Set the event's `task` to undefined to cancel it. */
  after(delay: number, owner: Owner | undefined, task: () => void): SimEvent {
    const event: SimEvent = { time: this.now + Math.max(0, delay), order: this.order++, owner, task }
    this.push(event)
    return event
  }

  /** Makes `run` resolve after the current event. */
  stop(): void {
    this.stopped = true
  }

  /** Runs until `stop` is called, no events remain, or virtual time reaches `end`. */
  run(end: number): Promise<void> {
    this.stopped = false
    return new Promise((resolve, reject) => {
      const turn = (): void => {
        try {
          if (drainNow === undefined) {
            // Without a synchronous drain, an event loop iteration gives the same history, more slowly.
            this.notifySettled()
            if (this.step(end)) setImmediate(turn)
            else resolve()
            return
          }
          while (this.step(end)) {
            drainNow.call(process)
            this.notifySettled()
          }
          resolve()
        } catch (error) {
          reject(error)
        }
      }
      // Microtasks can be drained only from outside a promise callback.
      setImmediate(turn)
    })
  }

  private unsettled = false
  private lastTime = -1
  private eventsAtInstant = 0

  /** Runs one event. Returns false when the run is over. */
  private step(end: number): boolean {
    if (this.stopped) return false
    const event = this.heap[0]
    if (event === undefined || event.time > end) {
      this.now = Math.max(this.now, end)
      return false
    }
    this.pop()
    const { task, owner } = event
    if (task === undefined || owner?.alive === false) return true
    this.now = event.time
    if (owner !== undefined && owner.pausedUntil > event.time) {
      event.time = owner.pausedUntil
      event.order = this.order++
      this.push(event)
      return true
    }
    if (event.time === this.lastTime) {
      if (++this.eventsAtInstant > MAX_EVENTS_PER_INSTANT)
        throw new RunawayError(`${MAX_EVENTS_PER_INSTANT} events at ${this.now} ms`)
    } else {
      this.lastTime = event.time
      this.eventsAtInstant = 0
    }
    this.events++
    this.trace.mix(event.time * 1000)
    this.trace.mix(owner?.id ?? -1)
    event.task = undefined
    this.actor = owner
    this.unsettled = true
    task()
    return true
  }

  private notifySettled(): void {
    if (!this.unsettled) return
    this.unsettled = false
    this.settled?.(this.actor)
  }

  private push(event: SimEvent): void {
    const heap = this.heap
    let at = heap.length
    heap.push(event)
    while (at > 0) {
      const parent = (at - 1) >> 1
      const other = heap[parent]!
      if (before(other, event)) break
      heap[at] = other
      at = parent
    }
    heap[at] = event
  }

  private pop(): void {
    const heap = this.heap
    const last = heap.pop()!
    const size = heap.length
    if (size === 0) return
    let at = 0
    for (;;) {
      let child = 2 * at + 1
      if (child >= size) break
      if (child + 1 < size && before(heap[child + 1]!, heap[child]!)) child++
      const other = heap[child]!
      if (before(last, other)) break
      heap[at] = other
      at = child
    }
    heap[at] = last
  }
}

function before(a: SimEvent, b: SimEvent): boolean {
  return a.time < b.time || (a.time === b.time && a.order < b.order)
}
