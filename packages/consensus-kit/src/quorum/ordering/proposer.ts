import type { EnvelopeView } from '@heddle/api/ledger'
import type { ChannelHost } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { type BatchingOptions, BatchPacer } from '../../batching/batch-pacer.ts'
import { MAX_PENDING_BLOCKS } from '../limits.ts'
import type { Replica } from '../replica/replica.ts'
import type { BftMetrics } from './bft-metrics.ts'
import type { EnvelopePool } from './envelope-pool.ts'

export interface ProposerDeps {
  readonly host: ChannelHost
  readonly clock: Clock
  readonly batching: BatchingOptions
  readonly pool: EnvelopePool
  readonly metrics: BftMetrics
  readonly replica: () => Replica | undefined
  readonly failed: (error: unknown) => void
}

/** Decides when the leader proposes. Envelopes that arrive while a block is being decided form the next batch. */
export class Proposer {
  private readonly deps: ProposerDeps
  private readonly pacer: BatchPacer
  /** The heights and times of this node's proposals that have no block yet. */
  private proposed: { readonly height: number; readonly at: number }[] = []

  constructor(deps: ProposerDeps) {
    const { host, clock, batching, pool } = deps
    this.deps = deps
    this.pacer = new BatchPacer({
      clock,
      batching,
      load: () => host.load,
      batchTimeout: () => host.config.batchTimeout,
      pending: () => (this.mayPropose ? pool.queue.size : 0),
      cut: () => this.propose(),
    })
  }

  arrived(envelope: EnvelopeView): void {
    this.pacer.count(envelope)
    this.reconsider()
  }

  /** Proposes now or schedules a proposal, if this node leads and has envelopes. */
  reconsider(): void {
    const { pool, clock } = this.deps
    const oldest = pool.queue.oldest?.entry
    if (oldest === undefined || !this.mayPropose) return
    // The pacer counts only from now, but these envelopes may have waited for the previous block.
    if (pool.hasFullBatch || clock.monotonic() - oldest.arrivedAt >= this.pacer.maxDelay) this.propose()
    else this.pacer.released()
  }

  stored(number: number): void {
    const { clock, metrics } = this.deps
    const own = this.proposed.find(({ height }) => height === number)
    if (own !== undefined) metrics.consensusSeconds.observe((clock.monotonic() - own.at) / 1000)
    this.proposed = this.proposed.filter(({ height }) => height > number)
  }

  stop(): void {
    this.pacer.stop()
  }

  private get mayPropose(): boolean {
    return this.deps.replica()?.state.canPropose === true && this.deps.host.load.blocks <= MAX_PENDING_BLOCKS
  }

  private propose(): void {
    const { pool, clock, metrics, failed } = this.deps
    const replica = this.deps.replica()!
    this.pacer.wasCut()
    metrics.proposals.add()
    const { height } = replica.state
    this.proposed = [...this.proposed.filter((each) => each.height !== height), { height, at: clock.monotonic() }]
    try {
      replica.propose(pool.nextBatch())
    } catch (error) {
      failed(error)
    }
  }
}
