import { InFlightMap } from '@heddle/api/utilities'
import { OneShot } from '../../concurrency/one-shot.ts'
import { MAX_EXPECTED_TRANSACTIONS, MAX_UNCLAIMED_OUTCOMES } from '../../node/limits.ts'
import type { ReadConflict } from '../../validate/mvcc.ts'
import type { ValidatedBlock } from '../../validate/validated-block.ts'

/** The validation code and position of a committed transaction. */
export interface CommittedTransaction {
  readonly code: number
  readonly blockNumber: number
  readonly txNumber: number
  /** The cause of an MVCC conflict. Only the process that validated the transaction knows it. */
  readonly conflict?: ReadConflict | undefined
}

/**
 * Notifies waiting clients when their transactions commit. `expect` is called before a transaction is submitted, so
 * that its outcome is available without a ledger lookup however fast it commits.
 */
export class CommitNotifier {
  private readonly expected = new InFlightMap<string, OneShot<CommittedTransaction>>()
  /** The expected transactions that committed without a waiter, oldest first. */
  private readonly unclaimed = new Set<string>()

  /** Registers a transaction. Its outcome is retained until `forget` is called or it is evicted. */
  expect(transactionId: string): void {
    if (this.expected.has(transactionId)) return
    if (this.expected.size >= MAX_EXPECTED_TRANSACTIONS) this.evictOldest()
    this.expected.set(transactionId, new OneShot())
  }

  /** Returns the outcome of a transaction; undefined if it was not expected or has been evicted. */
  outcome(transactionId: string): OneShot<CommittedTransaction> | undefined {
    return this.expected.get(transactionId)
  }

  forget(transactionId: string): void {
    this.expected.delete(transactionId)
    this.unclaimed.delete(transactionId)
  }

  /** Forgets a transaction unless a caller is waiting for it. */
  forgetUnlessAwaited(transactionId: string): void {
    if (this.expected.get(transactionId)?.awaited === false) this.forget(transactionId)
  }

  /** The number of expected transactions, committed or not. */
  get size(): number {
    return this.expected.size
  }

  /** The number of expected transactions that have not committed yet. */
  get open(): number {
    return this.expected.size - this.unclaimed.size
  }

  /** Resolves the transactions of a committed block. As in ledger lookups, only the first occurrence of an ID counts. */
  committed(validated: ValidatedBlock): void {
    if (this.expected.size === 0) return
    const { flags, conflicts, block } = validated
    for (let txNumber = 0; txNumber < flags.length; txNumber++) {
      const waiting = this.expected.get(validated.txId(txNumber))
      if (waiting === undefined) continue
      if (!waiting.awaited) this.retain(validated.txId(txNumber))
      waiting.resolve({ code: flags[txNumber]!, blockNumber: block.number, txNumber, conflict: conflicts.get(txNumber) })
    }
  }

  /** Rejects all waiters. */
  close(error: Error): void {
    for (const waiting of this.expected.values()) waiting.reject(error)
    this.expected.clear()
    this.unclaimed.clear()
  }

  private retain(transactionId: string): void {
    this.unclaimed.add(transactionId)
    if (this.unclaimed.size <= MAX_UNCLAIMED_OUTCOMES) return
    // Evicts half in one pass, because finding the first entry of a Set takes time proportional to the entries deleted
    // before it.
    for (const oldest of this.unclaimed) {
      if (this.unclaimed.size <= MAX_UNCLAIMED_OUTCOMES / 2) return
      this.forget(oldest)
    }
  }

  private evictOldest(): void {
    const [oldest] = this.expected.keys()
    if (oldest === undefined) return
    this.expected.get(oldest)!.reject(new Error('too many transactions are awaiting their commit'))
    this.forget(oldest)
  }
}
