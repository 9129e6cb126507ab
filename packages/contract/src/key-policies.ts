import { exists } from './peer.ts'
import type { Transaction } from './transaction.ts'

interface Assignment {
  readonly key: string
  readonly collection: string | undefined
  readonly absent: () => Error
}

/** The key policies that a call has set. Every peer silently drops the policy of a key that has no value when the transaction commits. */
export class KeyPolicies {
  private readonly transaction: Transaction
  private readonly assignments = new Map<string, Assignment>()

  constructor(transaction: Transaction) {
    this.transaction = transaction
  }

  /** @param absent creates the error for a key without a value */
  add(key: string, collection: string | undefined, absent: () => Error): void {
    this.assignments.set(`${collection} ${key}`, { key, collection, absent })
  }

  /** A later write decides whether the key has a value: a new one gets the policy, and a deletion is meant to remove it. */
  noteWrite(key: string, collection: string | undefined): void {
    this.assignments.delete(`${collection} ${key}`)
  }

  /** Throws the error of the first policy that would have no effect. */
  async check(): Promise<void> {
    for (const { key, collection, absent } of this.assignments.values())
      if (!(await this.hasValue(key, collection))) throw absent()
  }

  private async hasValue(key: string, collection: string | undefined): Promise<boolean> {
    const { transaction } = this
    const { stub } = transaction
    const own = transaction.written(collection).get(key)
    if (own !== undefined) return own !== ''
    if (transaction.isWrittenByStub(key, collection)) return true
    // A read would enter the read set, which must equal that of a peer whose contract does not make this check.
    if (await transaction.join()) return exists(stub, key, collection)
    return (await (collection === undefined ? stub.getState(key) : stub.getPrivateDataHash(collection, key))).length > 0
  }
}
