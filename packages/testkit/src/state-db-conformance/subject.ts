import assert from 'node:assert/strict'
import type { KeyedValue, StateDB, StateDBWithoutSnapshots, StateIterator, StateReader } from '@heddle/api/state-db'
import type { Awaitable } from '@heddle/api/utilities'
import { type BackendHooks, dutyOf } from '../backend.ts'
import { progress } from '../wait.ts'

/** A store under test. */
export interface StateDbSubject<Store extends StateDBWithoutSnapshots = StateDB> extends BackendHooks {
  readonly db: Store
  /** Closes the store and reopens the same data, as a restart does. Required if `capabilities.durable` is set. */
  reopen?(): Promise<Store>
  dispose(): Promise<void>
}

/** What chaincode reads from. */
export type View = StateReader & { release(): Awaitable<void> }

/** Returns a snapshot if the store declares them. Otherwise it returns the store's own reads, on which the peer builds its snapshots. */
export async function viewOf(db: StateDB): Promise<View> {
  if (db.capabilities.snapshot) return db.snapshot()
  return {
    get: (...args) => db.get(...args),
    getMany: (...args) => db.getMany(...args),
    range: (...args) => db.range(...args),
    ...(db.query && { query: (...args) => db.query!(...args) }),
    release() {},
  }
}

/** More entries than any test writes. An iterator that never ends would otherwise starve the timer of the deadline. */
export const MAX_ENTRIES = 50_000

/** Reads an iterator to its end and closes it. Like the host, it repeats a call that fails with the duty retry, but only once. */
export async function drain(iterator: StateIterator, page = 100): Promise<KeyedValue[]> {
  const all: KeyedValue[] = []
  const next = async (): Promise<readonly KeyedValue[]> => {
    progress()
    try {
      return await iterator.next(page)
    } catch (error) {
      if (dutyOf(error) !== 'retry') throw error
      return iterator.next(page)
    }
  }
  try {
    for (let got = await next(); got.length > 0; got = await next()) {
      assert.ok(got.length <= page, 'a page must not exceed the requested size')
      assert.ok(all.push(...got) <= MAX_ENTRIES, 'the iterator does not end')
    }
  } finally {
    await iterator.close()
  }
  return all
}
