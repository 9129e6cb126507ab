import { isTransient } from '@heddle/api/internal/model/errors'
import { BlockCost } from '@heddle/api/internal/model/transaction-cost'
import { LogError } from '@heddle/api/internal/ordering/errors'
import {
  LOG_APPEND_INITIAL_BACKOFF_MS,
  LOG_APPEND_MAX_BACKOFF_MS,
  LOG_APPEND_MIN_BYTES,
  LOG_APPEND_TARGET_MS,
  LOG_APPEND_WARN_AFTER_MS,
} from '@heddle/api/internal/ordering/limits'
import type { OrderedLog, Position } from '@heddle/api/internal/ports/ordered-log'
import type { Cost } from '@heddle/api/ledger'
import { OrderError } from '@heddle/api/ordering-service'
import type { Clock, Logger } from '@heddle/api/utilities'
import { backoffDelay, messageOf, microtask, sleep } from '@heddle/api/utilities'
import { TransferWindow } from '../batching/transfer-window.ts'
import { compareBytes, RecordClass } from './log-record.ts'
import { encodeRecords, type RecordFields } from './log-record-codec.ts'

/** A record that is waiting to be appended. */
export interface QueuedRecord extends RecordFields {
  /** The cost of the envelope, if the record has one. */
  readonly cost?: Cost
  /** Returns whether the submitter has stopped waiting. */
  isAbandoned(): boolean
  /** Called when the log has acknowledged the record. */
  appended(): void
  /**
   * Called when the record was not appended (ORDER_UNAVAILABLE, ORDER_TOO_LARGE, ORDER_ABORTED) or may have been
   * (ORDER_OUTCOME_UNKNOWN).
   */
  failed(error: OrderError): void
}

export interface LogProducerDeps {
  readonly log: OrderedLog
  readonly clock: Clock
  readonly logger: Logger
  readonly producer: Uint8Array
  readonly chain: Uint8Array
  /** The position stored in the chain tip when the log was opened. */
  readonly after: Position
  /** Returns whether the pipeline is idle apart from these `records`, so that the last of them may cut the batch. */
  readonly mayCut: (records: number) => boolean
  /** Returns the cost that this orderer's records may add to one block. The record that reaches it cuts the batch. */
  readonly blockShare: () => number
  readonly limits: AppendLimits
  /** Called when the log has failed permanently. No more records are appended, and the channel must halt on this node. */
  readonly onFatalError: (cause: unknown) => void
}

/** Limits on the appends that an orderer makes to its log. */
export interface AppendLimits {
  /** The maximum number of records in one append. `bytes` limits their total size. */
  readonly records: number
  readonly bytes: number
  /** How long a failing append is retried, in milliseconds. */
  readonly retryFor: number
  /** The maximum number of concurrent appends. An additional append starts only when it is full. */
  readonly parallel: number
}

/**
 * Appends records in the order in which they were pushed. Records that arrive during an append are batched into the
 * next one.
 */
export class LogProducer {
  private readonly deps: LogProducerDeps
  /** Why an append is being retried; undefined if none is. */
  failure: string | undefined
  private queue: QueuedRecord[] = []
  /** The total size of the queued envelopes. */
  private bytes = 0
  /**
   * Its total is for the records since the last one with `cutAfter`. It remembers endorsers from block to block, as peers do, because the
   * endorsers of a large consortium alone could use up this orderer's share of each block.
   */
  private readonly uncut = new BlockCost()
  /** The bytes of one append. */
  private readonly window: TransferWindow
  private inFlight = 0
  private scheduled = false
  /** Whether the current run of append failures has been logged. */
  private isFailing = false
  private readonly abort = new AbortController()

  constructor(deps: LogProducerDeps) {
    this.deps = deps
    const max = deps.limits.bytes
    this.window = new TransferWindow({ min: LOG_APPEND_MIN_BYTES, initial: Math.min(max, 4 * LOG_APPEND_MIN_BYTES), max })
  }

  get queued(): number {
    return this.queue.length
  }

  push(record: QueuedRecord): void {
    if (this.abort.signal.aborted) {
      record.failed(stopped())
      return
    }
    this.queue.push(record)
    this.bytes += record.envelope.length
    this.schedule()
  }

  /** Stops appending and fails the queued records. */
  stop(): void {
    this.abort.abort()
    for (const record of this.queue.splice(0)) record.failed(stopped())
  }

  /** Defers the append to a microtask, so that records pushed in the same tick share it. */
  private schedule(): void {
    if (this.scheduled || !this.canAppend()) return
    this.scheduled = true
    microtask(() => {
      this.scheduled = false
      this.flush()
    })
  }

  private canAppend(): boolean {
    const { limits } = this.deps
    if (this.queue.length === 0 || this.abort.signal.aborted) return false
    if (this.inFlight === 0) return true
    return this.inFlight < limits.parallel && (this.queue.length >= limits.records || this.bytes >= this.window.size)
  }

  private flush(): void {
    while (this.canAppend()) {
      const queued = this.nextBatch()
      if (queued.length === 0) continue
      this.inFlight++
      void this.append(queued).then(() => {
        this.inFlight--
        this.flush()
      })
    }
  }

