import { RESTART_PROBE_TIMEOUTS } from './limits.ts'
import { allMembers } from './membership.ts'
import type { NodeState } from './node-state.ts'
import type { MemberId, Message } from './types.ts'

/**
 * Asks the other members for their state before a restarted member participates.
 *
 * The disk may have been restored from a backup or a VM snapshot. Such a log is consistent, but lacks votes and
 * acknowledgements that other members rely on. The responses compensate for that:
 *
 * - The node moves to the latest reported term and grants no vote in it. A candidate persists its term before
 *   requesting votes, so the node never votes twice in a term and never follows a leader of an earlier term.
 * - Until its log is as up-to-date as every reported log, it does not campaign or vote for a candidate with less,
 *   because an entry committed with a lost acknowledgement is in one of those logs. This expires, since an entry held
 *   only by a member that has since died was not committed unless this log is stale. `NodeState.knownCommit` is
 *   required permanently.
 * - If the leader reports a match index beyond this log, or in a term that the disk never saw, the log was certainly
 *   replaced and the id is retired. A log that is long enough but holds other entries is detected in `follower.ts`.
 *
 * The node waits at most T for all responses, so that a member that is down cannot block an election. A stale disk is
 * therefore safe only if all other members are running when the node starts, and a leader updates or retires the node
 * before the restriction on its votes expires. Until then the node must not restart, because the responses are kept
 * only in memory, and no other member may lose its disk or have it replaced.
 */
export class RestartProbe {
  private readonly node: NodeState
  private readonly missing: Set<MemberId>
  private readonly startedAt: number
  /** The term that was read from the disk. */
  private readonly startTerm: number
  sendAt: number

  constructor(node: NodeState) {
    this.node = node
    this.missing = new Set(allMembers({ ...node.log.membership, learners: [] }))
    this.missing.delete(node.id)
    this.startedAt = node.now
    this.startTerm = node.term
    this.sendAt = node.now
  }

  /** Whether this member must still wait before it participates. */
  get mustWait(): boolean {
    return this.missing.size > 0 && !this.hasElapsed(1)
  }

  /** Whether the probe has nothing more to learn. */
  get isDone(): boolean {
    return this.hasElapsed(RESTART_PROBE_TIMEOUTS) || (this.missing.size === 0 && !this.node.isBehind)
  }

  send(): void {
    const node = this.node
    this.sendAt = node.now + node.options.heartbeat
    for (const id of this.missing) node.send('restart-probe', id, {})
  }

  /** Handles a response. Returns false if this member has acknowledged entries that its log does not contain. */
  handleResponse({ from, term, index, commit, hint, logTerm }: Message): boolean {
    const node = this.node
    // Earlier responses may have raised the term, but a node that is still waiting has acknowledged nothing in it.
    const lastActiveTerm = node.silent === 'returning' ? this.startTerm : node.term
    // Only a leader reports a match index, and acknowledged entries are never truncated within a term.
    if (index > 0 && (term > lastActiveTerm || (term === node.term && index > node.log.last))) return false
    this.missing.delete(from)
    node.knownCommit = Math.max(node.knownCommit, commit)
    const { reportedLogEnd: longest } = node
    if (logTerm > longest.term || (logTerm === longest.term && hint > longest.index))
      node.reportedLogEnd = { term: logTerm, index: hint }
    if (node.silent !== 'returning') return true
    if (term > node.term) {
      node.term = term
      node.vote = 0
    }
    // The node may have voted in this term and lost the record, so it must not vote again.
    if (term === node.term && node.vote === 0) node.vote = node.id
    return true
  }

  private hasElapsed(timeouts: number): boolean {
    return this.node.now >= this.startedAt + timeouts * this.node.options.electionTimeout
  }
}
