// A counter is a total and a set of additions. Each transaction writes its additions to a key of its own without reading anything, so
// additions never conflict. Folding moves additions into the total by point reads, which new additions do not disturb.

import { collect } from '../invocation/stub.ts'
import type { Transaction } from '../invocation/transaction.ts'
import { parseJson } from '../values/json.ts'
import { isWithinLimit, MAX_BIGINT_DIGITS } from '../values/numbers.ts'
import { KEY_PART, splitKey } from './keys.ts'

/** The reads of a counter. `id` selects one of many counts under the same name, such as the votes of a candidate. */
export interface ReadCounter {
  /**
   * Returns the sum of all additions, including the transaction's own. A transaction that calls this conflicts with concurrent additions.
   *
   * @throws RangeError if the sum is beyond the safe integers
   */
  get(id?: string): Promise<number>
  /** Like `get`, for a sum of any size. */
  getBigInt(id?: string): Promise<bigint>
}

/** A sum of integers, to which any number of transactions can add in parallel. It cannot enforce a bound, since an addition reads nothing. */
export interface Counter extends ReadCounter {
  /** @param amount a safe integer or a bigint, which may be negative */
  add(amount: number | bigint, id?: string): Promise<void>
}

/** The parts of an addition's key: the counter's name, its ID as stored, and the transaction's ID. */
export type Addition = readonly [counter: string, id: string, transactionId: string]

/** The object types of the keys. A table's name cannot contain a dot. */
const [TOTAL, ADDITION] = ['heddle.total', 'heddle.addition']

/** Fabric silently ends a range after `totalQueryLimit` results, by default 100,000, which would make the sum wrong. */
const MAX_UNFOLDED = 50_000

/** It bounds the argument of a fold, which one long ID could otherwise make too large for good. */
const MAX_ID_CHARS = 128

/** Implements `Counter` for one transaction. */
export class LedgerCounter {
  private readonly transaction: Transaction
  private readonly name: string

  constructor(transaction: Transaction, name: string) {
    this.transaction = transaction
    this.name = name
  }

  add(amount: number | bigint, id = ''): Promise<void> {
    const { transaction } = this
    const { stub } = transaction
    const check = (): string => {
      if (!(typeof amount === 'bigint' ? isWithinLimit(amount) : Number.isSafeInteger(amount)))
        throw new RangeError(`counter ${this.name} takes only safe integers, and bigints of up to ${MAX_BIGINT_DIGITS} digits`)
      return stub.createCompositeKey(ADDITION, [...this.partsOf(id), stub.getTxID()])
    }
    return transaction.write(check, async (key) => {
      // Only this transaction can have written the key, so reading it causes no conflict.
      const json = transaction.peer?.hasEarlierWrites ? await transaction.load(key) : transaction.written().get(key)
      return transaction.store(key, jsonOf(amountIn(json) + BigInt(amount)))
    })
  }

  get(id = ''): Promise<number> {
    return this.read(id, (sum) => safeNumber(sum, `counter ${this.name} is beyond the safe integers; read it with getBigInt()`))
  }

  getBigInt(id = ''): Promise<bigint> {
    return this.read(id, (sum) => sum)
  }

  private read<T>(id: string, convert: (sum: bigint) => T): Promise<T> {
    const { transaction, name } = this
    const { stub } = transaction
    const parts = this.partsOf(id)
    return transaction.read(async () => {
      const start = stub.createCompositeKey(ADDITION, parts)
      const query = stub.getStateByPartialCompositeKey(ADDITION, parts)
      const additions = await transaction.scan(query, (key) => key.startsWith(start), { limit: MAX_UNFOLDED })
      if (additions.length === MAX_UNFOLDED)
        throw new Error(`counter ${name} has too many additions; call foldCounters() of a client`)
      const total = amountIn(await transaction.load(stub.createCompositeKey(TOTAL, parts)))
      return convert(additions.reduce((sum, [, json]) => sum + amountIn(json), total))
    })
  }

