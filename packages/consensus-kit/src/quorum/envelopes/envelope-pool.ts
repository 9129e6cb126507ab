import { extractConfigUpdate } from '@heddle/api/internal/channel/config-envelope'
import { isVerdict } from '@heddle/api/internal/model/errors'
import { replayKey } from '@heddle/api/internal/ordering/replay-key'
import { submissionOf } from '@heddle/api/internal/ordering/submission'
import { type Block, EnvelopeView } from '@heddle/api/ledger'
import { HeaderType } from '@heddle/api/model'
import { type ChannelHost, OrderError, type Ordered, type Submission } from '@heddle/api/ordering-service'
import { type Clock, type InFlightHandle, InFlightMap, InFlightSet } from '@heddle/api/utilities'
import { idOf, sizeOf } from '../format/values.ts'

/** A valid envelope that is not in the chain yet. */
export interface PoolEntry {
  /** What consenters exchange. For a config transaction it is the client's update, which each consenter wraps for itself. */
  readonly envelope: EnvelopeView
  readonly id: string
  readonly key: string
  /** What this consenter would propose. It is stale while its config sequence is not the current one. */
  submission: Submission
  /** The monotonic time of its arrival. */
  readonly arrivedAt: number
  /** The other consenters that say that they have it. */
  readonly holders: number[]
  /** Since when a quorum has it. From then on any leader can propose it at once, and is blamed if it does not. */
  availableAt: number | undefined
  /** When some of its bytes last left this node, or were offered in a proposal. */
  sharedAt: number | undefined
  announcedAt: number | undefined
  isChecking: boolean
  /** The clients of this node that wait for it. */
  readonly waiters: Waiter[]
  /** Its place in the queue. It has none once it is decided. */
  handle: InFlightHandle<PoolEntry> | undefined
  /** Returns its room to the quota of the consenter from which it was fetched. */
  readonly release: (() => void) | undefined
}

export interface EnvelopePoolDeps {
  readonly host: ChannelHost
  readonly clock: Clock
  readonly added: (entry: PoolEntry) => void
  /** Called when an entry that could not be proposed now can. */
  readonly ripened: () => void
}

interface Waiter {
  resolve(ordered: Ordered): void
  reject(error: unknown): void
}

/** The valid envelopes that this consenter knows and the chain does not have, in arrival order. Every consenter has a pool. */
export class EnvelopePool {
  /** If the last block was full, the latest arrival among its envelopes. One that this node never had counts as new. */
  busyUpTo = Number.POSITIVE_INFINITY
  /** The config updates in the queue. */
  readonly updates = new Set<PoolEntry>()
  private readonly deps: EnvelopePoolDeps
  private readonly entries = new InFlightMap<string, PoolEntry>()
  /** Envelopes that share a replay key stay apart, or none of them might ever reach a quorum. */
  private readonly byKey = new InFlightMap<string, Set<PoolEntry>>()
  private readonly queued = new InFlightSet<PoolEntry>()
  private queuedBytes = 0
  private available = 0
  private decided: ReadonlySet<string> | undefined
  private isClosed = false

  constructor(deps: EnvelopePoolDeps) {
    this.deps = deps
  }

  get size(): number {
    return this.entries.size
  }

  /** The envelopes that are not decided. */
  get queue(): Pick<InFlightSet<PoolEntry>, 'size' | 'oldest' | typeof Symbol.iterator> {
    return this.queued
  }

  /** Whether the queue has an envelope that a quorum has. */
  get hasWork(): boolean {
    return this.available > 0
  }

  get hasFullBatch(): boolean {
    const { maxMessageCount, preferredMaxBytes } = this.deps.host.config.batchSize
    return this.queued.size >= maxMessageCount || this.queuedBytes >= preferredMaxBytes
  }

  get(id: string): PoolEntry | undefined {
    return this.entries.get(id)
  }

  /** Returns the data with this id among the config transactions that this consenter would propose. */
  configData(id: string): EnvelopeView | undefined {
    for (const { submission } of this.updates) {
      const { data } = submission.envelope
      if (data.length === sizeOf(id) && idOf(data) === id) return new EnvelopeView(data)
    }
    return undefined
  }

