// The last checks of a call. Each refuses an effect that every peer would accept, and that would be lost or rest on a stale read.

import { packEvents } from '../events.ts'
import { exists } from './peer.ts'
import type { Transaction } from './transaction.ts'

/** Throws if the call must fail, and otherwise sets its event. It returns a promise only if it has to ask the peer. */
export function finish(transaction: Transaction): Promise<void> | undefined {
  transaction.throwRefusal()
  const { events, hasWritten, hasStubEvent, callees, peer, uncheckedRead, policies } = transaction
  const hasEffects = hasWritten || events.length > 0 || hasStubEvent || callees?.written.size || peer?.hasEarlierWrites
  if (uncheckedRead !== undefined && hasEffects)
    throw new Error(
      `a transaction that writes cannot use ${uncheckedRead}, because no peer checks that its result still holds at the commit; ` +
        'read a record or an index instead',
    )
  if (events.length > 0) setEvent(transaction)
  return policies && checkPolicies(transaction)
}

function setEvent({ stub, events, hasStubEvent, isCalled, peer }: Transaction): void {
  if (hasStubEvent) throw new Error('the events of ctx.emit would replace that of stub.setEvent; use only one of them')
  if (isCalled && peer === undefined)
    throw new Error('this peer drops the events of a contract that another one has called; let the first contract emit them')
  const { name, json } = packEvents(events)
  stub.setEvent(name, Buffer.from(json))
}

/** A peer drops the policy of a key that has no value when the transaction commits. */
async function checkPolicies(transaction: Transaction): Promise<void> {
  for (const { key, collection, absent } of transaction.policies!.values())
    if (!(await hasValue(transaction, key, collection))) throw absent()
}

async function hasValue(transaction: Transaction, key: string, collection: string | undefined): Promise<boolean> {
  const { stub } = transaction
  const own = transaction.hasOwnValue(key, collection)
  if (own !== undefined) return own
  // A read would enter the read set, which must equal that of a peer whose contract does not make this check.
  if (await transaction.join()) return exists(stub, key, collection)
  return (await (collection === undefined ? stub.getState(key) : stub.getPrivateDataHash(collection, key))).length > 0
}
