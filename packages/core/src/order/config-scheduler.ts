import {
  CONFIG_BURST_MS,
  MAX_CONFIG_CHARGE_MS,
  MAX_CONFIG_PAUSE_MS,
  MAX_QUEUED_CONFIG_BYTES,
  MAX_QUEUED_CONFIG_UPDATES,
} from '@heddle/api/internal/ordering/limits'
import { OrderError } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { KeyedMutex, Mutex, sleep } from '@heddle/api/utilities'

/** The updates of one submitter: the administrators of an organization, or its other identities. */
interface Queue {
  updates: number
  bytes: number
  /** The time that its updates have taken since its last pause. */
  busyMs: number
  /** When its last update ended, on the monotonic clock. */
  endedAt: number
}

/**
 * Runs an orderer's config updates one at a time, so that each is applied to the result of the previous one. Submitters take turns.
 * One that keeps the channel busy is paused, because each config block makes all orderers check their pending envelopes again, and
 * an update at another orderer must be computed and ordered between two of them.
 */
export class ConfigScheduler {
  /** Submitters are authenticated members, so there are few. */
  private readonly queues = new Map<string, Queue>()
  private readonly submitters = new KeyedMutex()
  private readonly turn = new Mutex()
  private readonly stopping = new AbortController()
  private readonly clock: Clock
  private readonly orderers: () => number

  /** @param orderers returns the number of the channel's orderers, all of which a submitter may use */
  constructor(clock: Clock, orderers: () => number) {
    this.clock = clock
    this.orderers = orderers
  }

  /**
   * Runs `work` in the submitter's turn.
   *
   * @throws OrderError ORDERER_OVERLOADED if the submitter's queue is full
   */
  async run<T>(submitter: string, bytes: number, work: () => Promise<T>): Promise<T> {
    const queue = this.queues.get(submitter) ?? { updates: 0, bytes: 0, busyMs: 0, endedAt: 0 }
    this.queues.set(submitter, queue)
    if (queue.updates >= MAX_QUEUED_CONFIG_UPDATES || queue.bytes >= MAX_QUEUED_CONFIG_BYTES) {
      const message = `${queue.updates} config updates of ${submitter}, with ${queue.bytes} bytes, are already queued; the limits are ${MAX_QUEUED_CONFIG_UPDATES} and ${MAX_QUEUED_CONFIG_BYTES}`
      throw new OrderError('ORDERER_OVERLOADED', message, { configs: queue.updates, bytes: queue.bytes })
    }
    queue.updates++
    queue.bytes += bytes
    try {
      return await this.submitters.run(submitter, async () => {
        await this.pause(queue)
        return this.turn.run(() => this.charge(queue, work))
      })
    } finally {
      queue.updates--
      queue.bytes -= bytes
    }
  }

  /** Ends all pauses. */
  stop(): void {
    this.stopping.abort()
  }

  private async pause(queue: Queue): Promise<void> {
    const { clock } = this
    const pauseMs = Math.min(CONFIG_BURST_MS * this.orderers(), MAX_CONFIG_PAUSE_MS)
    const remainingMs = queue.endedAt + pauseMs - clock.monotonic()
    if (remainingMs > 0 && queue.busyMs < CONFIG_BURST_MS) return
    if (remainingMs > 0) await sleep(clock, remainingMs, this.stopping.signal, true)
    queue.busyMs = 0
  }

  private async charge<T>(queue: Queue, work: () => Promise<T>): Promise<T> {
    const startedAt = this.clock.monotonic()
    try {
      return await work()
    } finally {
      queue.endedAt = this.clock.monotonic()
      queue.busyMs += Math.min(queue.endedAt - startedAt, MAX_CONFIG_CHARGE_MS)
    }
  }
}
