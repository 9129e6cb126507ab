import { Deadlines } from '@heddle/api/internal/concurrency/deadlines'
import { type Clock, Waiters } from '@heddle/api/utilities'
import { SETTLE_TIMEOUT_MS } from '../../node/limits.ts'

export interface ProgressSource {
  /** The number of committed blocks. */
  readonly committed: number
  readonly running: boolean
}

/** Lets callers wait for a peer's channel to commit blocks. */
export class ChannelProgress {
  private readonly channel: ProgressSource
  /** The height including received blocks that are not committed yet. */
  private offered = 0
  /** The height including the last postponed block. */
  private postponed = 0
  private readonly waiters = new Waiters()
  private readonly deadlines: Deadlines

  constructor(channel: ProgressSource, clock: Clock) {
    this.channel = channel
    this.deadlines = new Deadlines(clock, SETTLE_TIMEOUT_MS)
  }

  /** Records that a block has been received. It will soon be committed or rejected. */
  offer(block: number): void {
    this.offered = block + 1
  }

  /** Records that a received block is delayed to let other nodes run first. Clients must not observe the delay. */
  postpone(block: number): void {
    this.postponed = block + 1
  }

  /** Records that the offered block was rejected. Another block with its number may arrive later. */
  refuse(block: number): void {
    this.offered = block
    this.wake()
  }

  /** Resolves when `height` blocks are committed, the channel ends, or the signal aborts. The height may never be reached. */
  async reach(height: number, signal?: AbortSignal): Promise<void> {
    while (this.channel.committed < height && this.channel.running && signal?.aborted !== true) await this.changed(signal)
  }

  /**
   * Waits briefly for the next block if it has been received and either completes `height` or was postponed. Returns
   * undefined if there is nothing to wait for.
   */
  settle(height: number): Promise<void> | undefined {
    const next = this.channel.committed + 1
    const matters = height === next || this.postponed >= next
    return matters && this.isPending(next) ? this.settled(next) : undefined
  }

  /** Resolves at the next call of `wake`, or when the signal aborts. */
  changed(signal?: AbortSignal): Promise<void> {
    return this.waiters.wait(signal)
  }

  /** The number of waiters. */
  get size(): number {
    return this.waiters.size
  }

  wake(): void {
    this.waiters.wakeAll()
  }

  private settled(height: number): Promise<void> {
    return new Promise((resolve) => {
      const deadline = this.deadlines.set({ expire: resolve })
      const check = (): void => {
        if (this.isPending(height)) {
          this.waiters.add(check)
          return
        }
        this.deadlines.cancel(deadline)
        resolve()
      }
      check()
    })
  }

  private isPending(height: number): boolean {
    return this.channel.committed < height && this.offered >= height && this.channel.running
  }
}
