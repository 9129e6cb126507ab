import type { Cost, EnvelopeView } from '@heddle/api/ledger'
import type { Ordered, Submission } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { InFlightMap } from '@heddle/api/utilities'
import type { QueuedRecord } from './log-producer.ts'
import { RecordClass } from './log-record.ts'

/** An envelope that has been read from the log and is waiting for its batch to be cut. */
export interface ReadEnvelope {
  readonly view: EnvelopeView
  /** Whether this orderer wrote the record since its last start. */
  readonly isLocal: boolean
  /** The local record, if a submitter on this node is waiting for the envelope. */
  readonly own: OwnRecord | undefined
}

/** A submitter that is waiting for an envelope to be ordered. */
export interface Waiter {
  readonly submission: Submission
  readonly isConfig: boolean
  readonly signal: AbortSignal | undefined
  readonly resolve: (ordered: Ordered) => void
  readonly reject: (error: Error) => void
}

/**
 * A record that this orderer writes. It is complete when the log has acknowledged it and it is in a durable block,
 * which can happen in either order. One object covers all stages, to save allocations per envelope.
 */
export class OwnRecord implements QueuedRecord, ReadEnvelope {
  readonly class: number
  readonly serial: number
  readonly configSequence: number
  readonly envelope: Uint8Array
  readonly cost: Cost
  readonly blockNumber: number
  readonly view: EnvelopeView
  readonly isLocal = true
  readonly waiter: Waiter
  /** The records that have not been read back yet, by serial number. */
  private readonly unread: InFlightMap<number, OwnRecord>
  private isAcknowledged = false
  /** The number of its block once that is durable, and -1 until then. */
  private block = -1
  /** Whether the record was read back and skipped, in which case a new record replaces it. */
  private isSkipped = false

  constructor(serial: number, blockNumber: number, waiter: Waiter, unread: InFlightMap<number, OwnRecord>) {
    const { submission, isConfig } = waiter
    this.class = isConfig ? RecordClass.CONFIG : RecordClass.NORMAL
    this.serial = serial
    this.blockNumber = blockNumber
    this.configSequence = submission.configSequence
    this.envelope = submission.envelope.bytes
    this.cost = submission.cost
    this.view = submission.envelope
    this.waiter = waiter
    this.unread = unread
  }

  get own(): this {
    return this
  }

  isAbandoned(): boolean {
    return this.waiter.signal?.aborted === true
  }

  appended(): void {
    this.isAcknowledged = true
    this.settle()
  }

  failed(error: OrderError): void {
    if (this.unread.delete(this.serial)) this.waiter.reject(error)
    // The record was read back, but the log never confirmed that it is durable.
    else if (!this.isSkipped) {
      this.waiter.reject(new OrderError('ORDER_OUTCOME_UNKNOWN', error.message, {}, { cause: error }))
    }
  }

  skipped(): void {
    this.isSkipped = true
  }

  durable(block: number): void {
    this.block = block
    this.settle()
  }

  reject(error: Error): void {
    this.waiter.reject(error)
  }

  private settle(): void {
    if (this.isAcknowledged && this.block >= 0) this.waiter.resolve({ blockNumber: this.block })
  }
}

const EMPTY = new Uint8Array(0)

/** Returns a TIME_TO_CUT record for a block. */
export function cutRequest(
  configSequence: number,
  blockNumber: number,
  failed: QueuedRecord['failed'],
  appended: () => void = () => {},
): QueuedRecord {
  const fields = { class: RecordClass.TIME_TO_CUT, serial: 0, configSequence, envelope: EMPTY, blockNumber }
  return { ...fields, isAbandoned: () => false, appended, failed }
}
