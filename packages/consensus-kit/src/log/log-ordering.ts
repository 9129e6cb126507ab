import type { OrderingService } from '@heddle/api'
import { HeddleError } from '@heddle/api'
import { isTransient } from '@heddle/api/internal/model/errors'
import { LogError } from '@heddle/api/internal/ordering/errors'
import {
  LOG_APPEND_INITIAL_BACKOFF_MS,
  LOG_APPEND_MAX_BACKOFF_MS,
  LOG_MAX_PENDING_BLOCKS,
  LOG_READ_INITIAL_BACKOFF_MS,
  LOG_READ_MAX_BACKOFF_MS,
  LOG_READ_RECOVERED_AFTER_MS,
} from '@heddle/api/internal/ordering/limits'
import { envelopeSize } from '@heddle/api/internal/ordering/submission'
import type { LogRecord, OrderedLog, OrderedLogProvider } from '@heddle/api/internal/ports/ordered-log'
import { EnvelopeView, MAX_BLOCK_COST } from '@heddle/api/ledger'
import { DecodeError } from '@heddle/api/model'
import type { BlockCutter, ChannelHost, ConfigSubmission, Ordered, Submission, Tip } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { Timer } from '@heddle/api/utilities'
import { backoffDelay, InFlightMap, sleep } from '@heddle/api/utilities'
import { type BatchingOptions, BatchPacer } from '../batching/batch-pacer.ts'
import { checkedLog } from './checked-log.ts'
import { cursorOf, encodeCursor, isVerifiable, LOG_START, type LogCursor, readAfter } from './log-cursor.ts'
import { type AppendLimits, LogProducer } from './log-producer.ts'
import { chainIdOf, logName, RECORD_OVERHEAD_BYTES, RecordClass } from './log-record.ts'
import { mayBelongToChain, RecordReader } from './log-record-codec.ts'
import { cutRequest, OwnRecord, type ReadEnvelope, type Waiter } from './own-record.ts'
import { pullOlderBlocks, reconcileChain } from './resume-chain.ts'
import { StartMarker } from './start-marker.ts'

const PRODUCER_BYTES = 16

export interface LogOrderingDeps {
  readonly host: ChannelHost
  readonly provider: Pick<OrderedLogProvider, 'open' | 'startsAfterBlock'>
  readonly batching: BatchingOptions
  readonly limits: AppendLimits
}

/**
 * Orders a channel through an external log. Every orderer reads the same records and cuts the same blocks, because the
 * handling of a record depends only on the records before it:
 * - All orderers skip a record written under an older configuration. Its producer rechecks it and appends it again.
 * - A batch is cut by the batch limits, a record with `cutAfter`, a TIME_TO_CUT for the next block, or a config record.
 * - Readers ignore the cost, so that orderers of every release cut the same blocks. Producers bound it by setting `cutAfter`.
 * - Each block identifies the last consumed record, which is verified when reading resumes. See log-cursor.ts.
 */
export class LogOrdering implements OrderingService {
  readonly failed: Promise<never>
  private readonly deps: LogOrderingDeps
  private readonly host: ChannelHost
  private readonly cutter: BlockCutter<ReadEnvelope>
  private readonly pacer: BatchPacer
  private readonly producer: Uint8Array
  private readonly failure = Promise.withResolvers<never>()
  private readonly abort = new AbortController()
  private readonly chain: Uint8Array
  /** The number of the last block that was not built from this log. */
  private readonly startsAfterBlock: number
  /** This orderer's records that have not been read back yet, by serial number. */
  private readonly own = new InFlightMap<number, OwnRecord>()
  private readonly record = new RecordReader()
  /** Counts records that were written for another chain, or not by an orderer. */
  private foreign = 0
  /** Counts records, from any producer, that were skipped because of an older configuration. */
  private skipped = 0
  /** Counts the TIME_TO_CUT records that this orderer has queued. */
  private cutRequests = 0
  /** The last serial number assigned. */
  private serial = 0
  /** The last consumed record, or initially the position stored in the chain tip. */
  private consumed: LogCursor
  /** Pending while the orderer checks its chain at startup. Submissions wait, because fetched blocks would make their outcome unknown. */
  private resuming: Promise<void> | undefined
  /** Why the last read failed, until a later one makes progress or stays open. */
  private readFailure: { readonly reason: string; readonly until: number } | undefined
  private readonly marker: StartMarker
  private readLoop: Promise<void> = Promise.resolve()
  private records: LogProducer | undefined
  private log: OrderedLog | undefined
  private lastDurable: Promise<void> = Promise.resolve()
  /** The block number in this orderer's latest TIME_TO_CUT, or -1. */
  private cutRequestedFor = -1
  /** Counts the TIME_TO_CUT records that have failed since the log last accepted one. */
  private cutFailures = 0
  private cutRetry: Timer | undefined
  private fallback: { readonly timer: Timer; readonly urgent: boolean } | undefined
  /** The number of records in the cutter that have a local submitter. */
  private ownPending = 0

