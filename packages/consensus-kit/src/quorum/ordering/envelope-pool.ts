import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { type Block, type EnvelopeView } from '@heddle/api/ledger'
import { HeaderType } from '@heddle/api/model'
import { type ChannelHost, OrderError, type Ordered, type Submission } from '@heddle/api/ordering-service'
import { type Clock, type InFlightHandle, InFlightMap, InFlightSet } from '@heddle/api/utilities'
import type { ViewedBatch } from '../replica/message-signer.ts'

/** A valid envelope that is not in the chain yet. */
export interface PoolEntry {
  readonly key: string
  submission: Submission
  /** The monotonic time of its arrival. */
  readonly arrivedAt: number
  /** How often it was forwarded: first to the leader, then to all consenters. */
  forwards: number
  readonly waiters: Waiter[]
  /** Its place in the queue. It has none while it is being rechecked, or once it is decided. */
  handle: InFlightHandle<PoolEntry> | undefined
  /** Returns its room to the quota of the consenter that forwarded it. */
  readonly release: (() => void) | undefined
}

interface Waiter {
  readonly envelope: EnvelopeView
  resolve(ordered: Ordered): void
  reject(error: unknown): void
}

/** The valid envelopes that this consenter knows and the chain does not have, in arrival order. Every consenter has a pool. */
export class EnvelopePool {
  /** The latest arrival time of an envelope that was ordered. An envelope that this node never had counts as new. */
  newestOrdered = Number.NEGATIVE_INFINITY
  private readonly host: ChannelHost
  private readonly clock: Clock
  private readonly onQueued: (envelope: EnvelopeView) => void
  private readonly entries = new InFlightMap<string, PoolEntry>()
  private readonly queued = new InFlightSet<PoolEntry>()
  private queuedBytes = 0
  private decided: ReadonlySet<string> | undefined
  private isClosed = false

  /** @param onQueued called when an envelope has become available for a proposal */
  constructor(host: ChannelHost, clock: Clock, onQueued: (envelope: EnvelopeView) => void) {
    this.host = host
    this.clock = clock
    this.onQueued = onQueued
  }

  get size(): number {
    return this.entries.size
  }

  /** The envelopes that a leader could propose now. */
  get queue(): Pick<InFlightSet<PoolEntry>, 'size' | 'oldest' | typeof Symbol.iterator> {
    return this.queued
  }

  get hasFullBatch(): boolean {
    const { maxMessageCount, preferredMaxBytes } = this.host.config.batchSize
    return this.queued.size >= maxMessageCount || this.queuedBytes >= preferredMaxBytes
  }

  /** Adds a client's envelope, and resolves when its block is durable on this node. */
  submit(submission: Submission): Promise<Ordered> {
    return new Promise((resolve, reject) => {
      const key = replayKey(submission.envelope)
      const waiter = { envelope: submission.envelope, resolve, reject }
      const entry = this.entries.get(key)
      if (entry === undefined) this.add(key, submission, [waiter], undefined)
      else entry.waiters.push(waiter)
    })
  }

  has(key: string): boolean {
    return this.entries.has(key)
  }

  /**
   * Adds a valid envelope from another consenter. Returns false if the pool has it already or is closed.
   *
   * @param release called when the envelope leaves the pool
   */
  addForwarded(key: string, submission: Submission, release: () => void): boolean {
    if (this.entries.has(key) || this.isClosed) return false
    this.add(key, submission, [], release)
    return true
  }

  /** Returns envelopes that make a block, starting with the oldest. They stay in the queue, because the proposal may fail. */
  nextBatch(): ViewedBatch {
    const oldest = this.queued.oldest?.entry
    if (oldest !== undefined && isConfig(oldest.submission.envelope))
      return { envelopes: [oldest.submission.envelope], isConfig: true }
    const cutter = this.host.cutter<EnvelopeView>()
    // Forwarded envelopes have bypassed the fair shares of this node's ingress, so they take turns with those that passed it.
    const isSubmitted = oldest !== undefined && oldest.waiters.length > 0
    for (const submission of alternate(this.transactions(isSubmitted), this.transactions(!isSubmitted))) {
      const [full] = cutter.ordered(submission.envelope, submission.size, submission.cost)
      if (full !== undefined) return { envelopes: full, isConfig: false }
    }
    return { envelopes: cutter.cut(), isConfig: false }
  }

  /** Takes the envelopes of a block that is being sealed out of the queue. */
  markDecided(keys: ReadonlySet<string>): void {
    this.decided = keys
    for (const key of keys) this.dequeue(this.entries.get(key))
  }

