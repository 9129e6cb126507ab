import {
  type BatchingOptions,
  BatchPacer,
  type BlockCutter,
  type ChannelHost,
  type ConfigSubmission,
  HeddleError,
  InFlightMap,
  OrderError,
  type Submission,
} from '@heddle/core/plugin'
import type { RejectionReason } from '../core/types.ts'
import type { Origin } from '../forwarding/forward-receiver.ts'
import { MAX_BATCH_BYTES, MAX_QUEUED_CONFIG_UPDATES } from '../limits.ts'
import { aborted, type PendingSubmission, type Submissions } from './submissions.ts'

/** An envelope for this leader to order, either submitted locally or forwarded. */
export interface Item {
  readonly submission: Submission
  readonly isConfig: boolean
  readonly own: PendingSubmission | undefined
  readonly origin: Origin | undefined
}

/** Envelopes for one block. */
export interface CutBatch {
  readonly items: readonly Item[]
  /** The config submission, if this batch is a single config envelope. */
  readonly config: ConfigSubmission | undefined
}

/** The position of the proposed entry, or why the proposal was rejected. */
export type ProposalOutcome = { readonly index: number; readonly term: number } | { readonly reason: RejectionReason }

export interface LeaderIntakeDeps {
  readonly host: ChannelHost
  readonly batching: Partial<BatchingOptions>
  readonly submissions: Submissions
  readonly maxInflightBlocks: () => number
  /** Maximum bytes of queued forwarded envelopes. Above it, followers must wait. */
  readonly maxForwardedBytes: number
  readonly propose: (batch: CutBatch) => ProposalOutcome
  /** Decides whether a config update may be proposed now. Throws OrderError to reject it. */
  readonly admitConfig: (config: ConfigSubmission) => 'now' | 'later'
  readonly reject: (origin: Origin, code: string, message: string) => void
  /** Called when the queue has room for forwarded envelopes again. */
  readonly onCapacity: () => void
}

/** Identifies one term as leader, so that asynchronous work started in it is discarded in any other. */
interface Leadership {
  readonly term: number
}

/**
 * The leader's pipeline: revalidates envelopes after a config change, cuts them into batches, and proposes a limited number of
 * batches at a time. A config update is proposed alone after all earlier batches, and blocks later ones until it is applied.
 */
export class LeaderIntake {
  private readonly deps: LeaderIntakeDeps
  private readonly host: ChannelHost
  private readonly cutter: BlockCutter<Item>
  private readonly pacer: BatchPacer
  private leadership: Leadership | undefined
  /** Whether an entry of this term, and therefore every earlier entry, has been applied. */
  private ready = false
  /** Envelopes held until this leader is ready or a config update has been applied. */
  private held: Item[] = []
  private cut: CutBatch[] = []
  private configs: Item[] = []
  private configInFlight = false
  /** Proposals that are not yet committed, by index. */
  private readonly proposed = new InFlightMap<number, { readonly term: number; readonly batch: CutBatch }>()
  private forwardedBytes = 0
  private forwarded = 0
  private isFull = false

  constructor(deps: LeaderIntakeDeps) {
    this.deps = deps
    this.host = deps.host
    this.cutter = deps.host.cutter()
    const { host } = deps
    const intake = this
    const load = {
      get ingress() {
        return host.load.ingress
      },
      get inFlight() {
        return host.load.inFlight + intake.forwarded
      },
      // One block that is being written locally does not delay the next one.
      get blocks() {
        return Math.max(0, host.load.blocks - 1) + intake.proposed.size
      },
    }
    this.pacer = new BatchPacer({
      clock: host.environment.clock,
      load: () => load,
      batchTimeout: () => host.config.batchTimeout,
      pending: () => this.cutter.pending,
      cut: () => this.flush(),
      batching: deps.batching,
    })
  }

  get isLeader(): boolean {
    return this.leadership !== undefined
  }

  status(): { readonly pending: number; readonly proposed: number; readonly forwarded: number } {
    const waiting = this.cut.reduce((sum, { items }) => sum + items.length, this.held.length + this.cutter.pending)
    return { pending: waiting, proposed: this.proposed.size, forwarded: this.forwarded }
  }

  /** Starts a term as leader. Envelopes are accepted immediately and ordered once the leader is ready. */
  startTerm(term: number): void {
    this.endTerm()
    this.leadership = { term }
  }

