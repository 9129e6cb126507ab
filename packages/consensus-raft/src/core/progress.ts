import { Inflights } from './inflights.ts'
import type { MemberId, ProgressState } from './types.ts'

/**
 * The leader's view of one follower, which determines how it replicates to that follower. Invariant: match < next.
 *
 * - `probe`: the follower's log is unknown; one append is sent per append response or heartbeat response.
 * - `replicate`: the logs match up to `match`; appends are pipelined, bounded by the in-flight window.
 * - `snapshot`: the follower needs compacted entries; nothing is sent until it has installed a snapshot.
 */
export class Progress {
  readonly id: MemberId
  state: ProgressState = 'probe'
  /** The highest index known to be durable at the follower and to match the leader's log. */
  match = 0
  /** Index of the next entry to send. */
  next: number
  /** The highest commit index sent. */
  sentCommit = 0
  /** Whether appends are paused until the follower responds. */
  paused = false
  /** Whether an unanswered probe had entries. Retries carry none, because on a slow link it is still on its way. */
  probeHasEntries = false
  /** Whether an append must be sent even if it is empty. */
  mustSend = true
  /** Whether the follower has responded since the last quorum check. */
  active: boolean
  /** The value of `active` in the previous check interval. */
  wasActive = false
  /** Whether the follower sent a restart probe since the last quorum check. It is alive and responds again within T. */
  isRestarting = false
  /** Index and send time of the snapshot in flight. Valid in state `snapshot`. */
  pendingSnapshot = 0
  snapshotSentAt = 0
  readonly inflights: Inflights

  constructor(id: MemberId, next: number, active: boolean, maxInflight: number, maxInflightBytes: number) {
    this.id = id
    this.next = next
    this.active = active
    this.inflights = new Inflights(maxInflight, maxInflightBytes)
  }

  becomeProbe(): void {
    // Assume that a pending snapshot arrived. If it did not, the first probe is rejected.
    this.next = this.state === 'snapshot' ? Math.max(this.match, this.pendingSnapshot) + 1 : this.match + 1
    this.enter('probe')
    this.sentCommit = Math.min(this.sentCommit, this.next - 1)
  }

  becomeReplicate(): void {
    this.enter('replicate')
    this.next = this.match + 1
  }

  becomeSnapshot(index: number, now: number): void {
    this.enter('snapshot')
    this.mustSend = false
    this.pendingSnapshot = index
    this.snapshotSentAt = now
    this.next = index + 1
    this.sentCommit = index
  }

  /** Records that an append with `count` entries starting at `next` was sent. */
  sent(count: number, bytes: number, commit: number): void {
    this.mustSend = false
    this.sentCommit = commit
    if (this.state === 'probe') {
      this.paused = true
      this.probeHasEntries ||= count > 0
    } else if (count > 0) {
      this.next += count
      this.inflights.add(this.next - 1, bytes)
    }
  }

  /** Records that the follower has all entries up to `index`. Returns false if that was already known. */
  advance(index: number): boolean {
    if (index <= this.match) return false
    this.match = index
    if (this.next <= index) this.next = index + 1
    return true
  }

  /** Handles the rejection of an append after index `rejected`, backing up to `hint`. Returns false if it is stale. */
  backtrack(rejected: number, hint: number): boolean {
    // An acknowledged index is rejected only by a stale response or after log loss, which the next heartbeat detects.
    if (rejected <= this.match) return false
    if (this.state === 'replicate') {
      if (rejected >= this.next) return false
      this.becomeProbe()
    } else {
      // Only one probe is in flight, so a response for another index is stale.
      if (this.state === 'snapshot' || rejected !== this.next - 1) return false
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)
      this.sentCommit = Math.min(this.sentCommit, this.next - 1)
      this.paused = false
      this.probeHasEntries = false
    }
    this.mustSend = true
    return true
  }

  private enter(state: ProgressState): void {
    this.state = state
    this.paused = false
    this.probeHasEntries = false
    this.mustSend = true
    this.pendingSnapshot = 0
    this.inflights.clear()
  }
}