  isStale({ submission }: PoolEntry): boolean {
    return submission.configSequence !== this.deps.host.config.sequence
  }

  /** Adds a client's envelope, and resolves when its block is durable on this node. */
  submit(submission: Submission): Promise<Ordered> {
    return new Promise((resolve, reject) => {
      const given = submission.envelope
      const envelope = given.type === HeaderType.CONFIG ? new EnvelopeView(extractConfigUpdate(given)) : given
      const id = idOf(envelope.bytes)
      const entry = this.entries.get(id)
      if (entry === undefined) this.add(id, envelope, submission, [{ resolve, reject }], undefined)
      else entry.waiters.push({ resolve, reject })
    })
  }

  /**
   * Adds a valid envelope from another consenter. Returns false if the pool has it already or is closed.
   *
   * @param release called when the envelope leaves the pool
   */
  addFetched(id: string, envelope: EnvelopeView, submission: Submission, release: () => void): boolean {
    if (this.entries.has(id) || this.isClosed) return false
    this.add(id, envelope, submission, [], release)
    return true
  }

  addHolder(entry: PoolEntry, consenter: number): void {
    if (!entry.holders.includes(consenter)) entry.holders.push(consenter)
    if (entry.availableAt !== undefined || entry.holders.length + 1 < this.deps.host.config.quorum) return
    entry.availableAt = this.deps.clock.monotonic()
    if (entry.handle === undefined) return
    this.available++
    this.deps.ripened()
  }

  /** Takes the envelopes of a block that is being sealed out of the queue. */
  markDecided(keys: ReadonlySet<string>): void {
    this.decided = keys
    for (const key of keys) for (const entry of this.byKey.get(key) ?? []) this.dequeue(entry)
  }

  /** Removes the envelopes of a new block, and answers their submitters once it is durable. */
  settle(block: Block, durable: Promise<void>): void {
    this.decided = undefined
    if (this.entries.size === 0) return
    const answers: { readonly entry: PoolEntry; readonly ordered: EnvelopeView }[] = []
    const now = this.deps.clock.monotonic()
    let [newest, bytes] = [Number.NEGATIVE_INFINITY, 0]
    for (let i = 0; i < block.data.length; i++) {
      const ordered = block.envelope(i)
      let arrivedAt = now
      for (const entry of this.byKey.get(replayKey(ordered)) ?? []) {
        this.remove(entry)
        answers.push({ entry, ordered })
        arrivedAt = entry.arrivedAt
      }
      newest = Math.max(newest, arrivedAt)
      bytes += ordered.bytes.length
    }
    const { maxMessageCount, preferredMaxBytes } = this.deps.host.config.batchSize
    this.busyUpTo = block.data.length >= maxMessageCount || 2 * bytes >= preferredMaxBytes ? newest : Number.POSITIVE_INFINITY
    const result = { blockNumber: block.number }
    durable.then(
      () => {
        for (const { entry, ordered } of answers)
          for (const waiter of entry.waiters) {
            if (isSame(entry.envelope, ordered)) waiter.resolve(result)
            else waiter.reject(displaced(ordered, block.number))
          }
      },
      (cause: unknown) => {
        const error = new OrderError('ORDER_OUTCOME_UNKNOWN', `this orderer failed to store block ${block.number}`, {}, { cause })
        for (const { entry } of answers) for (const waiter of entry.waiters) waiter.reject(error)
      },
    )
  }

  /** Validates all envelopes against a new configuration. They keep their places and their ages meanwhile. */
  recheckAll(): void {
    for (const entry of this.queued.all()) void this.recheck(entry)
  }

  /** Validates an envelope again. It is dropped after a verdict, and stays as it is if this node fails to reach one. Never rejects. */
  async recheck(entry: PoolEntry): Promise<void> {
    if (entry.isChecking) return
    const { host } = this.deps
    const { sequence } = host.config
    entry.isChecking = true
    try {
      entry.submission = await check(host, entry.envelope)
    } catch (error) {
      if (isInvalid(error) && host.config.sequence === sequence) this.reject(entry, error)
    }
    entry.isChecking = false
    if (entry.handle === undefined) return
    if (!this.isStale(entry)) this.deps.ripened()
    else if (host.config.sequence !== sequence) await this.recheck(entry)
  }

