import { appendAccepted } from './message.ts'
import type { NodeState } from './node-state.ts'
import type { DropReason, Message, Snapshot } from './types.ts'

/** The follower side of log replication (5.3) and snapshots (7). The caller has checked that messages are from the leader. */
export class Follower {
  private readonly node: NodeState
  /** The snapshot that the state machine is installing. */
  private installing: Snapshot | undefined
  private installIssued = false
  /** The highest index at which an append has matched this log since the node started, and that append's term. */
  private matched = { term: 0, index: 0 }
  /** The highest commit index of a heartbeat that was not followed. The log matches up to it unless entries were lost. */
  private unverifiedCommit = 0

  constructor(node: NodeState) {
    this.node = node
  }

  /** Returns `impossible-index` if the append contradicts an entry that this node has acknowledged. */
  handleAppend(message: Message): DropReason | undefined {
    const node = this.node
    const { log, outbox } = node
    if (message.index < log.commit) {
      // The append is stale. Committed entries match the log of every later leader.
      outbox.hold(appendAccepted(node, message.from, log.commit), node.term, node.vote)
      return undefined
    }
    if (log.termAt(message.index) !== message.logTerm) {
      if (message.index > 0 && message.index <= this.unverifiedCommit) return 'impossible-index'
      this.rejectAppend(message)
      return undefined
    }
    const truncated = log.merge(message.entries)
    if (truncated > 0) outbox.truncated(truncated)
    const matched = message.index + message.entries.length
    if (this.matched.term < node.term || this.matched.index < matched) this.matched = { term: node.term, index: matched }
    log.commitTo(Math.min(message.commit, matched))
    outbox.hold(appendAccepted(node, message.from, matched), node.term, node.vote)
    return undefined
  }

  /** Rejects an append. The hint is the last local index whose term is not above the term that failed to match. */
  private rejectAppend(message: Message): void {
    const { log } = this.node
    const hint = log.findConflictByTerm(message.index, message.logTerm)
    const fields = { index: message.index, reject: true, hint, logTerm: Math.max(log.termAt(hint), 0) }
    this.node.sendDurably('append-result', message.from, fields)
  }

  /**
   * Rejects a commit index beyond the log. The leader sends only acknowledged indexes, so this node has lost entries.
   *
   * A heartbeat names no entry's term, and an older copy of the disk may hold other entries than those that were
   * acknowledged. It therefore commits only entries known to be the leader's, and leaves the rest to the next append.
   */
  handleHeartbeat(message: Message): DropReason | undefined {
    const { log, term } = this.node
    const { commit } = message
    if (commit > log.last) return 'impossible-index'
    if (log.lastTerm === term || (this.matched.term === term && commit <= this.matched.index)) log.commitTo(commit)
    else if (commit > log.commit) this.unverifiedCommit = Math.max(this.unverifiedCommit, commit)
    this.node.send('heartbeat-result', message.from, {})
    return undefined
  }

  snapshot(message: Message): void {
    const node = this.node
    const { log, outbox } = node
    const snapshot = message.snapshot!
    if (snapshot.index <= log.commit) {
      outbox.hold(appendAccepted(node, message.from, log.commit), node.term, node.vote)
    } else if (log.termAt(snapshot.index) === snapshot.term) {
      // The log already contains everything in the snapshot.
      log.commitTo(snapshot.index)
      outbox.hold(appendAccepted(node, message.from, snapshot.index), node.term, node.vote)
    } else if (this.installing === undefined) {
      // Install one snapshot at a time. Switching to a newer one would discard progress, and a busy channel always has
      // one.
      this.installing = snapshot
      this.installIssued = false
    }
  }

  /** Returns the snapshot to install, only once. */
  takeInstall(): Snapshot | undefined {
    if (this.installing === undefined || this.installIssued) return undefined
    this.installIssued = true
    return this.installing
  }

  /** Replaces the log with the installed snapshot, unless the log has caught up in the meantime. */
  installed(index: number): void {
    const node = this.node
    const { log, outbox } = node
    const snapshot = this.installing
    if (snapshot === undefined || snapshot.index !== index) return
    this.installing = undefined
    if (node.role === 'leader' || snapshot.index <= log.commit) return
    if (log.termAt(snapshot.index) === snapshot.term) {
      log.commitTo(snapshot.index)
    } else {
      log.reset(snapshot)
      outbox.snapshotRestored(snapshot)
    }
    if (node.leader !== 0) outbox.hold(appendAccepted(node, node.leader, snapshot.index), node.term, node.vote)
  }

  installFailed(index: number): void {
    if (this.installing?.index === index) this.installing = undefined
  }
}
