import type { Counter, Environment, Gauge, Histogram } from '@heddle/api/utilities'
import type { RoleState } from '../core/types.ts'

/** The Raft metrics of one channel on one node. */
export class RaftMetrics {
  private readonly proposals: Counter
  private readonly commitLatency: Histogram
  private readonly appliedIndex: Gauge
  /** Proposal time of each uncommitted entry, by index. */
  private readonly proposedAt = new Map<number, number>()
  readonly snapshots: Counter
  private readonly leaderChanges: Counter
  private readonly term: Gauge
  private readonly isLeader: Gauge
  private readonly hasLeader: Gauge
  private readonly dropCounter: (reason: string) => Counter
  private leader = 0

  constructor({ metrics }: Environment, channel: string) {
    const labels = { channel }
    this.proposals = metrics.counter('heddle_raft_proposals_total', 'Batches that this leader proposed', labels)
    this.commitLatency = metrics.histogram(
      'heddle_raft_commit_seconds',
      'Time from the proposal of a batch to its commit, at the leader',
      labels,
      [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5],
    )
    this.appliedIndex = metrics.gauge('heddle_raft_applied_index', 'Index of the last applied entry', labels)
    this.snapshots = metrics.counter('heddle_raft_snapshots_total', 'Snapshots that this node created', labels)
    this.leaderChanges = metrics.counter('heddle_raft_leader_changes_total', 'Leader changes that this node has seen', labels)
    this.term = metrics.gauge('heddle_raft_term', 'Current term of this node', labels)
    this.isLeader = metrics.gauge('heddle_raft_is_leader', '1 while this node is the leader', labels)
    this.hasLeader = metrics.gauge('heddle_raft_has_leader', '1 while this node knows a leader', labels)
    this.dropCounter = (reason) =>
      metrics.counter('heddle_raft_dropped_messages_total', 'Dropped cluster messages, by reason', {
        channel,
        reason,
      })
  }

  proposed(index: number, now: number): void {
    this.proposals.add()
    this.proposedAt.set(index, now)
  }

  committed(index: number, now: number): void {
    this.appliedIndex.set(index)
    const at = this.proposedAt.get(index)
    if (at === undefined) return
    this.proposedAt.delete(index)
    this.commitLatency.observe((now - at) / 1000)
  }

  role({ role, term, leader }: RoleState): void {
    if (leader !== 0 && leader !== this.leader) this.leaderChanges.add()
    this.leader = leader
    // Uncommitted proposals may be overwritten, so their latency would be meaningless.
    if (role !== 'leader') this.proposedAt.clear()
    this.term.set(term)
    this.isLeader.set(role === 'leader' ? 1 : 0)
    this.hasLeader.set(leader === 0 ? 0 : 1)
  }

  dropped(reason: string): void {
    this.dropCounter(reason).add()
  }
}