  constructor(deps: LogOrderingDeps) {
    this.deps = deps
    this.host = deps.host
    this.cutter = deps.host.cutter()
    this.startsAfterBlock = Math.max(deps.provider.startsAfterBlock?.(deps.host.channel) ?? 0, deps.host.genesisNumber)
    this.consumed = this.cursorAt(deps.host.tip)
    this.producer = deps.host.environment.random.bytes(PRODUCER_BYTES)
    this.chain = chainIdOf(deps.host.genesisHash)
    this.marker = new StartMarker(deps.host, (waiter) => this.produce(waiter))
    this.failed = this.failure.promise
    this.failed.catch(() => {})
    this.pacer = new BatchPacer({
      clock: deps.host.environment.clock,
      load: () => deps.host.load,
      batchTimeout: () => deps.host.config.batchTimeout,
      // Only the producer of the oldest pending record requests a cut, and only once per block.
      pending: () => (this.isOldestLocal() && this.cutRequestedFor !== this.host.tip.number + 1 ? this.cutter.pending : 0),
      cut: () => this.requestCut(),
      batching: deps.batching,
    })
  }

  async start(): Promise<void> {
    const { provider, host, limits } = this.deps
    const { channel, genesisNumber, genesisHash, members, config } = host
    const largestRecord = config.batchSize.absoluteMaxBytes + RECORD_OVERHEAD_BYTES
    const opened = await provider.open(logName(channel, genesisNumber), {
      channel,
      genesisHash,
      members,
      largestRecord,
      after: this.consumed.position,
      furthest: async (signal, retryForMs) => {
        const [found] = await host.recovery.compareChains('peers', signal, retryForMs)
        return found?.provenTip && { peer: found.node, position: this.cursorAt(found.provenTip).position }
      },
    })
    const log = checkedLog(opened, host)
    // If stop() ran during open(), nothing else would stop the log or end a wait for an unreachable one.
    if (this.abort.signal.aborted) {
      await log.stop()
      throw new OrderError('ORDER_UNAVAILABLE', 'the orderer was stopped while opening its log')
    }
    // Set before starting the log, so that a concurrent stop() ends the wait.
    this.log = log
    await log.start()
    const { clock, logger } = host.environment
    const { producer, chain } = this
    this.records = new LogProducer({
      log,
      clock,
      logger: logger.child({ subsystem: 'order', channel: host.channel }),
      limits,
      producer,
      chain,
      after: this.consumed.position,
      mayCut: (records) => this.isFree(records),
      blockShare: () => MAX_BLOCK_COST / host.members.length,
      onFatalError: (cause) => {
        if (!this.abort.signal.aborted) this.host.halt(asLogError(cause))
      },
    })
    this.readLoop = this.run(log)
  }

  async stop(): Promise<void> {
    this.abort.abort()
    this.pacer.stop()
    this.fallback?.timer.cancel()
    this.cutRetry?.cancel()
    this.records?.stop()
    await this.readLoop
    await this.log?.stop()
    this.log = undefined
    this.failPendingRecords('the orderer stopped before it read its record back from the log')
  }

  submit(submission: Submission, signal?: AbortSignal): Promise<Ordered> {
    return this.write(submission, false, signal)
  }

  configure(submission: ConfigSubmission, signal?: AbortSignal): Promise<Ordered> {
    return this.write(submission, true, signal)
  }

  receive(): void {}

  /** This service pulls blocks only from its own read loop, which updates the position afterward. */
  adopted(): void {}

