import type { MemberId } from './types.ts'

/** A read that waits for confirmation of leadership. */
export interface PendingRead {
  readonly from: MemberId
  readonly context: number
  readonly index: number
  readonly round: number
}

/**
 * ReadIndex (dissertation 6.4). The leader records its commit index and serves the read once a quorum has acknowledged
 * a heartbeat sent after the read arrived. Heartbeats carry a round number, which reads that arrive together share.
 * Rounds restart in each term, which is safe because responses from other terms are dropped.
 */
export class ReadQueue {
  private readonly limit: number
  /** Reads that arrived before the leader committed an entry of its term, while its commit index may be stale. */
  private postponed: { from: MemberId; context: number }[] = []
  private waiting: PendingRead[] = []
  private lastRound = 0
  private sentRound = 0

  constructor(limit: number) {
    this.limit = limit
  }

  /** The latest round, which heartbeats carry. */
  get round(): number {
    return this.lastRound
  }

  get full(): boolean {
    return this.postponed.length + this.waiting.length >= this.limit
  }

  /** Whether a round was opened that no heartbeat has carried yet. */
  get hasUnsentRound(): boolean {
    return this.sentRound < this.lastRound
  }

  postpone(from: MemberId, context: number): void {
    this.postponed.push({ from, context })
  }

  /** Adds a read at `index` to the unsent round, opening one if necessary. */
  add(from: MemberId, context: number, index: number): void {
    if (!this.hasUnsentRound) this.lastRound++
    this.waiting.push({ from, context, index, round: this.lastRound })
  }

  markSent(): void {
    this.sentRound = this.lastRound
  }

  /** Starts the postponed reads once the leader has committed an entry of its term. */
  startPostponed(index: number): void {
    const postponed = this.postponed
    if (postponed.length === 0) return
    this.postponed = []
    for (const { from, context } of postponed) this.add(from, context, index)
  }

  /** Removes and returns the reads confirmed by a quorum's acknowledgement of `round`. */
  confirm(round: number): readonly PendingRead[] {
    let count = 0
    while (count < this.waiting.length && this.waiting[count]!.round <= round) count++
    return count === 0 ? [] : this.waiting.splice(0, count)
  }

  get isEmpty(): boolean {
    return this.waiting.length === 0
  }

  clear(): void {
    this.postponed = []
    this.waiting = []
    this.lastRound = 0
    this.sentRound = 0
  }
}
