import { HeddleError } from '@heddle/api'
import { MAX_QUEUED_CONFIG_UPDATES } from '@heddle/api/internal/ordering/limits'
import { queueWeight } from '@heddle/api/internal/ordering/submission'
import type { EnvelopeView } from '@heddle/api/ledger'
import type { BlockCutter, ChannelHost, ConfigSubmission, Submission } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Clock } from '@heddle/api/utilities'
import { microtask } from '@heddle/api/utilities'
import { type BatchingOptions, BatchPacer } from '../batching/batch-pacer.ts'
import type { LeaderDriver } from './driver.ts'
import type { Origin } from './forward-receiver.ts'
import { MAX_BATCH_BYTES } from './limits.ts'
import { ProposalWindow } from './proposal-window.ts'
import { aborted, overloaded, type PendingSubmission, type Submissions } from './submissions.ts'

/** An envelope for this leader to order, either submitted locally or forwarded. */
interface Item {
  readonly submission: Submission
  readonly isConfig: boolean
  readonly own: PendingSubmission | undefined
  readonly origin: Origin | undefined
  /** The monotonic time at which this node received it. */
  readonly since: number
}

/** Envelopes for one block. */
interface CutBatch {
  readonly items: readonly Item[]
  /** The config submission, if this batch is a single config envelope. */
  readonly config: ConfigSubmission | undefined
}

export interface LeaderIntakeDeps {
  readonly host: ChannelHost
  readonly batching: Partial<BatchingOptions>
  readonly submissions: Submissions
  readonly driver: Pick<LeaderDriver, 'timing' | 'isInstant' | 'propose' | 'admitConfig'>
  /** The network's clock, which may be manual. */
  readonly batchClock: Clock
  /** The most that queued forwarded envelopes may weigh; see `queueWeight`. Above it, followers must wait. */
  readonly maxForwardedBytes: number
  /** The milliseconds after which a forwarded envelope that is not proposed yet is refused. */
  readonly submitTimeout: number
  /** Called when a batch or a config update has to wait, which `resume` must retry. */
  readonly onDeferred: () => void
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
 * batches and bytes at a time. A config update is proposed alone after all earlier batches, and blocks later ones until it is applied.
 */
export class LeaderIntake {
  private readonly deps: LeaderIntakeDeps
  private readonly host: ChannelHost
  private readonly cutter: BlockCutter<Item>
  /** Cuts the envelopes that are due again when they are proposed, which merges small batches that had to wait. */
  private readonly packer: BlockCutter<Item>
  private readonly window: ProposalWindow
  private readonly pacer: BatchPacer
  private leadership: Leadership | undefined
  /** Whether an entry of this term, and therefore every earlier entry, has been applied. */
  private ready = false
  /** Envelopes held until this leader is ready or a config update has been applied. */
  private held: Item[] = []
  /** The envelopes that the cutter has released, and the config update that follows them. */
  private due: Item[] = []
  private dueConfig: CutBatch | undefined
  private configs: Item[] = []
  private configInFlight = false
  /** The proposals of this term that are not yet committed, each with the number of its block. */
  private proposed: { readonly number: number; readonly envelopes: readonly EnvelopeView[]; readonly batch: CutBatch }[] = []
  /** When this leader started its term, last committed, or proposed a batch while none was uncommitted. */
  private progressAt = 0
  private forwardedBytes = 0
  private forwarded = 0
  private isFull = false

