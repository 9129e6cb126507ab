import type { Clock, Timer } from '@heddle/api/utilities'
import { FEW_NEIGHBORS, STATE_UPDATE_DELAY_MS } from '../limits/limits.ts'

/** Batches updates of this peer's channel state before they are sent to neighbors. */
export class StateUpdateBatcher {
  private readonly clock: Clock
  private readonly neighbors: () => number
  private readonly flush: (changed: ReadonlySet<string> | undefined) => void
  private timer: Timer | undefined
  private changed: Set<string> | undefined = new Set()
  private stopped = false

  /** @param flush called with the channels that changed, or with undefined for all channels */
  constructor(clock: Clock, neighbors: () => number, flush: (changed: ReadonlySet<string> | undefined) => void) {
    this.clock = clock
    this.neighbors = neighbors
    this.flush = flush
  }

  /**
   * Schedules an update for a channel whose height changed, or without a channel, because the set of joined channels
   * changed.
   */
  schedule(channel?: string): void {
    if (channel === undefined) this.changed = undefined
    else this.changed?.add(channel)
    if (this.timer !== undefined || this.stopped) return
    // A manual clock may never advance, so do not wait for it.
    const delay =
      this.clock.manual === true ? 0 : this.neighbors() <= FEW_NEIGHBORS ? STATE_UPDATE_DELAY_MS.few : STATE_UPDATE_DELAY_MS.many
    const send = (): void => {
      const { changed } = this
      this.timer = undefined
      this.changed = new Set()
      this.flush(changed)
    }
    if (delay > 0) this.timer = this.clock.setTimer(delay, send)
    else {
      this.timer = { cancel: () => {} }
      queueMicrotask(send)
    }
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }
}
