import { RESTART_PROBE_TIMEOUTS } from './limits.ts'
import { allMembers } from './membership.ts'
import { isBefore, type LogEnd, type NodeState } from './node-state.ts'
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
 * - While it is behind and has no leader, it asks again, and stops waiting for entries that no member has any more.
 *   Otherwise an intact member could wait for what a stale one reported before its disk was replaced, and no leader
 *   would be elected until the restrictions of both had expired.
 * - If the leader reports a match index beyond this log, or in a term that the disk never saw, the log was certainly
 *   replaced and the id is retired. A log that is long enough but holds other entries is detected in `follower.ts`.
 *
 * The node waits at most T for all responses, so that a member that is down cannot block an election. A stale disk is
 * therefore safe only under the conditions in the package's README. The responses are not persisted: after a second
 * restart, an intact node would wait for a dead member's uncommitted entries, which look the same as lost ones.
 */
export class RestartProbe {
  private readonly node: NodeState
  private readonly others: readonly MemberId[]
  private readonly missing: Set<MemberId>
  /** Each member's latest report, counting only those since a log last shrank. */
  private readonly reports = new Map<MemberId, LogEnd>()
  /** Whether all members have responded and were asked again. From then on, a response can only lower the reported end. */
  private isRepeating = false
  private readonly startedAt: number
  /** The term that was read from the disk. */
  private readonly startTerm: number
  sendAt: number

  constructor(node: NodeState) {
    this.node = node
    this.others = allMembers({ ...node.log.membership, learners: [] }).filter((id) => id !== node.id)
    this.missing = new Set(this.others)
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
    const repeats = this.missing.size === 0 && node.leader === 0
    this.isRepeating ||= repeats
    for (const id of repeats ? this.others : this.missing) node.send('restart-probe', id, {})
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
    this.recordLogEnd(from, { term: logTerm, index: hint })
    if (node.silent !== 'returning') return true
    if (term > node.term) {
      node.term = term
      node.vote = 0
    }
    // The node may have voted in this term and lost the record, so it must not vote again.
    if (term === node.term && node.vote === 0) node.vote = node.id
    return true
  }

  private recordLogEnd(from: MemberId, end: LogEnd): void {
    const { node, reports } = this
    if (!this.isRepeating && isBefore(node.reportedLogEnd, end)) node.reportedLogEnd = end
    if (!this.others.includes(from)) return
    // The entries that this member has lost may have reached another one since that one responded.
    if (isBefore(end, reports.get(from) ?? end)) reports.clear()
    else reports.set(from, end)
    if (reports.size < this.others.length) return
    const longest = [...reports.values()].reduce((a, b) => (isBefore(a, b) ? b : a))
    if (isBefore(longest, node.reportedLogEnd)) node.reportedLogEnd = longest
  }

  private hasElapsed(timeouts: number): boolean {
    return this.node.now >= this.startedAt + timeouts * this.node.options.electionTimeout
  }
}
