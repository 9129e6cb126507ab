import type { AgreementHost, Envelopes } from '../agreement/types.ts'
import type { Value } from './ports.ts'
import type { VotingMessage, VotingRecord } from './vote-format.ts'
import type { VoteStore } from './vote-store.ts'

/**
 * Finds the batch of a value. A consenter logs a batch before its first vote for it, so a value with a certificate can be fetched from a
 * correct consenter, even if a faulty leader has proposed it to only some and they have restarted since.
 */
export class BatchKeeper {
  private readonly host: AgreementHost<VotingMessage, VotingRecord>
  private readonly store: VoteStore
  private readonly logged = new Map<Value, Envelopes>()
  /** The answers of this period, by receiver and type. A request is small, and its answer is large. */
  private readonly served = new Set<string>()
  private lastAsked: number

  constructor(host: AgreementHost<VotingMessage, VotingRecord>, store: VoteStore) {
    this.host = host
    this.store = store
    this.lastAsked = host.self
    for (const record of host.records) if (record.type === 'batch') this.logged.set(record.value, record.batch)
  }

  get(value: Value): Envelopes | undefined {
    return this.logged.get(value) ?? this.store.batchOf(value)
  }

  /** Logs the batch of a value, if this consenter has it and has not logged it yet. */
  keep(value: Value, batch = this.get(value)): void {
    if (batch === undefined || this.logged.has(value)) return
    this.logged.set(value, batch)
    this.host.output.records.push({ type: 'batch', height: this.host.height, value, batch })
  }

  /** Sends the answer to a request for a batch or a proposal, and returns whether it did. */
  serve(to: number, message: VotingMessage | undefined): boolean {
    if (message === undefined || this.served.has(`${to} ${message.type}`)) return false
    this.served.add(`${to} ${message.type}`)
    this.host.output.messages.push({ message, to })
    return true
  }

  /** Returns a logged batch as a message. */
  answerFor(value: Value): VotingMessage | undefined {
    const batch = this.logged.get(value)
    return batch && { type: 'batch', height: this.host.height, value, batch }
  }

  /** Begins a new period, in which the next f + 1 consenters are asked for the batch of `missing`. */
  nextPeriod(missing: Value | undefined): void {
    const { committee, self, height, output } = this.host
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