  status(): Readonly<Record<string, unknown>> {
    return {
      position: Buffer.from(this.consumed.position).toString('hex'),
      pending: this.cutter.pending,
      written: this.own.size,
      queued: this.records?.queued ?? 0,
      foreign: this.foreign,
      skipped: this.skipped,
      asked: this.cutRequests,
    }
  }

  get notReadyReason(): string | undefined {
    const { readFailure, host } = this
    const isFailing = readFailure !== undefined && host.environment.clock.monotonic() < readFailure.until
    if (host.tip.number >= this.startsAfterBlock)
      return this.log?.notReadyReason ?? (isFailing ? readFailure.reason : this.records?.failure)
    return `blocks up to ${this.startsAfterBlock} predate the ordered log and must be fetched from another orderer`
  }

  private write(submission: Submission, isConfig: boolean, signal: AbortSignal | undefined): Promise<Ordered> {
    if (this.resuming !== undefined) return this.resuming.then(() => this.write(submission, isConfig, signal))
    return new Promise((resolve, reject) => this.produce({ submission, isConfig, signal, resolve, reject }))
  }

  private produce(waiter: Waiter): void {
    if (this.records === undefined) {
      waiter.reject(new OrderError('ORDER_UNAVAILABLE', 'the orderer is not started'))
      return
    }
    if (this.marker.holds(waiter, this.records)) return
    const own = new OwnRecord(++this.serial, this.host.tip.number + 1, waiter, this.own)
    this.own.set(own.serial, own)
    this.records.push(own)
  }

  private async resume(signal: AbortSignal): Promise<void> {
    try {
      await reconcileChain(this.host, () => isVerifiable(this.cursorAt(this.host.tip)), signal)
      this.consumed = this.cursorAt(this.host.tip)
    } catch (error) {
      if (!signal.aborted) this.host.halt(asLogError(error))
      this.abort.abort()
      this.records?.stop()
    } finally {
      this.resuming = undefined
    }
  }

  private async run(log: OrderedLog): Promise<void> {
    const { signal } = this.abort
    await pullOlderBlocks(this.host, this.startsAfterBlock, signal)
    this.resuming = this.resume(signal)
    await this.resuming
    for (let retry = 0; !signal.aborted; retry++) {
      const backoff = backoffDelay(retry, LOG_READ_INITIAL_BACKOFF_MS, LOG_READ_MAX_BACKOFF_MS)
      try {
        for await (const records of readAfter(log, this.consumed, signal)) {
          retry = 0
          this.readFailure = undefined
          for (const record of records) {
            if (signal.aborted) break
            this.consume(record)
          }
          if (this.host.load.blocks > LOG_MAX_PENDING_BLOCKS) await this.lastDurable
          if (signal.aborted) break
        }
      } catch (error) {
        if (signal.aborted) return
        if (!isTransient(error)) {
          if (error instanceof LogError && (await this.recoverFromBlocks(error))) continue
          if (!signal.aborted) this.host.halt(asLogError(error))
          return
        }
        this.host.environment.logger.warn({ err: error, channel: this.host.channel }, 'failed to read the ordered log')
        // An idle log gives no sign that a read has succeeded.
        const until = this.host.environment.clock.monotonic() + backoff + LOG_READ_RECOVERED_AFTER_MS
        this.readFailure = { reason: `failed to read the ordered log: ${error.message}`, until }
        this.marker.arm()
      }
      await sleep(this.host.environment.clock, backoff, signal)
    }
  }

  /**
   * Recovers from missing or corrupt records by fetching the blocks that other nodes built from them. Reading resumes
   * after the last block.
   *
   * @returns false if no node has further blocks
   */
  private async recoverFromBlocks({ code, message }: LogError): Promise<boolean> {
    const { host, abort } = this
    if (code !== 'LOG_TRUNCATED' && code !== 'LOG_CORRUPT') return false
    const { number } = host.tip
    if (!(await host.pullNewest(abort.signal))) return false
    const { environment, channel, tip } = host
    const fields = { channel, reason: message, from: number + 1, to: tip.number }
    environment.logger.warn(fields, 'fetched blocks from other nodes because their records are unavailable in the ordered log')
    this.consumed = this.cursorAt(tip)
    this.failPendingRecords('the orderer fetched blocks from other nodes, which may contain the envelope')
    return true
  }