  /** The mark keeps the default ID from being an empty part. */
  private partsOf(id: string): string[] {
    if (typeof id === 'string' && id.length <= MAX_ID_CHARS && KEY_PART.test(`#${id}`)) return [this.name, `#${id}`]
    throw this.transaction.error('InvalidKey', { table: this.name, field: 'id' })
  }
}

/** Returns the first additions of all counters that have not been folded. */
export async function listAdditions({ stub }: Transaction, limit: number): Promise<Addition[]> {
  const entries = await collect(stub.getStateByPartialCompositeKey(ADDITION, []), limit)
  return entries.map(([key]) => splitKey(key) as unknown as Addition)
}

/**
 * Moves additions into their totals, and returns their number. The caller names only keys: each amount comes from the ledger and goes to the
 * total that its key names. A key that is repeated, folded already or made up has no amount.
 */
export async function fold(transaction: Transaction, additions: readonly Addition[]): Promise<number> {
  const { stub } = transaction
  const keys = [...new Set(additions.map((parts) => stub.createCompositeKey(ADDITION, [...parts])))]
  const stored = await Promise.all(keys.map((key) => transaction.load(key)))
  const sums = new Map<string, bigint>()
  for (const [i, key] of keys.entries()) {
    if (stored[i] === '') continue
    const total = stub.createCompositeKey(TOTAL, splitKey(key).slice(0, 2))
    sums.set(total, (sums.get(total) ?? 0n) + amountIn(stored[i]))
    await transaction.store(key, '')
  }
  for (const [key, sum] of sums) await transaction.store(key, jsonOf(amountIn(await transaction.load(key)) + sum))
  return stored.filter(Boolean).length
}

export function isCounterKey(key: string): boolean {
  return key.startsWith(`\0${TOTAL}\0`) || isAdditionKey(key)
}

/** An addition to a counter, as `changes()` reports it. */
export interface CounterChange {
  readonly kind: 'counter'
  readonly counter: string
  readonly id: string
  /** Reading it throws a RangeError if the amount is beyond the safe integers. */
  readonly amount: number
  /** The same amount, of any size. */
  readonly bigAmount: bigint
}

/** The additions of one transaction are summed, which may add a few digits. */
const STORED_AMOUNT = new RegExp(`^{"heddleAmount":"(-?\\d{1,${2 * MAX_BIGINT_DIGITS}})"}$`)

export function isAdditionKey(key: string): boolean {
  return key.startsWith(`\0${ADDITION}\0`)
}

/** Returns the change that the key of an addition holds, or undefined if the JSON is malformed. */
export function additionAt(key: string, json: string): CounterChange | undefined {
  const digits = STORED_AMOUNT.exec(json)?.[1]
  if (digits === undefined) return undefined
  const [counter = '', id = ''] = splitKey(key)
  const bigAmount = BigInt(digits)
  const isSafe = Number.isSafeInteger(Number(bigAmount))
  const get = () => safeNumber(bigAmount, `an addition to counter ${counter} is beyond the safe integers; read its bigAmount`)
  // Only one of the two is enumerable, so that a change can be logged and copied, and a small one passed to `JSON.stringify`.
  return Object.defineProperties({ kind: 'counter', counter, id: id.slice(1) } as CounterChange, {
    amount: isSafe ? { value: get(), enumerable: true } : { get },
    bigAmount: { value: bigAmount, enumerable: !isSafe },
  })
}

function safeNumber(value: bigint, message: string): number {
  if (Number.isSafeInteger(Number(value))) return Number(value)
  throw new RangeError(message)
}

/** An amount is stored as text, so that no sum overflows and keeps a counter from being folded. */
function jsonOf(amount: bigint): string {
  return `{"heddleAmount":"${amount}"}`
}

function amountIn(json: string | undefined): bigint {
  return json ? BigInt((parseJson(json) as { heddleAmount: string }).heddleAmount) : 0n
}
