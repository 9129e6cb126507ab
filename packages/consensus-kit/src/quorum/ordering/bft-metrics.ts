import type { Counter, Gauge, Histogram, Metrics } from '@heddle/api/utilities'

/** The BFT metrics of one channel on one node. */
export class BftMetrics {
  readonly proposals: Counter
  readonly rejectedProposals: Counter
  readonly forwarded: Counter
  readonly leaderChanges: Counter
  readonly consensusSeconds: Histogram
  readonly round: Gauge
  readonly isLeader: Gauge
  readonly reachable: Gauge
  readonly poolSize: Gauge
  private readonly metrics: Metrics
  private readonly channel: string
  private readonly drops = new Map<string, Counter>()

  constructor(metrics: Metrics, channel: string) {
    const labels = { channel }
    this.metrics = metrics
    this.channel = channel
    this.proposals = metrics.counter('heddle_bft_proposals_total', 'New batches that this node proposed', labels)
    this.rejectedProposals = metrics.counter('heddle_bft_rejected_proposals_total', 'Proposals with an invalid batch', labels)
    this.forwarded = metrics.counter('heddle_bft_forwarded_envelopes_total', 'Envelopes that this node sent to others', labels)
    this.leaderChanges = metrics.counter('heddle_bft_leader_changes_total', 'Leader changes that this node has seen', labels)
    this.consensusSeconds = metrics.histogram(
      'heddle_bft_consensus_seconds',
      'Time from the proposal of a batch to its sealed block, at the proposer',
      labels,
      [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10],
    )
    this.round = metrics.gauge('heddle_bft_round', 'Round of the current height; 0 unless the leader is being replaced', labels)
    this.isLeader = metrics.gauge('heddle_bft_is_leader', '1 while this node is the leader', labels)
    this.reachable = metrics.gauge('heddle_bft_reachable_consenters', 'Consenters heard within the round timeout', labels)
    this.poolSize = metrics.gauge('heddle_bft_pool_envelopes', 'Envelopes that wait to be ordered', labels)
  }

  dropped(reason: string): void {
    let counter = this.drops.get(reason)
    if (counter === undefined) {
      const labels = { channel: this.channel, reason }
      counter = this.metrics.counter('heddle_bft_dropped_messages_total', 'Dropped cluster messages, by reason', labels)
      this.drops.set(reason, counter)
    }
    counter.add()
  }

  equivocated(consenter: number): void {
    const labels = { channel: this.channel, consenter: String(consenter) }
    this.metrics.counter('heddle_bft_equivocations_total', 'Heights at which a consenter contradicted itself', labels).add()
  }
}
