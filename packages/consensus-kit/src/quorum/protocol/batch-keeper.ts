import type { DropReason, HeightContext } from '../agreement/types.ts'
import type { HeightMessage } from '../format/messages.ts'
import type { NamedBatch } from '../format/values.ts'
import type { Value } from './ports.ts'

/**
 * Keeps the valid batches of one height. A consenter logs a batch before its first vote for it, so a value with a certificate can be
 * fetched from a correct consenter, even if a faulty leader has proposed it to only some and they have restarted since.
 */
export class BatchKeeper {
  private readonly context: HeightContext
  private readonly batches = new Map<Value, NamedBatch>()
  private readonly logged = new Set<Value>()
  /** The answers of this period, by receiver and type. A request is small, and its answer is large. */
  private readonly served = new Set<string>()
  /** The senders and values of the answers that this consenter has followed. */
  private readonly followed = new Set<string>()
  private isFirstPeriod = true
  private lastAsked: number

  constructor(context: HeightContext) {
    this.context = context
    this.lastAsked = context.self
    for (const record of context.records) {
      if (record.type !== 'batch') continue
      this.batches.set(record.value, record.batch)
      this.logged.add(record.value)
    }
  }

  get(value: Value): NamedBatch | undefined {
    return this.batches.get(value)
  }

  add(value: Value, batch: NamedBatch): void {
    if (!this.batches.has(value)) this.batches.set(value, batch)
  }

  /** Logs the batch of a value, if this consenter has it and has not logged it yet. */
  log(value: Value): void {
    const batch = this.batches.get(value)
    if (batch === undefined || this.logged.has(value)) return
    this.logged.add(value)
    this.context.output.records.push({ type: 'batch', height: this.context.height, value, batch })
  }

  /** Lets the others fetch the envelopes of a batch that this consenter has, and returns their ids. */
  share(value: Value): readonly string[] {
    const batch = this.batches.get(value)!
    this.context.output.shared.push({ height: this.context.height, batch })
    return batch.ids
  }

  /** Sends the answer to a request, or returns why not. */
  serve(to: number, message: HeightMessage | undefined): DropReason | undefined {
    if (message === undefined || this.served.has(`${to} ${message.type}`)) return 'late'
    this.served.add(`${to} ${message.type}`)
    this.context.output.messages.push({ message, to })
    return undefined
  }

  /** Most heights end within their first period. A faulty consenter could otherwise have every consenter send it every batch. */
  serveBatch(to: number, value: Value): DropReason | undefined {
    if (this.isFirstPeriod || !this.batches.has(value)) return 'late'
    return this.serve(to, { type: 'batch', height: this.context.height, value, ids: this.share(value) })
  }

  /** Follows the answer to a request for a batch. The ids may be false, so each sender gets one attempt. */
  offered(from: number, { height, value, ids }: HeightMessage & { type: 'batch' }): DropReason | undefined {
    if (this.followed.has(`${from} ${value}`)) return 'duplicate'
    this.followed.add(`${from} ${value}`)
    this.context.output.validations.push({ height, round: undefined, value, ids, from })
    return undefined
  }

  /** Begins a new period, in which the next f + 1 consenters are asked for the batch of `missing`. */
  nextPeriod(missing: Value | undefined): void {
    const { committee, self, height, output } = this.context
    this.isFirstPeriod = false
    this.served.clear()
    if (missing === undefined) return
    for (let asked = 0; asked <= committee.faults; ) {
      this.lastAsked = committee.after(this.lastAsked, 1)
      if (this.lastAsked === self) continue
      output.messages.push({ message: { type: 'batch-request', height, value: missing }, to: this.lastAsked })
      asked++
    }
  }
}
