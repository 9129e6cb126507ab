import type { Clock } from '@heddle/api/utilities'
import { TransferWindow } from '../batching/transfer-window.ts'
import type { LeaderTiming } from './driver.ts'
import { MIN_PROPOSAL_TARGET_MS, PROPOSAL_WINDOW } from './limits.ts'

/** Limits a leader's proposals to what its fastest quorum receives in time. An envelope that is not proposed yet can still be refused. */
export class ProposalWindow {
  private readonly window = new TransferWindow(PROPOSAL_WINDOW)
  /** The proposals on their way, each with its block, its size, and that size plus those ahead of it. */
  private transfers: { readonly number: number; readonly bytes: number; readonly total: number; readonly at: number }[] = []
  private bytes = 0
  private restUntil = Number.NEGATIVE_INFINITY

  constructor(
    private readonly clock: Clock,
    private readonly timing: () => LeaderTiming,
    private readonly hasBacklog: () => boolean,
    /** The time for which one proposal may hold up the others. */
    private readonly patienceMs: number,
  ) {}

  /** After a large proposal has held up the others, they get as much time for themselves. One client could otherwise take all of it. */
  refuses(size: number): boolean {
    return size > PROPOSAL_WINDOW.initial && this.clock.monotonic() < this.restUntil
  }

  /** Returns the bytes that the next batch may have. While nothing is on its way, one envelope of any size may be proposed. */
  room(): { readonly bytes: number; readonly isIdle: boolean; readonly isAmple: boolean } {
    const { heartbeat, maxInflightBlocks } = this.timing()
    const last = this.transfers.at(-1)
    // A slow disk delays a commit too, and smaller batches would not help.
    if (last !== undefined && this.clock.monotonic() - last.at >= heartbeat && !this.hasBacklog()) this.arrived(last.number)
    // The link carries the second half while the first is acknowledged.
    const batch = this.window.size / Math.min(2, maxInflightBlocks)
    const bytes = Math.min(batch, this.window.size - this.bytes)
    return { bytes, isIdle: this.bytes === 0, isAmple: bytes >= batch / 2 }
  }

  proposed(number: number, bytes: number): void {
    this.bytes += bytes
    this.transfers.push({ number, bytes, total: this.bytes, at: this.clock.monotonic() })
  }

  /** Records that a quorum has the proposals up to a block. */
  arrived(number: number): void {
    while (this.transfers.length > 0 && this.transfers[0]!.number <= number) {
      const { bytes, total, at } = this.transfers.shift()!
      this.bytes -= bytes
      const elapsed = this.clock.monotonic() - at
      if (bytes > PROPOSAL_WINDOW.initial && elapsed > this.patienceMs) this.restUntil = at + 2 * elapsed
      this.window.finished(total, elapsed, Math.max(MIN_PROPOSAL_TARGET_MS, 2 * this.timing().electionTimeout))
    }
  }

  /** Forgets the proposals of a term that has ended. */
  clear(): void {
    this.transfers = []
    this.bytes = 0
  }
}