  /** Reports that an entry was applied. */
  applied(index: number, term: number): void {
    const proposal = this.proposed.get(index)
    if (proposal !== undefined) {
      this.proposed.delete(index)
      if (this.leadership?.term === proposal.term) this.release(proposal.batch.items)
      if (proposal.batch.config !== undefined && proposal.term === term) this.configInFlight = false
    }
    if (this.leadership?.term === term) this.ready = true
    this.open()
  }

  /** Resumes work after the log has room again, a membership change has finished, or a block has become durable. */
  resume(): void {
    this.proposeBatches()
    this.nextConfig()
    this.pacer.released()
  }

  /** Returns this node's proposal at an index, or undefined if the entry there has another term. */
  proposalAt(index: number, term: number): CutBatch | undefined {
    const found = this.proposed.get(index)
    return found?.term === term ? found.batch : undefined
  }

  /** Ends the term as leader. Unproposed local envelopes are requeued; followers resend their own. */
  endTerm(): void {
    this.leadership = undefined
    this.ready = false
    this.configInFlight = false
    this.held = []
    this.cut = []
    this.configs = []
    this.cutter.cut()
    this.pacer.wasCut()
    this.forwarded = 0
    this.forwardedBytes = 0
    this.isFull = false
    this.deps.submissions.requeueHeld()
  }

  /** Discards the proposals up to an index, which have been applied or overwritten. */
  discardProposals(upTo: number): void {
    for (const index of this.proposed.keys()) if (index <= upTo) this.proposed.delete(index)
  }

  stop(): void {
    this.endTerm()
    this.pacer.stop()
  }

  /** Accepts an envelope. Returns false if the queue of forwarded envelopes is full. */
  accept(item: Item): boolean {
    if (item.submission.size > MAX_BATCH_BYTES) {
      this.reject(
        item,
        new OrderError('ORDER_TOO_LARGE', `an envelope of ${item.submission.size} bytes does not fit in a log entry`),
      )
      return true
    }
    if (item.origin !== undefined) {
      if (this.forwardedBytes >= this.deps.maxForwardedBytes) {
        this.isFull = true
        return false
      }
      this.forwarded++
      this.forwardedBytes += item.submission.size
    }
    if (item.own !== undefined) this.deps.submissions.setState(item.own, 'held')
    if (item.isConfig) this.acceptConfig(item)
    else this.acceptNormal(item)
    return true
  }

  private get isOpen(): boolean {
    return this.ready && !this.configInFlight
  }

  private acceptNormal(item: Item): void {
    if (!this.isOpen) this.held.push(item)
    else if (item.submission.configSequence !== this.host.config.sequence) this.recheck(item)
    else {
      for (const items of this.cutter.ordered(item, item.submission.size)) this.queue(items)
      this.pacer.arrived()
    }
  }

  private recheck(item: Item): void {
    const leadership = this.leadership
    this.host.recheck(item.submission).then(
      (submission) => {
        if (this.leadership === leadership) this.acceptNormal({ ...item, submission })
      },
      (error) => {
        if (this.leadership === leadership) this.reject(item, error)
      },
    )
  }

  private open(): void {
    if (!this.isOpen) return
    if (this.held.length > 0) for (const item of this.held.splice(0)) this.acceptNormal(item)
    this.resume()
  }

  private acceptConfig(item: Item): void {
    if (this.configs.length >= MAX_QUEUED_CONFIG_UPDATES) {
      this.reject(item, new OrderError('ORDERER_OVERLOADED', `${this.configs.length} config updates are already queued`))
      return
    }
    this.configs.push(item)
    this.nextConfig()
  }

  /** Processes config updates one at a time, because each is computed from the result of the previous one. */
  private nextConfig(): void {
    if (!this.isOpen || this.configs.length === 0) return
    this.configInFlight = true
    const item = this.configs.shift()!
    const leadership = this.leadership
    this.checkConfig(item).then(
      (config) => {
        if (this.leadership === leadership) this.proposeConfig(item, config)
      },
      (error) => {
        if (this.leadership !== leadership) return
        this.configInFlight = false
        this.reject(item, error)
        this.open()
      },
    )
  }

