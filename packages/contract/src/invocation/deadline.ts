// Orderers refuse a transaction after the time in the message of its response, such as `order by 2027-01-08T09:44:35.006Z`.

import { dateOf } from './stub.ts'
import type { Transaction } from './transaction.ts'

const PREFIX = 'order by '

/** Implements `ctx.setDeadline`. */
export function setDeadline(transaction: Transaction, time: Date): void {
  const deadline = time?.getTime?.()
  if (!Number.isFinite(deadline)) throw transaction.fail(new TypeError('setDeadline() needs a valid Date'))
  // The client chooses the time of its proposal within a window, but this check also holds where orderers ignore the deadline.
  if (dateOf(transaction.stub.getTxTimestamp()).getTime() > deadline)
    throw transaction.fail(new Error(`the deadline of this call has passed at ${time.toISOString()}`))
  transaction.deadline = Math.min(transaction.deadline, deadline)
}

/** Adopts the deadline in the message of a callee's response, if that has one. */
export function adoptDeadline(transaction: Transaction, message: string): void {
  const deadline = message.startsWith(PREFIX) ? Date.parse(message.slice(PREFIX.length)) : Number.NaN
  if (deadline < transaction.deadline) transaction.deadline = deadline
}

export function deadlineMessage({ deadline }: Transaction): string | undefined {
  return Number.isFinite(deadline) ? PREFIX + new Date(deadline).toISOString() : undefined
}