  /** Fails all pending records with an unknown outcome, because they may be in blocks that other orderers cut. */
  private failPendingRecords(reason: string): void {
    const error = new OrderError('ORDER_OUTCOME_UNKNOWN', reason)
    for (const own of this.own.values()) own.reject(error)
    this.own.clear()
    this.marker.reject(error)
    for (const { own } of this.cutter.cut()) own?.reject(error)
    this.ownPending = 0
    this.cutRequestedFor = -1
    this.fallback?.timer.cancel()
    this.fallback = undefined
    this.pacer.wasCut()
  }

  /** Returns the last record included in a chain. */
  private cursorAt(tip: Tip): LogCursor {
    return tip.number <= this.startsAfterBlock ? LOG_START : cursorOf(tip)
  }

  /** Processes one record. This must be deterministic: the result may depend only on the preceding records. */
  private consume(entry: LogRecord): void {
    const { record, consumed: before } = this
    const isOurs = this.decodeRecord(entry.data)
    // Its producer had built blocks from earlier records, and this orderer has not seen all of those records.
    if (isOurs && record.blockNumber > this.host.tip.number + 1) {
      const message = `the log skipped records: the next one was written after block ${record.blockNumber - 1}, but the chain ends at block ${this.host.tip.number}`
      throw new LogError('LOG_TRUNCATED', message, { position: Buffer.from(entry.position).toString('hex') })
    }
    this.consumed = { position: entry.position, previous: before.position, data: entry.data }
    if (!isOurs) {
      this.skipForeign(entry)
      return
    }
    if (record.class === RecordClass.TIME_TO_CUT) {
      if (record.blockNumber === this.host.tip.number + 1) this.cut()
      if (record.isBy(this.producer)) void this.marker.release(this.lastDurable)
      return
    }
    const { configSequence, cutAfter } = record
    const isLocal = record.isBy(this.producer)
    const own = isLocal ? this.removeOwn(record.serial) : undefined
    const current = this.host.config.sequence
    if (configSequence > current) {
      throw new LogError(
        'LOG_CORRUPT',
        `a record was written under configuration ${configSequence}, the current one is ${current}`,
      )
    }
    if (configSequence < current) {
      this.skipped++
      if (own !== undefined) this.resubmit(own)
    } else {
      const read = own ?? { view: new EnvelopeView(record.envelope), isLocal, own: undefined }
      if (record.class === RecordClass.CONFIG) {
        this.decide(this.cutter.cut(), before, false)
        this.decide([read], this.consumed, true)
      } else this.addToBatch(read, before)
    }
    if (cutAfter) this.cut()
    this.scheduleCut()
  }

  private addToBatch(read: ReadEnvelope, before: LogCursor): void {
    this.pacer.count(read.view)
    if (read.own !== undefined) this.ownPending++
    const batches = this.cutter.ordered(read, this.sizeOf(read))
    for (let i = 0; i < batches.length; i++) {
      // If the record is still pending, it starts the next batch, so reading must resume at this record after a
      // restart.
      const includesRecord = i === batches.length - 1 && this.cutter.pending === 0
      this.decide(batches[i]!, includesRecord ? this.consumed : before, false)
    }
  }

  /**
   * Decodes a record and returns whether it belongs to this chain. Records cannot be removed from a log, so one that
   * another application wrote by mistake must not halt the channel permanently.
   *
   * @throws LogError LOG_CORRUPT if the record cannot be decoded but may belong to this chain, since other orderers may
   * be able to decode it
   */
  private decodeRecord(data: Uint8Array): boolean {
    try {
      this.record.read(data)
    } catch (error) {
      if (mayBelongToChain(this.chain, data)) throw error
      return false
    }
    return this.record.isOf(this.chain)
  }

  private skipForeign({ position }: Pick<LogRecord, 'position'>): void {
    if (this.foreign++ > 0) return
    const fields = { channel: this.host.channel, position: Buffer.from(position).toString('hex') }
    this.host.environment.logger.warn(fields, 'skipping records in the ordered log that were not written for this chain')
  }

  private removeOwn(serial: number): OwnRecord | undefined {
    const own = this.own.get(serial)
    // A record that appears twice in the log is ordered twice but acknowledged once.
    this.own.delete(serial)
    return own
  }