  private async checkConfig(item: Item): Promise<ConfigSubmission> {
    const { submission, origin } = item
    if (origin === undefined) return this.host.recheckConfig(submission)
    if (submission.configSequence !== this.host.config.sequence) {
      // The forwarding node recomputes the update, because it must know the exact envelope that will be ordered.
      throw new OrderError('ORDER_CONFIG_REFUSED', 'computed under another configuration', { reason: RECHECK })
    }
    const { next } = await this.host.recheckConfig(submission)
    await this.host.verify({ envelopes: [submission.envelope], isConfig: true })
    return { ...submission, next }
  }

  private proposeConfig(item: Item, config: ConfigSubmission): void {
    try {
      if (this.deps.admitConfig(config) === 'later') {
        // A leadership transfer or membership change is in progress. `released` retries the update.
        this.configs.unshift(item)
        this.configInFlight = false
        return
      }
    } catch (error) {
      this.configInFlight = false
      this.reject(item, error)
      this.open()
      return
    }
    if (item.own !== undefined) this.deps.submissions.replace(item.own, config)
    this.flush()
    this.cut.push({ items: [{ ...item, submission: config }], config })
    this.proposeBatches()
  }

  private flush(): void {
    this.queue(this.cutter.cut())
  }

  private queue(items: readonly Item[]): void {
    if (items.length === 0) return
    for (const part of splitBySize(items)) this.cut.push({ items: part, config: undefined })
    this.pacer.wasCut()
    this.proposeBatches()
  }

  private proposeBatches(): void {
    while (this.ready && this.cut.length > 0 && this.proposed.size < this.deps.maxInflightBlocks()) {
      const batch = this.withoutSettled(this.cut[0]!)
      if (batch.items.length === 0) {
        this.cut.shift()
        if (batch.config !== undefined) {
          this.configInFlight = false
          queueMicrotask(() => this.open())
        }
        continue
      }
      const proposed = this.deps.propose(batch)
      if ('reason' in proposed) return
      this.cut.shift()
      this.proposed.set(proposed.index, { term: proposed.term, batch })
      for (const { own } of batch.items) if (own !== undefined) this.deps.submissions.setState(own, 'sent', proposed.term)
    }
  }

  /** Returns the batch without envelopes that were aborted, have expired or are already in a block. */
  private withoutSettled(batch: CutBatch): CutBatch {
    const { submissions } = this.deps
    const isSettled = ({ own }: Item): boolean =>
      own !== undefined && (own.signal?.aborted === true || own.state !== 'held' || !submissions.has(own))
    if (!batch.items.some(isSettled)) return batch
    const settled = batch.items.filter(isSettled)
    for (const { own } of settled) if (own!.signal?.aborted === true && own!.state === 'held') submissions.reject(own!, aborted())
    this.release(settled)
    return { ...batch, items: batch.items.filter((item) => !settled.includes(item)) }
  }

  private reject(item: Item, error: unknown): void {
    this.release([item])
    const typed =
      error instanceof OrderError
        ? error
        : new OrderError('ORDER_UNAVAILABLE', `the envelope could not be checked: ${String(error)}`)
    if (item.own !== undefined) this.deps.submissions.reject(item.own, typed)
    if (item.origin !== undefined) {
      const code = typed.data.reason === RECHECK ? RECHECK : error instanceof HeddleError ? typed.code : 'ORDER_UNAVAILABLE'
      this.deps.reject(item.origin, code, typed.message)
    }
  }

  /** Releases the queue space of forwarded envelopes. */
  private release(items: readonly Item[]): void {
    for (const { origin, submission } of items) {
      if (origin === undefined) continue
      this.forwarded = Math.max(0, this.forwarded - 1)
      this.forwardedBytes = Math.max(0, this.forwardedBytes - submission.size)
    }
    if (this.isFull && this.forwardedBytes < this.deps.maxForwardedBytes / 2) {
      this.isFull = false
      this.deps.onCapacity()
    }
  }
}

/** Rejection code that asks the follower to recompute a config update against the current configuration and resend it. */
export const RECHECK = 'RECHECK'

/** Splits a batch into parts that each fit in an entry. Only an extreme preferred block size yields more than one. */
function splitBySize(items: readonly Item[]): readonly (readonly Item[])[] {
  const parts: Item[][] = []
  let room = -1
  for (const item of items) {
    if (item.submission.size > room) {
      parts.push([])
      room = MAX_BATCH_BYTES
    }
    parts.at(-1)!.push(item)
    room -= item.submission.size
  }
  return parts
}
