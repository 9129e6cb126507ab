import { RangeQueryInfo } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { BlockState } from './block-state.ts'
import { findPhantom, RangeBudget } from './range-queries.ts'
import { UpdateBatch } from './update-batch.ts'

const value = Uint8Array.of(1)
const [COMMITTED, PENDING] = [1, 2].map((blockNumber) => ({ blockNumber, txNumber: 0 }))
const keyOf = (i: number): string => `${i}`.padStart(5, '0')

/** A block on a state with these keys. It counts the entries that are read from the state. */
function blockOn(keys: readonly string[]) {
  const db = new MemoryStateDB()
  void db.commit(
    keys.map((key) => ({ namespace: 'cc', key, value, metadata: undefined, version: COMMITTED! })),
    COMMITTED!,
  )
  const count = { read: 0 }
  const reader: StateReader = {
    get: (...args) => db.get(...args),
    getMany: (namespace, names) => db.getMany(namespace, names),
    range(...args) {
      const iterator = db.range(...args)
      const next = async (limit: number) => {
        const page = await iterator.next(limit)
        count.read += page.length
        return page
      }
      return { next, close: () => iterator.close() }
    },
  }
  const [state, updates] = [new BlockState(reader), new UpdateBatch()]
  const query = (startKey: string, endKey: string, expected: readonly (readonly [key: string, block: number])[]) => {
    const kvReads = expected.map(([key, blockNum]) => ({ key, version: { blockNum } }))
    const info = RangeQueryInfo.create({ startKey, endKey, itrExhausted: true, rawReads: { kvReads } })
    return findPhantom('cc', info, state, updates, new RangeBudget())
  }
  return { count, updates, query }
}

it('reads the keys that a block has deleted only once, however many queries cover them', async () => {
  const keys = Array.from({ length: 10_000 }, (_, i) => keyOf(i))
  const { count, updates, query } = blockOn(keys)
  for (const key of keys.slice(0, -1)) updates.set('cc', key, undefined, undefined, PENDING!)
  for (let i = 0; i < 100; i++) expect(await query(keyOf(i), '', [[keys.at(-1)!, 1]])).toBeUndefined()
  expect(count.read).toBeLessThan(3 * keys.length)
})

it('sees the committed keys overlaid with the updates, after any sequence of writes, deletes and queries', async () => {
  const span = fc.record({
    from: fc.nat(300),
    length: fc.nat(120),
    action: fc.constantFrom('write', 'delete', 'delete', 'query'),
  })
  await fc.assert(
    fc.asyncProperty(fc.array(span, { maxLength: 25, size: 'max' }), async (spans) => {
      const model = new Map(Array.from({ length: 200 }, (_, i) => [keyOf(2 * i), 1]))
      const { updates, query } = blockOn([...model.keys()])
      for (const { from, length, action } of spans) {
        for (let i = from; action !== 'query' && i < from + length; i++) {
          updates.set('cc', keyOf(i), action === 'write' ? value : undefined, undefined, PENDING!)
          if (action === 'write') model.set(keyOf(i), 2)
          else model.delete(keyOf(i))
        }
        const [start, end] = action === 'query' ? [keyOf(from), keyOf(from + length)] : ['', '']
        const expected = [...model].filter(([key]) => key >= start && (end === '' || key < end)).sort()
        expect(await query(start, end, expected)).toBeUndefined()
      }
    }),
    { numRuns: 30 },
  )
})
