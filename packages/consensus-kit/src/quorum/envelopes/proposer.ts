import type { ChannelHost } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { type BatchingOptions, BatchPacer } from '../../batching/batch-pacer.ts'
import { TransferWindow } from '../../batching/transfer-window.ts'
import type { Opening } from '../agreement/types.ts'
import { MAX_PENDING_BLOCKS, PROPOSAL_WINDOW_BYTES } from '../limits.ts'
import type { BftTimeouts } from '../options.ts'
import type { Replica } from '../replica/replica.ts'
import type { EnvelopePool, PoolEntry } from './envelope-pool.ts'
import { selectBatch } from './select-batch.ts'

export interface ProposerDeps {
  readonly host: ChannelHost
  readonly clock: Clock
  readonly batching: BatchingOptions
  readonly pool: EnvelopePool
  readonly timeouts: () => BftTimeouts
  readonly replica: () => Replica | undefined
  /** Called for each new batch, and again with the milliseconds that its height took. */
  readonly proposed: () => void
  readonly finished: (elapsedMs: number) => void
  readonly failed: (error: unknown) => void
}

/** Decides when the leader proposes, and how much. Envelopes that arrive while a block is being decided form the next batch. */
export class Proposer {
  private readonly deps: ProposerDeps
  private readonly pacer: BatchPacer
  private readonly window = new TransferWindow(PROPOSAL_WINDOW_BYTES)
  /** This node's proposals that have no block yet. */
  private proposed: { readonly height: number; readonly at: number; readonly bytes: number }[] = []
  /** Whether a batch is being checked, or the last attempt found nothing to propose or an invalid batch. */
  private state: 'ready' | 'checking' | 'starved' | 'failed' = 'ready'

  constructor(deps: ProposerDeps) {
    const { host, clock, batching, pool } = deps
    this.deps = deps
    this.pacer = new BatchPacer({
      clock,
      batching,
      load: () => host.load,
      batchTimeout: () => host.config.batchTimeout,
      pending: () => (this.mayPropose ? pool.queue.size : 0),
      cut: () => this.start(),
    })
  }

  arrived({ submission }: PoolEntry): void {
    // The pacer parses an envelope that it is given, which only a leader needs.
    const leads = this.proposed.length > 0 || this.opening !== undefined
    this.pacer.count(leads ? submission.envelope : undefined)
    this.reconsider()
  }

  /** Tries again after an attempt that found nothing to propose. Only a tick ends the pause after an invalid batch. */
  resume(isTick = false): void {
    if (this.state === 'starved' || (isTick && this.state === 'failed')) this.state = 'ready'
    this.reconsider()
  }

  /** Proposes now or schedules a proposal, if this node leads and has envelopes. */
  reconsider(): void {
    const { pool, clock } = this.deps
    const oldest = pool.queue.oldest?.entry
    // Blocks that are not final yet need further rounds, whether or not more envelopes come.
    if (this.state !== 'checking' && this.opening?.needsLink) this.start()
    else if (oldest === undefined || !this.mayPropose) return
    // The pacer counts only from now, but these envelopes may have waited for the previous block.
    else if (pool.hasFullBatch || clock.monotonic() - oldest.arrivedAt >= this.pacer.maxDelay) this.start()
    else this.pacer.released()
  }

  stored(number: number): void {
    const { clock, timeouts, finished } = this.deps
    const own = this.proposed.find(({ height }) => height === number)
    this.proposed = this.proposed.filter(({ height }) => height > number)
    if (own === undefined) return
    const elapsedMs = clock.monotonic() - own.at
    this.window.finished(own.bytes, elapsedMs, timeouts().roundTimeout / 2)
    finished(elapsedMs)
  }

  stop(): void {
    this.pacer.stop()
  }

  private get mayPropose(): boolean {
    return this.state === 'ready' && this.opening !== undefined
  }

  private get opening(): Opening | undefined {
    const { replica, host } = this.deps
    const opening = replica()?.core.latest.opening
    return opening && host.load.blocks <= MAX_PENDING_BLOCKS ? opening : undefined
  }

  private start(): void {
    const hasFailed = this.state === 'failed'
    this.state = 'checking'
    this.pacer.wasCut()
    // The rest of the message or the call that has triggered this may bring more envelopes.
    Promise.resolve()
      .then(() => this.propose(hasFailed))
      .then((state) => {
        this.state = state
        this.reconsider()
      })
      .catch(this.deps.failed)
  }

  /** @param hasFailed whether the last batch was invalid, so that the same one would fail again */
  private async propose(hasFailed: boolean): Promise<Proposer['state']> {
    const { host, pool, clock } = this.deps
    const replica = this.deps.replica()
    const opening = replica?.core.latest.opening
    if (replica === undefined || opening === undefined) return 'ready'
    const { height, after, followsFailure } = opening
    const followsConfig = after.length === 0 && host.tip.lastConfig === host.tip.number
    const selection = hasFailed
      ? undefined
      : selectBatch(pool, host.cutter(), this.window.size, followsFailure, followsConfig, after)
    if (selection === undefined && opening.needsLink) {
      replica.proposeEmptyLink()
      return 'ready'
    }
    if (selection === undefined) return pool.queue.size === 0 ? 'ready' : 'starved'
    const { entries, batch, bytes } = selection
    const at = clock.monotonic()
    for (const entry of entries) entry.sharedAt ??= at
    this.proposed = [...this.proposed.filter((each) => each.height !== height), { height, at, bytes }]
    if ((await replica.propose(opening, batch)) === undefined) {
      this.deps.proposed()
      return 'ready'
    }
    for (const entry of entries) void pool.recheck(entry)
    return 'failed'
  }
}