  /** Drops an envelope. Its outcome is unknown, unless no other consenter can have it from this one. */
  abandon(entry: PoolEntry, reason: string, refusal: 'ORDER_UNAVAILABLE' | 'ORDERER_OVERLOADED' = 'ORDER_UNAVAILABLE'): void {
    const code = isOnlyHere(entry) ? refusal : 'ORDER_OUTCOME_UNKNOWN'
    this.reject(entry, new OrderError(code, reason, { txId: entry.envelope.txId }))
  }

  abandonAll(reason: string): void {
    for (const entry of this.entries.values()) this.abandon(entry, reason)
  }

  close(reason: string): void {
    this.isClosed = true
    this.abandonAll(reason)
  }

  private add(
    id: string,
    envelope: EnvelopeView,
    submission: Submission,
    waiters: Waiter[],
    release: PoolEntry['release'],
  ): void {
    const key = replayKey(envelope)
    const entry: PoolEntry = {
      envelope,
      id,
      key,
      submission,
      arrivedAt: this.deps.clock.monotonic(),
      holders: [],
      availableAt: undefined,
      sharedAt: undefined,
      announcedAt: undefined,
      isChecking: false,
      waiters,
      handle: undefined,
      release,
    }
    this.entries.set(id, entry)
    this.byKey.set(key, (this.byKey.get(key) ?? new Set<PoolEntry>()).add(entry))
    if (this.decided?.has(key) !== true) {
      entry.handle = this.queued.add(entry)
      this.queuedBytes += envelope.bytes.length
      if (submission.envelope.type === HeaderType.CONFIG) this.updates.add(entry)
    }
    this.deps.added(entry)
    if (this.isStale(entry)) void this.recheck(entry)
  }

  private dequeue(entry: PoolEntry): void {
    if (entry.handle === undefined) return
    this.queued.delete(entry.handle)
    this.updates.delete(entry)
    this.queuedBytes -= entry.envelope.bytes.length
    if (entry.availableAt !== undefined) this.available--
    entry.handle = undefined
  }

  private reject(entry: PoolEntry, error: unknown): void {
    if (this.entries.get(entry.id) !== entry) return
    this.remove(entry)
    for (const waiter of entry.waiters) waiter.reject(error)
  }

  private remove(entry: PoolEntry): void {
    this.dequeue(entry)
    this.entries.delete(entry.id)
    const sameKey = this.byKey.get(entry.key)!
    sameKey.delete(entry)
    if (sameKey.size === 0) this.byKey.delete(entry.key)
    entry.release?.()
  }
}

export function isConfigUpdate(envelope: EnvelopeView): boolean {
  return envelope.type === HeaderType.CONFIG_UPDATE
}

/** Returns whether, as far as this consenter can tell, no other has the envelope. */
export function isOnlyHere({ holders, sharedAt, handle }: PoolEntry): boolean {
  return holders.length === 0 && sharedAt === undefined && handle !== undefined
}

/** Applies the rule by which consenters judge a proposal to one envelope, and returns what this consenter would propose for it. */
export async function check(host: ChannelHost, envelope: EnvelopeView): Promise<Submission> {
  if (isConfigUpdate(envelope)) return host.recheckConfig(submissionOf(envelope, host.config.sequence))
  return (await host.verify({ envelopes: [envelope], isConfig: false }))[0]!
}

/** Returns whether an error of `check` is one that every consenter with this chain gets, as opposed to a failure of this node. */
function isInvalid(error: unknown): boolean {
  return isVerdict(error) && (error.duty === 'fix-input' || error.code === 'ORDER_MAINTENANCE')
}

/** Compares two envelopes with the same replay key. A config transaction has the key of its update. */
function isSame(own: EnvelopeView, ordered: EnvelopeView): boolean {
  return own === ordered || isConfigUpdate(own) || Buffer.compare(own.payload, ordered.payload) === 0
}

function displaced({ txId }: EnvelopeView, blockNumber: number): OrderError {
  const message = `block ${blockNumber} contains a different transaction with the ID ${txId}`
  return new OrderError('ORDER_DUPLICATE_TRANSACTION', message, { txId, blockNumber })
}