  /** Removes the envelopes of a new block, and answers their submitters once it is durable. */
  settle(block: Block, durable: Promise<void>): void {
    this.decided = undefined
    if (this.entries.size === 0) return
    const answers: { readonly waiter: Waiter; readonly ordered: EnvelopeView }[] = []
    const now = this.clock.monotonic()
    for (let i = 0; i < block.data.length; i++) {
      const ordered = block.envelope(i)
      const entry = this.entries.get(replayKey(ordered))
      this.newestOrdered = Math.max(this.newestOrdered, entry?.arrivedAt ?? now)
      if (entry === undefined) continue
      this.remove(entry)
      for (const waiter of entry.waiters) answers.push({ waiter, ordered })
    }
    const result = { blockNumber: block.number }
    durable.then(
      () => {
        for (const { waiter, ordered } of answers) {
          if (isSame(waiter.envelope, ordered)) waiter.resolve(result)
          else waiter.reject(displaced(ordered, block.number))
        }
      },
      (cause: unknown) => {
        const error = new OrderError('ORDER_OUTCOME_UNKNOWN', `this orderer failed to store block ${block.number}`, {}, { cause })
        for (const { waiter } of answers) waiter.reject(error)
      },
    )
  }

  /** Validates all envelopes against a new configuration. */
  recheckAll(): void {
    for (const entry of this.entries.values()) void this.recheck(entry)
  }

  /** Drops an envelope. Other consenters may have it, so its outcome is unknown. */
  abandon(entry: PoolEntry, reason: string): void {
    this.reject(entry, new OrderError('ORDER_OUTCOME_UNKNOWN', reason, { txId: entry.submission.envelope.txId }))
  }

  abandonAll(reason: string): void {
    for (const entry of this.entries.values()) this.abandon(entry, reason)
  }

  close(reason: string): void {
    this.isClosed = true
    this.abandonAll(reason)
  }

  /** Yields the queued envelopes that a client of this node waits for, or the others, up to the first config transaction. */
  private *transactions(isSubmitted: boolean): Generator<Submission> {
    for (const { waiters, submission } of this.queued) {
      if (waiters.length > 0 !== isSubmitted) continue
      if (isConfig(submission.envelope)) return
      yield submission
    }
  }

  private add(key: string, submission: Submission, waiters: Waiter[], release: PoolEntry['release']): void {
    const entry = { key, submission, waiters, release, arrivedAt: this.clock.monotonic(), forwards: 0, handle: undefined }
    this.entries.set(key, entry)
    this.enqueue(entry)
  }

  private enqueue(entry: PoolEntry): void {
    if (entry.submission.configSequence !== this.host.config.sequence) {
      void this.recheck(entry)
      return
    }
    if (entry.handle !== undefined || this.decided?.has(entry.key) === true) return
    entry.handle = this.queued.add(entry)
    this.queuedBytes += entry.submission.size
    this.onQueued(entry.submission.envelope)
  }

  private dequeue(entry: PoolEntry | undefined): void {
    if (entry?.handle === undefined) return
    this.queued.delete(entry.handle)
    this.queuedBytes -= entry.submission.size
    entry.handle = undefined
  }

  private async recheck(entry: PoolEntry): Promise<void> {
    this.dequeue(entry)
    const { submission } = entry
    try {
      const checked = await (isConfig(submission.envelope) ? this.host.recheckConfig(submission) : this.host.recheck(submission))
      if (this.entries.get(entry.key) !== entry) return
      this.dequeue(entry)
      entry.submission = checked
      // The others drop the copies that were computed for the previous configuration.
      if (isConfig(checked.envelope)) entry.forwards = 0
      this.enqueue(entry)
    } catch (error) {
      this.reject(entry, error)
    }
  }

  private reject(entry: PoolEntry, error: unknown): void {
    if (this.entries.get(entry.key) !== entry) return
    this.remove(entry)
    // A verdict on this envelope says nothing about another one with the same transaction ID.
    for (const waiter of entry.waiters)
      waiter.reject(isSame(waiter.envelope, entry.submission.envelope) ? error : shadowed(waiter.envelope))
  }

  private remove(entry: PoolEntry): void {
    this.dequeue(entry)
    this.entries.delete(entry.key)
    entry.release?.()
  }
}

function* alternate<T>(first: Generator<T>, second: Generator<T>): Generator<T> {
  for (const each of first) {
    yield each
    const other = second.next()
    if (other.done !== true) yield other.value
  }
  yield* second
}

export function isConfig(envelope: EnvelopeView): boolean {
  return envelope.type === HeaderType.CONFIG
}

/** Compares two envelopes with the same replay key. Each orderer wraps a config update in an envelope of its own. */
function isSame(a: EnvelopeView, b: EnvelopeView): boolean {
  return a === b || isConfig(b) || Buffer.compare(a.payload, b.payload) === 0
}

function shadowed({ txId }: EnvelopeView): OrderError {
  const message = `the envelope was dropped together with a different transaction that has the ID ${txId}`
  return new OrderError('ORDER_OUTCOME_UNKNOWN', message, { txId })
}

function displaced({ txId }: EnvelopeView, blockNumber: number): OrderError {
  const message = `block ${blockNumber} contains a different transaction with the ID ${txId}`
  return new OrderError('ORDER_DUPLICATE_TRANSACTION', message, { txId, blockNumber })
}