  private sizeOf({ view, own }: ReadEnvelope): number {
    if (own !== undefined) return own.waiter.submission.size
    try {
      return envelopeSize(view)
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause
      throw new LogError('LOG_CORRUPT', `a record does not contain an envelope: ${cause.message}`, {}, { cause })
    }
  }

  private resubmit(own: OwnRecord): void {
    own.skipped()
    const { waiter } = own
    const checked = waiter.isConfig ? this.host.recheckConfig(waiter.submission) : this.host.recheck(waiter.submission)
    checked.then((submission) => this.produce({ ...waiter, submission }), waiter.reject)
  }

  /** Cuts the pending batch, including the last consumed record. */
  private cut(): void {
    this.decide(this.cutter.cut(), this.consumed, false)
  }

  private decide(batch: readonly ReadEnvelope[], cursor: LogCursor, isConfig: boolean): void {
    if (batch.length === 0) return
    const envelopes = batch.map(({ view }) => view)
    const consenterMetadata = encodeCursor(cursor)
    const { number, durable } = this.host.decide({ batch: { envelopes, isConfig }, consenterMetadata })
    this.lastDurable = durable
    this.fallback?.timer.cancel()
    this.fallback = undefined
    if (!isConfig) for (const { own } of batch) if (own !== undefined) this.ownPending--
    this.pacer.wasCut()
    durable.then(
      () => {
        for (const { own } of batch) own?.durable(number)
        this.pacer.released()
      },
      (cause) => {
        const error = new OrderError(
          'ORDER_OUTCOME_UNKNOWN',
          'the block was ordered, but this orderer failed to store it',
          {},
          { cause },
        )
        for (const { own } of batch) own?.reject(error)
      },
    )
  }

  /**
   * Ensures that the pending batch is eventually cut. The producer of its oldest record requests the cut first, because
   * it knows its own load. After a jittered delay, orderers with a later record in the batch do so. Finally any orderer
   * does, in case the producer has crashed.
   */
  private scheduleCut(): void {
    if (this.cutter.pending === 0) return
    if (this.isOldestLocal()) {
      this.pacer.released()
      return
    }
    const urgent = this.ownPending > 0
    if (this.fallback !== undefined && (this.fallback.urgent || !urgent)) return
    this.fallback?.timer.cancel()
    const { clock, random } = this.host.environment
    const { batchTimeout } = this.host.config
    const delay = urgent ? this.pacer.maxDelay : batchTimeout
    const onTimeout = (): void => {
      this.fallback = undefined
      if (this.cutter.pending > 0) this.requestCut()
    }
    const timer = clock.setTimer(delay * (1 + random.float()), onTimeout, urgent)
    this.fallback = { timer, urgent }
  }

  private requestCut(): void {
    const blockNumber = this.host.tip.number + 1
    this.cutRequestedFor = blockNumber
    this.cutRequests++
    const failed = (): void => this.retryCut(blockNumber)
    this.records?.push(cutRequest(this.host.config.sequence, blockNumber, failed, () => (this.cutFailures = 0)))
  }

  /** A log may refuse a record without any I/O. Asking again at once would then keep the event loop from ever running. */
  private retryCut(blockNumber: number): void {
    if (this.abort.signal.aborted || this.cutRequestedFor !== blockNumber) return
    const retry = (): void => {
      if (this.cutRequestedFor !== blockNumber) return
      this.cutRequestedFor = -1
      this.scheduleCut()
    }
    const backoff = backoffDelay(this.cutFailures++, LOG_APPEND_INITIAL_BACKOFF_MS, LOG_APPEND_MAX_BACKOFF_MS)
    this.cutRetry?.cancel()
    this.cutRetry = this.host.environment.clock.setTimer(backoff, retry, this.ownPending > 0)
  }

  /**
   * Returns whether all earlier records of this orderer were read back and are durable, so that the last of the next
   * `records` may cut the batch.
   */
  private isFree(records: number): boolean {
    return this.own.size <= records && this.pacer.isFree()
  }

  private isOldestLocal(): boolean {
    return this.cutter.oldest?.isLocal === true
  }
}

function asLogError(error: unknown): Error {
  return error instanceof HeddleError ? error : new LogError('LOG_CORRUPT', String(error), {}, { cause: error })
}