  constructor(deps: LeaderIntakeDeps) {
    this.deps = deps
    this.host = deps.host
    this.cutter = deps.host.cutter()
    this.packer = deps.host.cutter()
    const { host, driver } = deps
    const hasBacklog = (): boolean => host.members.some((member) => member !== host.node && host.backlog(member) > 0)
    this.window = new ProposalWindow(host.environment.clock, () => driver.timing, hasBacklog, deps.submitTimeout / 2)
    const intake = this
    const load = {
      get ingress() {
        return host.load.ingress
      },
      get inFlight() {
        return host.load.inFlight + intake.forwarded
      },
      // Consensus on the next block can overlap the write of one.
      get blocks() {
        return Math.max(0, host.load.blocks - (driver.isInstant === true ? 0 : 1)) + intake.proposed.length
      },
    }
    this.pacer = new BatchPacer({
      clock: deps.batchClock,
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

  /** For how many milliseconds this leader has been waiting for a commit, or 0. */
  get stalledFor(): number {
    return this.isLeader && (!this.ready || this.proposed.length > 0) ? this.now - this.progressAt : 0
  }

  status(): { readonly pending: number; readonly proposed: number; readonly forwarded: number } {
    const waiting = this.held.length + this.cutter.pending + this.due.length + (this.dueConfig?.items.length ?? 0)
    return { pending: waiting, proposed: this.proposed.length, forwarded: this.forwarded }
  }

  /** Starts a term as leader. Envelopes are accepted immediately and ordered once the leader is ready. */
  startTerm(term: number): void {
    this.endTerm()
    this.leadership = { term }
    this.progressAt = this.now
  }

  /** Reports that an entry was committed, and that its block is the tip if it has one. */
  committed(term: number): void {
    const { proposed } = this
    this.progressAt = this.now
    this.window.arrived(this.host.tip.number)
    // A fetched block may have overtaken its entry.
    while (proposed.length > 0 && proposed[0]!.number <= this.host.tip.number) {
      const { batch } = proposed.shift()!
      this.release(batch.items)
      if (batch.config !== undefined) this.configInFlight = false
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

  /** Returns the envelopes of the next block, if this node has proposed them in `term`. */
  nextProposal(term: number): readonly EnvelopeView[] | undefined {
    const next = this.host.tip.number + 1
    return this.leadership?.term === term ? this.proposed.find(({ number }) => number === next)?.envelopes : undefined
  }

  /** Ends the term as leader. Unproposed local envelopes are requeued; followers resend their own. */
  endTerm(): void {
    this.leadership = undefined
    this.ready = false
    this.configInFlight = false
    this.held = []
    this.due = []
    this.dueConfig = undefined
    this.window.clear()
    this.proposed = []
    this.configs = []
    this.cutter.cut()
    this.pacer.wasCut()
    this.forwarded = 0
    this.forwardedBytes = 0
    this.isFull = false
    this.deps.submissions.requeueHeld()
  }

  stop(): void {
    this.endTerm()
    this.pacer.stop()
  }

  /** Accepts an envelope. Returns false if the queue of forwarded envelopes is full. */
  accept(item: Item): boolean {
    // An instant protocol puts its batches in no log and no message.
    if (item.submission.size > MAX_BATCH_BYTES && this.deps.driver.isInstant !== true) {
      this.reject(item, new OrderError('ORDER_TOO_LARGE', `an envelope of ${item.submission.size} bytes does not fit in a batch`))
      return true
    }
    if (item.origin !== undefined) {
      if (this.forwardedBytes >= this.deps.maxForwardedBytes) {
        this.isFull = true
        return false
      }
      this.forwarded++
      this.forwardedBytes += queueWeight(item.submission.envelope)
    }
    if (item.own !== undefined) this.deps.submissions.setState(item.own, 'held')
    if (item.isConfig) this.acceptConfig(item)
    else this.acceptNormal(item)
    return true
  }

  private get now(): number {
    return this.host.environment.clock.monotonic()
  }

  private get isOpen(): boolean {
    return this.ready && !this.configInFlight
  }

  private acceptNormal(item: Item): void {
    if (!this.isOpen) this.held.push(item)
    else if (item.submission.configSequence !== this.host.config.sequence) this.recheck(item)
    else {
      for (const items of this.cutter.ordered(item, item.submission.size, item.submission.cost)) this.queue(items)
      this.pacer.arrived(item.submission.envelope)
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
    const isCurrent = submission.configSequence === this.host.config.sequence
    if (origin === undefined) return isCurrent ? (submission as ConfigSubmission) : this.host.recheckConfig(submission)
    if (!isCurrent) {
      // The forwarding node recomputes the update, because it must know the exact envelope that will be ordered.
      throw new OrderError('ORDER_CONFIG_REFUSED', 'computed under another configuration', { reason: RECHECK })
    }
    const { next } = await this.host.recheckConfig(submission)
    await this.host.verify({ envelopes: [submission.envelope], isConfig: true })
    return { ...submission, next }
  }

  private proposeConfig(item: Item, config: ConfigSubmission): void {
    try {
      if (this.deps.driver.admitConfig?.(config) === 'later') {
        this.configs.unshift(item)
        this.configInFlight = false
        this.deps.onDeferred()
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
    this.dueConfig = { items: [{ ...item, submission: config }], config }
    this.proposeBatches()
  }

  private flush(): void {
    this.queue(this.cutter.cut())
  }

  private queue(items: readonly Item[]): void {
    if (items.length === 0) return
    for (const item of items) this.due.push(item)
    this.pacer.wasCut()
    this.proposeBatches()
  }

  private proposeBatches(): void {
    const { driver, submissions } = this.deps
    while (this.ready && (this.due.length > 0 || this.dueConfig !== undefined)) {
      const batch = this.nextBatch()
      if (batch === 'again') continue
      const { term } = this.leadership!
      const number = (this.proposed.at(-1)?.number ?? this.host.tip.number) + 1
      const envelopes = batch?.items.map(({ submission }) => submission.envelope) ?? []
      if (batch === undefined || !driver.propose({ term, number, envelopes, config: batch.config })) {
        this.deps.onDeferred()
        return
      }
      if (batch.config === undefined) this.due.splice(0, envelopes.length)
      else this.dueConfig = undefined
      if (this.proposed.length === 0) this.progressAt = this.now
      this.proposed.push({ number, envelopes, batch })
      this.window.proposed(
        number,
        envelopes.reduce((sum, { bytes }) => sum + bytes.length, 0),
      )
      for (const { own } of batch.items) if (own !== undefined) submissions.setState(own, 'sent', term)
    }
  }

  /** Returns the batch that may be proposed now, if any, or `again` after it has dropped envelopes. */
  private nextBatch(): CutBatch | 'again' | undefined {
    const { due, packer, now } = this
    const { isInstant, timing } = this.deps.driver
    const first = due[0] ?? this.dueConfig!.items[0]!
    if (this.isStale(first, now)) return this.dropStale(now)
    const room = this.window.room()
    if (this.proposed.length >= timing.maxInflightBlocks) return undefined
    if (due.length === 0) return this.dueConfig
    if (isInstant !== true && this.window.refuses(first.submission.size)) {
      this.reject(due.shift()!, overloaded())
      return 'again'
    }
    packer.cut()
    for (const item of due) {
      const { size, cost } = item.submission
      if (this.isStale(item, now)) return this.dropStale(now)
      if (isInstant !== true && packer.pendingBytes + size > room.bytes && !(item === first && room.isIdle)) {
        // Filling each small gap in the window would make many small blocks, whose messages then take much of a slow link.
        if (!room.isAmple || item === first) return undefined
        break
      }
      const [items] = packer.ordered(item, size, cost)
      if (items !== undefined) return { items, config: undefined }
    }
    return { items: packer.cut(), config: undefined }
  }

  /** Whether an envelope was aborted, has expired or is already in a block. */
  private isStale({ own, isConfig, since }: Item, now: number): boolean {
    if (own === undefined) return !isConfig && now - since >= this.deps.submitTimeout
    return own.signal?.aborted === true || own.state !== 'held' || !own.isOpen
  }

  private dropStale(now: number): 'again' {
    const keeps = (item: Item): boolean => {
      if (!this.isStale(item, now)) return true
      if (item.own === undefined) this.reject(item, overloaded())
      else if (item.own.state === 'held') this.deps.submissions.reject(item.own, aborted())
      return false
    }
    this.due = this.due.filter(keeps)
    if (this.dueConfig?.items.every(keeps) === false) {
      this.dueConfig = undefined
      this.configInFlight = false
      microtask(() => this.open())
    }
    return 'again'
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
      this.forwardedBytes = Math.max(0, this.forwardedBytes - queueWeight(submission.envelope))
    }
    if (this.isFull && this.forwardedBytes < this.deps.maxForwardedBytes / 2) {
      this.isFull = false
      this.deps.onCapacity()
    }
  }
}

/** Rejection code that asks the follower to recompute a config update against the current configuration and resend it. */
export const RECHECK = 'RECHECK'
