import type { Clock, Counter, Environment, Gauge, Logger, Metrics } from '@heddle/api/utilities'
import { REFUSAL_LOG_INTERVAL_MS } from './limits.ts'

export type RefusalReason = 'not_a_peer' | 'not_a_member' | 'hash_mismatch' | 'malformed' | 'busy' | 'store_full'

/** The metrics of private data distribution on one channel of a peer. */
export class PrivateDataMetrics {
  readonly transientBytes: Gauge
  readonly evicted: Counter
  readonly received: Readonly<Record<'push' | 'pull' | 'reconciliation', Counter>>
  readonly logger: Logger
  private readonly metrics: Metrics
  private readonly clock: Clock
  private readonly loggedAt = new Map<RefusalReason, number>()

  constructor(
    private readonly channel: string,
    { metrics, logger, clock }: Pick<Environment, 'metrics' | 'logger' | 'clock'>,
  ) {
    this.metrics = metrics
    this.clock = clock
    this.logger = logger.child({ subsystem: 'private-data', channel })
    this.transientBytes = metrics.gauge('heddle_private_data_transient_bytes', 'The size of the transient store.', { channel })
    this.evicted = metrics.counter('heddle_private_data_evicted_total', 'Write sets dropped from a full transient store.', {
      channel,
    })
    const received = (via: string): Counter =>
      metrics.counter('heddle_private_data_received_total', 'Private write sets received from other peers.', { channel, via })
    this.received = { push: received('push'), pull: received('pull'), reconciliation: received('reconciliation') }
  }

  missing(chaincode: string, collection: string): Gauge {
    const help = 'Write sets of valid transactions that the peer is eligible for and does not have.'
    return this.metrics.gauge('heddle_private_data_missing', help, { channel: this.channel, chaincode, collection })
  }

  /** Counts refused requests or write sets. Each reason is logged at most once a minute, because another party controls the rate. */
  refused(reason: RefusalReason, from: string, count = 1): void {
    const help = 'Refused requests for private data, and refused write sets.'
    this.metrics.counter('heddle_private_data_refused_total', help, { channel: this.channel, reason }).add(count)
    const now = this.clock.monotonic()
    if (now - (this.loggedAt.get(reason) ?? Number.NEGATIVE_INFINITY) < REFUSAL_LOG_INTERVAL_MS) return
    this.loggedAt.set(reason, now)
    this.logger.warn({ reason, from }, 'refused private data or a request for it')
  }
}
