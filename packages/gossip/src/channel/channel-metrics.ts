import type { Counter, Gauge, Histogram, Metrics } from '@heddle/api/utilities'

const HOPS = [1, 2, 3, 4, 6, 8, 12, 16]

/** The gossip metrics of one channel on one peer. */
export class ChannelMetrics {
  private readonly metrics: Metrics
  private readonly labels: Readonly<Record<string, string>>
  readonly mesh: Gauge
  readonly neighbors: Gauge
  readonly leader: Gauge
  readonly lag: Gauge
  readonly arrival: Histogram
  readonly hops: Histogram
  readonly misbehaved: Counter
  private readonly duplicates: Counter
  private readonly sources: Readonly<Record<'gossip' | 'pull' | 'orderer', Counter>>
  private counted = 0

  constructor(metrics: Metrics, node: string, channel: string) {
    const labels = { node, channel }
    this.metrics = metrics
    this.labels = labels
    this.mesh = metrics.gauge('heddle_gossip_mesh_peers', 'Peers with which full messages are exchanged.', labels)
    this.neighbors = metrics.gauge('heddle_gossip_neighbours', 'Connected peers that are in the channel.', labels)
    this.leader = metrics.gauge(
      'heddle_gossip_leader',
      '1 while this peer pulls blocks from the orderers for its organization.',
      labels,
    )
    this.lag = metrics.gauge('heddle_gossip_lag_blocks', 'Blocks by which this peer trails its best neighbor.', labels)
    this.arrival = metrics.histogram(
      'heddle_gossip_arrival_seconds',
      'Time from the leader publishing a block to its arrival at this peer, including clock skew.',
      labels,
    )
    this.hops = metrics.histogram('heddle_gossip_hops', 'Hops that a block took to reach this peer, sampled.', labels, HOPS)
    this.misbehaved = metrics.counter('heddle_gossip_misbehaved_total', 'Protocol violations by other peers.', labels)
    this.duplicates = metrics.counter('heddle_gossip_duplicates_total', 'Duplicate messages received.', labels)
    this.sources = { gossip: this.source('gossip'), pull: this.source('pull'), orderer: this.source('orderer') }
  }

  /** @param total the number of duplicates since the topic started */
  updateDuplicates(total: number): void {
    if (total > this.counted) this.duplicates.add(total - this.counted)
    this.counted = Math.max(this.counted, total)
  }

  countBlock(from: 'gossip' | 'pull' | 'orderer'): void {
    this.sources[from].add()
  }

  private source(source: string): Counter {
    return this.metrics.counter('heddle_gossip_blocks_total', 'Blocks received, by source.', { ...this.labels, source })
  }
}
