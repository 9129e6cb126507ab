import assert from 'node:assert/strict'
import type { KeyedValue, StateDB, StateIterator } from '@heddle/api/state-db'
import { withSnapshots } from '@heddle/storage'
import { dutyOf } from '../backend.ts'
import { NotApplicable, needs, type Rules } from '../test-api.ts'
import { drain, type StateDbSubject } from './subject.ts'

/** More than a store is likely to read at once. */
const KEYS = Array.from({ length: 700 }, (_, i) => `k${String(i).padStart(3, '0')}`)
const show = ({ key, value }: KeyedValue): string => `${key} ${Buffer.from(value)}`

function commit(db: StateDB, blockNumber: number, numberOf: (i: number) => number | 'delete' | 'keep') {
  const version = { blockNumber, txNumber: 0 }
  const writes = KEYS.flatMap((key, i) => {
    const n = numberOf(i)
    if (n === 'keep') return []
    return { namespace: 'cc', key, value: n === 'delete' ? undefined : Buffer.from(`{"n":${n}}`), metadata: undefined, version }
  })
  return db.commit(writes, version)
}

const fill = (db: StateDB, blockNumber: number) => commit(db, blockNumber, (i) => (i % 7 === 3 ? 'delete' : i % 50))
/** Deletes, creates and changes keys, both before and after the position of a reader. */
const change = (db: StateDB, blockNumber: number) =>
  commit(db, blockNumber, (i) => (i % 7 < 2 ? 'delete' : i % 7 < 4 ? 49 - (i % 50) : 'keep'))

/** Reads an iterator to its end, with a commit after its first results. */
async function readAcross(iterator: StateIterator, committing: () => unknown): Promise<KeyedValue[]> {
  const first = await iterator.next(20)
  await committing()
  return [...first, ...(await drain(iterator))]
}

/** Checks that a commit does not change the results of a snapshot's queries, with and without an index and a sort. */
async function queryAcrossCommits(db: StateDB): Promise<void> {
  let block = 0
  for (const indexes of [[], [{ name: 'byN', fields: ['n'] }]]) {
    await db.setIndexes?.('cc', indexes)
    for (const sort of ['', ',"sort":[{"n":"desc"}]']) {
      const text = `{"selector":{"n":{"$gt":4}}${sort}}`
      await fill(db, ++block)
      const expected = await drain(db.query!('cc', text)).catch((error: unknown) => {
        throw dutyOf(error) === 'fix-input' ? new NotApplicable("the query language is not CouchDB's") : error
      })
      const snapshot = await db.snapshot()
      const found = await readAcross(snapshot.query!('cc', text), () => change(db, ++block))
      await snapshot.release()
      assert.deepEqual(found.map(show), expected.map(show))
    }
  }
}

/** Commits never wait for readers. On a store without snapshots, the peer corrects only the keys that a commit has written. */
export const overlappingReadRules: Rules<StateDbSubject> = {
  'a range that overlaps a commit returns each unchanged key once, in order': async ({ db }) => {
    await fill(db, 1)
    const found = await readAcross(db.range('cc', '', ''), () => change(db, 2))
    const isUnchanged = (key: string): boolean => KEYS.indexOf(key) % 7 >= 4
    assert.deepEqual(found.map(({ key }) => key).filter(isUnchanged), KEYS.filter(isUnchanged))
  },

  'a query of a snapshot does not see a commit that it overlaps': needs(['richQuery', 'snapshot'], ({ db }) =>
    queryAcrossCommits(db),
  ),

  'if a query has useEarlier, it returns the results that a commit has overwritten': needs('richQuery', async ({ db }) => {
    const probe = db.query!('cc', '{"selector":{}}')
    await probe.close()
    if (probe.useEarlier === undefined) throw new NotApplicable('its queries have no useEarlier')
    await queryAcrossCommits(withSnapshots(db))
  }),
}
