import type { ChannelHost } from '@heddle/api/ordering-service'
import { OrderError } from '@heddle/api/ordering-service'
import type { LogProducer } from './log-producer.ts'
import { cutRequest, type Waiter } from './own-record.ts'

/**
 * Holds an orderer's submissions, when it starts or resumes reading, until a marker has come back from the log. An orderer that is still reading old records cannot tell
 * a copy from a new envelope, and a record cannot be taken back. The marker is a request to cut block 0, which every reader ignores.
 */
export class StartMarker {
  /** Undefined once the marker has been read. */
  private waiting: Waiter[] | undefined
  private isQueued = false
  private timesArmed = 0

  /** @param produce appends a submission that has waited and is no copy */
  constructor(
    private readonly host: ChannelHost,
    private readonly produce: (waiter: Waiter) => void,
  ) {
    this.arm()
  }

  /** Call it when this orderer may have fallen behind the log. */
  arm(): void {
    this.timesArmed++
    // Only other orderers can have written records that this one has not built into blocks.
    if (this.host.members.length > 1) this.waiting ??= []
  }

  /** Returns whether a submission has to wait. A later one appends another marker, in case the log has lost the first. */
  holds(waiter: Waiter, records: LogProducer): boolean {
    if (this.waiting === undefined) return false
    this.waiting.push(waiter)
    if (this.isQueued) return true
    this.isQueued = true
    const failed = (cause: OrderError): void => {
      this.isQueued = false
      // None of the envelopes was appended, whatever became of the marker.
      this.reject(new OrderError('ORDER_UNAVAILABLE', cause.message, {}, { cause }))
    }
    records.push(cutRequest(this.host.config.sequence, 0, failed, () => (this.isQueued = false)))
    return true
  }

  /**
   * Call it when this orderer reads one of its own cut requests.
   *
   * @param durable resolves when the blocks before that request are stored. Until then, the host would not recognize a copy from them.
   */
  async release(durable: Promise<void>): Promise<void> {
    if (this.waiting === undefined) return
    const { timesArmed } = this
    // If a block cannot be stored, the channel halts, and the lookups below fail.
    await durable.catch(() => {})
    const { waiting = [] } = this
    // If the orderer has fallen behind again meanwhile, the submissions from now on need another marker.
    this.waiting = this.timesArmed === timesArmed ? undefined : []
    this.isQueued = false
    // The lookups take turns, which keeps the envelopes in order.
    for (const waiter of waiting)
      this.host.blockOf(waiter.submission.envelope).then((blockNumber) => {
        if (blockNumber === undefined) this.produce(waiter)
        else waiter.resolve({ blockNumber, isCopy: true })
      }, waiter.reject)
  }

  reject(error: OrderError): void {
    for (const { reject } of this.waiting?.splice(0) ?? []) reject(error)
  }
}