  private nextBatch(): QueuedRecord[] {
    const { limits } = this.deps
    let bytes = 0
    let count = 0
    const share = this.deps.blockShare()
    while (count < this.queue.length && count < limits.records) {
      const { envelope, cost } = this.queue[count]!
      // Only the last record of an append can cut the batch.
      if (count > 0 && (bytes + envelope.length > this.window.size || this.uncut.total >= share)) break
      bytes += envelope.length
      if (cost !== undefined) this.uncut.add(cost)
      count++
    }
    this.bytes -= bytes
    return this.queue.splice(0, count).filter((record) => {
      if (!record.isAbandoned()) return true
      record.failed(new OrderError('ORDER_ABORTED', 'all callers stopped waiting for the envelope'))
      return false
    })
  }

  /** @param maybeAppended whether some of the records may already be in the log */
  private async append(queued: readonly QueuedRecord[], maybeAppended = false): Promise<void> {
    const { producer, chain, clock } = this.deps
    const records = encodeRecords(queued, producer, chain, this.cutsAfter(queued))
    const start = clock.monotonic()
    const error = await this.tryAppend(records, maybeAppended)
    const bytes = records.reduce((sum, { length }) => sum + length, 0)
    this.window.finished(bytes, clock.monotonic() - start, LOG_APPEND_TARGET_MS)
    this.failure = undefined
    if (error?.code === 'ORDER_OUTCOME_UNKNOWN' && isPermanent(error.cause)) {
      for (const record of queued) record.failed(error)
      this.stop()
      this.deps.onFatalError(error.cause)
      return
    }
    if (error === undefined) {
      for (const record of queued) record.appended()
      return
    }
    if (error.code === 'ORDER_TOO_LARGE' && queued.length > 1) {
      // At least one record is too large, so retry them individually. Those before it may have been appended already.
      for (const record of queued) {
        if (record.cost !== undefined) this.uncut.add(record.cost)
        await this.append([record], true)
      }
      return
    }
    for (const record of queued) record.failed(error)
  }

  /** Returns whether the last record of an append cuts the batch, and if so starts to count the cost of the next. */
  private cutsAfter(queued: readonly QueuedRecord[]): boolean {
    if (queued.at(-1)!.class !== RecordClass.NORMAL) return false
    const cuts = this.uncut.total >= this.deps.blockShare() || (this.queue.length === 0 && this.deps.mayCut(queued.length))
    if (cuts) this.uncut.total = 0
    return cuts
  }

  private async tryAppend(records: readonly Uint8Array[], maybeAppended: boolean): Promise<OrderError | undefined> {
    const { log, clock, limits } = this.deps
    const start = clock.monotonic()
    let unknown = maybeAppended
    for (let retry = 0; ; retry++) {
      const backoff = backoffDelay(retry, LOG_APPEND_INITIAL_BACKOFF_MS, LOG_APPEND_MAX_BACKOFF_MS)
      try {
        this.assertAfterTip(await log.append(records, this.abort.signal))
        this.logAvailability(undefined)
        return undefined
      } catch (cause) {
        const duty = cause instanceof LogError || isTransient(cause) ? cause.duty : 'tell-operator'
        if (duty === 'fix-input') return new OrderError('ORDER_TOO_LARGE', 'the record is too large for the log', {}, { cause })
        this.failure = `failed to append to the ordered log: ${messageOf(cause)}`
        unknown ||= duty !== 'retry'
        if (clock.monotonic() - start >= LOG_APPEND_WARN_AFTER_MS && !this.abort.signal.aborted) this.logAvailability(cause)
        // Retrying is harmless because duplicate records are allowed. Permanent failures are not retried, nor is
        // LOG_NOT_READY, where another orderer can take over immediately.
        const isNotReady = cause instanceof LogError && cause.code === 'LOG_NOT_READY'
        const retryable = !isNotReady && (duty === 'retry' || duty === 'ask-status')
        if (!retryable || this.abort.signal.aborted || clock.monotonic() - start + backoff > limits.retryFor) {
          return unknown
            ? new OrderError(
                'ORDER_OUTCOME_UNKNOWN',
                'the log did not respond; the envelope may have been ordered',
                {},
                { cause },
              )
            : new OrderError('ORDER_UNAVAILABLE', `the log is not accepting records: ${(cause as Error).message}`, {}, { cause })
        }
      }
      await sleep(clock, backoff, this.abort.signal, true)
    }
  }

  /**
   * Logs when appends start and stop failing. Reads may succeed meanwhile (as when Kafka has too few replicas), so
   * otherwise only submitters would notice.
   */
  private logAvailability(failure: unknown): void {
    const { logger } = this.deps
    if (this.isFailing === (failure !== undefined)) return
    this.isFailing = !this.isFailing
    if (failure === undefined) logger.info({}, 'ordered log is accepting records again')
    else logger.warn({ reason: (failure as Error).message }, 'ordered log is not accepting records; ordering is stalled')
  }

  /**
   * Detects a log that was emptied or replaced. Its positions restart, so readers would wait forever for the records
   * after the chain tip.
   */
  private assertAfterTip(position: Position): void {
    const { after } = this.deps
    if (compareBytes(position, after) > 0) return
    const [appended, end] = [position, after].map((bytes) => Buffer.from(bytes).toString('hex'))
    throw new LogError(
      'LOG_TRUNCATED',
      `the log appended at position ${appended}, but the chain already includes records up to ${end}`,
      {
        appended,
        end,
      },
    )
  }
}

/** Returns whether a failure is permanent, such as a disk error or a bug in the log, so that further appends would be unsafe. */
function isPermanent(cause: unknown): boolean {
  return cause instanceof LogError ? cause.duty === 'tell-operator' : !isTransient(cause)
}

function stopped(): OrderError {
  return new OrderError('ORDER_UNAVAILABLE', 'the orderer is stopped')
}
