import { RANGE_QUERY_COST_KEYS } from '@heddle/api/internal/model/protocol-limits'
import { mostSummarizedKeys } from '@heddle/api/internal/model/range-cost'
import { KVRWSet, RangeQueryInfo } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { MemoryStateDB } from '@heddle/storage/internal/state-db/memory/memory-state-db'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { BlockState } from './block-state.ts'
import { readAhead } from './committed-range.ts'
import { findConflict } from './mvcc.ts'
import { RangeMerkle } from './range-merkle.ts'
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
  const count = { read: 0, opened: 0 }
  const reader: StateReader = {
    get: (...args) => db.get(...args),
    getMany: (namespace, names) => db.getMany(namespace, names),
    range(...args) {
      count.opened++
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
  return { count, state, updates, query }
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

it('passes over each part of the state once for all queries of a transaction, in whatever order they are', async () => {
  const { count, state, updates } = blockOn(['k'])
  const kvReads = [{ key: 'k', version: { blockNum: 1 } }]
  const rangeQueriesInfo = Array.from({ length: 500 }, (_, i) => [
    { startKey: keyOf(500 - i), endKey: keyOf(501 - i), itrExhausted: true },
    { startKey: keyOf(i), itrExhausted: true, rawReads: { kvReads } },
    { startKey: `l${i}`, itrExhausted: true },
  ]).flat()
  const namespaces = [{ namespace: 'cc', kv: KVRWSet.create({ rangeQueriesInfo }), collections: [] }]
  expect(await findConflict({ namespaces }, state, updates, RangeBudget.ofBlock())).toBeUndefined()
  expect(count).toEqual({ opened: 1, read: 1 })
})

function recordOf(entries: readonly (readonly [string, number])[], degree: number) {
  const merkle = new RangeMerkle(degree)
  for (const [key, blockNum] of entries) merkle.add({ key, version: { blockNum, txNum: 0 } })
  const { rawReads, readsMerkleHashes } = merkle.done()
  return { rawReads: rawReads && { kvReads: rawReads }, readsMerkleHashes }
}

it('gives true and false queries the same results and charges with and without reading ahead', async () => {
  const span = { from: fc.nat(1300), length: fc.oneof(fc.nat(5), fc.nat(1300)) }
  const change = fc.record({ from: span.from, length: fc.nat(150), isDelete: fc.boolean() })
  const query = fc.record({
    ...span,
    degree: fc.constantFrom(2, 50, 2000),
    omitted: fc.constantFrom(0, 0, 1, 300),
    itrExhausted: fc.boolean(),
  })
  await fc.assert(
    fc.asyncProperty(fc.array(change, { maxLength: 4 }), fc.array(query), async (changes, plans) => {
      const model = new Map(Array.from({ length: 1200 }, (_, i) => [keyOf(i), 1]))
      const { state, updates } = blockOn([...model.keys()])
      for (const { from, length, isDelete } of changes)
        for (let i = from; i < from + length; i++) {
          updates.set('cc', keyOf(i), isDelete ? undefined : value, undefined, PENDING!)
          if (isDelete) model.delete(keyOf(i))
          else model.set(keyOf(i), 2)
        }
      const sorted = [...model].sort()
      const queries = plans.map(({ from, length, degree, omitted, itrExhausted }) => {
        const [startKey, endKey] = [keyOf(from), length === 0 ? '' : keyOf(Math.max(0, from + length - 2))]
        const entries = sorted.filter(([key]) => key >= startKey && (endKey === '' || key < endKey))
        return RangeQueryInfo.create({
          startKey,
          endKey,
          itrExhausted,
          ...recordOf(entries.slice(0, entries.length - omitted), degree),
        })
      })
      const heads = await readAhead('cc', queries, state, updates)
      for (const [i, each] of queries.entries()) {
        const [ahead, alone] = [new RangeBudget(), new RangeBudget()]
        const found = await findPhantom('cc', each, state, updates, ahead, heads[i])
        expect([found, ahead]).toEqual([await findPhantom('cc', each, new BlockState(state.committed), updates, alone), alone])
        if (plans[i]!.omitted === 0 && each.itrExhausted) expect(found).toBeUndefined()
      }
    }),
    { numRuns: 40 },
  )
})

it('reads no more keys for a summary than its price stands for, even if its hashes match', async () => {
  const entries = Array.from({ length: 2000 }, (_, i) => [keyOf(i), 1] as const)
  const { state, updates } = blockOn(entries.map(([key]) => key))
  for (const degree of [2, 3, 4])
    for (const level of [1, 2, 3])
      for (let hashes = 1; hashes <= degree; hashes++)
        for (const maxLevel of [level - 1, level, level + 1]) {
          const summary = { ...recordOf(entries.slice(0, hashes * (degree + 1) ** level), degree).readsMerkleHashes!, maxLevel }
          const budget = new RangeBudget(RANGE_QUERY_COST_KEYS + mostSummarizedKeys(summary))
          await findPhantom('cc', RangeQueryInfo.create({ readsMerkleHashes: summary }), state, updates, budget)
          expect(budget.limit).toBeUndefined()
        }
})

it('reads ahead for as many queries as a valid transaction can have', async () => {
  const { state, updates } = blockOn([])
  expect(await readAhead('cc', Array(100_000).fill(RangeQueryInfo.create({})), state, updates)).toHaveLength(100_000)
})
