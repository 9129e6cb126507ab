import { privateNamespace } from '@heddle/api/ledger'
import type { Input, RangeQueryInfo } from '@heddle/api/model'
import { describe, expect, it, vi } from 'vitest'
import { type Plan, TestLedger, transaction } from '../../test/support/validate/test-ledger.fixture.ts'
import { BlockState } from './block-state.ts'
import { RangeMerkle } from './range-merkle.ts'
import { findPhantom, RangeBudget } from './range-queries.ts'
import { UpdateBatch } from './update-batch.ts'

const MVCC = 'MVCC_READ_CONFLICT'
const PHANTOM = 'PHANTOM_READ_CONFLICT'
const put = (...keys: string[]): Plan => ({ cc: { writes: Object.fromEntries(keys.map((key) => [key, `value of ${key}`])) } })
const reads = (reads: Record<string, [number, number] | null>): Plan => ({ cc: { reads, writes: { result: 'r' } } })
const seeded = async (...keys: string[]) => {
  const ledger = new TestLedger()
  expect(await ledger.codes(transaction(put(...keys)))).toEqual(['VALID'])
  return ledger
}
const code = async (ledger: TestLedger, plan: Plan): Promise<string> => (await ledger.codes(transaction(plan)))[0]!

describe('reads (MVCC)', () => {
  it('pass if the version is the committed one, and fail if the key has changed', async () => {
    const ledger = await seeded('a')
    expect(await code(ledger, reads({ a: [1, 0] }))).toBe('VALID')
    expect(await code(ledger, put('a'))).toBe('VALID')
    expect(await code(ledger, reads({ a: [1, 0] }))).toBe(MVCC)
    expect(await code(ledger, reads({ a: [3, 0] }))).toBe('VALID')
  })

  it('fail if a key that was absent now exists', async () => {
    const ledger = await seeded('a')
    expect(await code(ledger, reads({ absent: null }))).toBe('VALID')
    expect(await code(ledger, reads({ a: null }))).toBe(MVCC)
    expect(await code(ledger, reads({ absent: [1, 0] }))).toBe(MVCC)
  })

  it('fail against an earlier valid transaction of the same block, a deletion included', async () => {
    const ledger = await seeded('a', 'b')
    const codes = await ledger.codes(
      transaction(put('a')),
      transaction({ cc: { writes: { b: null } } }),
      transaction(reads({ a: [1, 0] })),
      transaction(reads({ b: [1, 0] })),
    )
    expect(codes).toEqual(['VALID', 'VALID', MVCC, MVCC])
  })

  it('do not conflict with an earlier invalid transaction of the block', async () => {
    const ledger = await seeded('a')
    const codes = await ledger.codes(transaction(put('a'), { endorsers: [] }), transaction(reads({ a: [1, 0] })))
    expect(codes).toEqual(['ENDORSEMENT_POLICY_FAILURE', 'VALID'])
  })

  it('blind writes never conflict', async () => {
    const ledger = await seeded('a')
    expect(await ledger.codes(transaction(put('a')), transaction(put('a')))).toEqual(['VALID', 'VALID'])
    expect(ledger.value('cc', 'a')).toBe('value of a@2.1')
  })

  it('load each large value once, and still see later changes', async () => {
    const ledger = new TestLedger()
    const write = (value: string | null): Plan => ({ cc: { writes: { large: value } } })
    expect(await code(ledger, write('x'.repeat(5000)))).toBe('VALID')
    const getMany = vi.spyOn(ledger.state, 'getMany')
    const lookUps = () => getMany.mock.calls.filter(([, keys]) => keys.includes('large')).length
    for (let i = 0; i < 3; i++) expect(await code(ledger, reads({ large: [1, 0] }))).toBe('VALID')
    expect(lookUps()).toBe(1)
    expect(await code(ledger, write('y'.repeat(5000)))).toBe('VALID')
    expect(await code(ledger, reads({ large: [1, 0] }))).toBe(MVCC)
    expect(await code(ledger, reads({ large: [5, 0] }))).toBe('VALID')
    expect(await code(ledger, { cc: { metadata: { large: "OR('Org1MSP.peer')" } } })).toBe('VALID')
    expect(await code(ledger, reads({ large: [5, 0] }))).toBe(MVCC)
    expect(await code(ledger, write(null))).toBe('VALID')
    expect(await code(ledger, reads({ large: [8, 0] }))).toBe(MVCC)
    expect(await code(ledger, reads({ large: null }))).toBe('VALID')
  })

  it('conflict if the chaincode definition was upgraded after endorsement', async () => {
    const ledger = new TestLedger()
    const sequence = 'namespaces/fields/cc/Sequence'
    const invoke: Plan = { _lifecycle: { reads: { [sequence]: [0, 0] } }, ...put('k') }
    expect(await code(ledger, invoke)).toBe('VALID')
    const upgrade = transaction({ _lifecycle: { writes: { [sequence]: '\b\u0002' } } }, { chaincode: '_lifecycle' })
    expect(await ledger.codes(upgrade, transaction(invoke))).toEqual(['VALID', MVCC])
    expect(await code(ledger, invoke)).toBe(MVCC)
  })

  it('are checked for hashed keys as for public ones', async () => {
    const ledger = new TestLedger({ definitions: { cc: { collections: { col: null } } } })
    const write: Plan = { cc: { collections: { col: { writes: { k: 'v' } } } } }
    const read = (version: [number, number] | null): Plan => ({ cc: { collections: { col: { reads: { k: version } } } } })
    expect(await ledger.codes(transaction(write), transaction(read(null)))).toEqual(['VALID', MVCC])
    expect(await code(ledger, read(null))).toBe(MVCC)
    expect(await code(ledger, read([1, 0]))).toBe('VALID')
  })

  it("find nothing in a namespace with U+0000, not even a collection's hashes", async () => {
    const ledger = new TestLedger({ definitions: { cc: { collections: { col: null } } } })
    await ledger.add(transaction({ cc: { collections: { col: { writes: { k: 'v' } } } } }))
    expect(await code(ledger, { 'cc\u0000col': { reads: { k: null } }, ...put('x') })).toBe('VALID')
    expect(await code(ledger, { 'cc\u0000col': { reads: { k: [1, 0] } }, ...put('x') })).toBe(MVCC)
  })

  it('find nothing among the private values, which only some peers have', async () => {
    const ledger = await seeded('a')
    const namespace = privateNamespace('cc', 'col')
    const version = { blockNumber: 1, txNumber: 1 }
    await ledger.state.commit([{ namespace, key: 'k', value: Uint8Array.of(1), metadata: undefined, version }], version)
    expect(await code(ledger, { [namespace]: { reads: { k: null } }, ...put('x') })).toBe('VALID')
  })

  it('report the namespace, key and versions of a conflict', async () => {
    const ledger = await seeded('a')
    const { conflicts } = await ledger.add(transaction(reads({ a: [7, 3] })))
    const current = { blockNumber: 1, txNumber: 0 }
    expect(conflicts.get(0)).toEqual({ code: 11, namespace: 'cc', key: 'a', read: { blockNumber: 7, txNumber: 3 }, current })
  })
})

describe('ranges (phantoms)', () => {
  const kvReads = (...keys: string[]) => keys.map((key) => ({ key, version: { blockNum: 1, txNum: 0 } }))
  const range = (startKey: string, endKey: string, itrExhausted: boolean, ...keys: string[]): Plan => {
    const query: Input<RangeQueryInfo> = { startKey, endKey, itrExhausted, rawReads: { kvReads: kvReads(...keys) } }
    return { cc: { ranges: [query], writes: { z: 'r' } } }
  }

  it('pass if they return the same result', async () => {
    const ledger = await seeded('a', 'b', 'c')
    expect(await code(ledger, range('a', 'c', true, 'a', 'b'))).toBe('VALID')
    expect(await code(ledger, range('x', 'y', true))).toBe('VALID')
  })

  it('fail if an earlier block added, deleted or changed a key', async () => {
    const ledger = await seeded('a', 'b', 'c')
    expect(await code(ledger, range('a', 'd', true, 'a', 'c'))).toBe(PHANTOM)
    expect(await code(ledger, range('a', 'd', true, 'a', 'b', 'bb', 'c'))).toBe(PHANTOM)
    expect(await code(ledger, put('b'))).toBe('VALID')
    expect(await code(ledger, range('a', 'd', true, 'a', 'b', 'c'))).toBe(PHANTOM)
  })

  it.each<[string, Plan]>([
    ['adds a key', { cc: { writes: { bb: 'v' } } }],
    ['deletes a key', { cc: { writes: { b: null } } }],
    ['changes a key', { cc: { writes: { b: 'v' } } }],
  ])('fail against an earlier transaction of the block that %s', async (_, change) => {
    const ledger = await seeded('a', 'b', 'c')
    const codes = await ledger.codes(transaction(change), transaction(range('a', 'd', true, 'a', 'b', 'c')))
    expect(codes).toEqual(['VALID', PHANTOM])
  })

  it('report the first differing key, its versions and the range', async () => {
    const ledger = await seeded('a', 'b', 'c')
    const first = { blockNumber: 1, txNumber: 0 }
    const conflictOf = async (changes: Plan) => {
      await ledger.add(transaction(changes))
      return (await ledger.add(transaction(range('a', 'd', true, 'a', 'b', 'c')))).conflicts.get(0)
    }
    const expected = { code: 12, namespace: 'cc', range: { startKey: 'a', endKey: 'd' } }
    expect(await conflictOf(put('c'))).toEqual({ ...expected, key: 'c', read: first, current: { blockNumber: 2, txNumber: 0 } })
    expect(await conflictOf(put('bb'))).toEqual({ ...expected, key: 'bb', current: { blockNumber: 4, txNumber: 0 } })
    expect(await conflictOf({ cc: { writes: { a: null } } })).toEqual({ ...expected, key: 'a', read: first })
  })

  it('include the end key if the iterator was not exhausted, because it is the last key seen', async () => {
    const ledger = await seeded('a', 'b', 'c')
    expect(await code(ledger, range('a', 'b', false, 'a', 'b'))).toBe('VALID')
    expect(await code(ledger, range('a', 'b', false, 'a'))).toBe(PHANTOM)
    expect(await code(ledger, range('a', 'b', true, 'a', 'b'))).toBe(PHANTOM)
    expect(
      await ledger.codes(transaction({ cc: { writes: { b: null } } }), transaction(range('a', 'b', false, 'a', 'b'))),
    ).toEqual(['VALID', PHANTOM])
  })

  it('do not see a key that an earlier transaction of the block deleted', async () => {
    const ledger = await seeded('a', 'b', 'c')
    const codes = await ledger.codes(transaction({ cc: { writes: { b: null } } }), transaction(range('a', 'd', true, 'a', 'c')))
    expect(codes).toEqual(['VALID', 'VALID'])
  })

  it('run to the end of the namespace if the end key is empty', async () => {
    const ledger = await seeded('a', 'b')
    expect(await code(ledger, range('a', '', true, 'a', 'b'))).toBe('VALID')
    expect(await code(ledger, range('a', '', true, 'a', 'b'))).toBe(PHANTOM)
  })

  it('return nothing if they are empty or reversed', async () => {
    const ledger = await seeded('a', 'b', 'c')
    expect(await code(ledger, range('c', 'a', true))).toBe('VALID')
    expect(await code(ledger, range('b', 'b', true))).toBe('VALID')
    expect(await code(ledger, range('c', 'a', true, 'b'))).toBe(PHANTOM)
  })

  it('see keys in the order of their UTF-8 bytes', async () => {
    const ledger = await seeded('\uffee', '\u{1f600}')
    expect(await code(ledger, range('\u0001', '', true, '\uffee', '\u{1f600}'))).toBe('VALID')
  })

  it('are phantoms if a read has no version, and stop no peer', async () => {
    const ledger = await seeded('a')
    const query: Input<RangeQueryInfo> = { startKey: 'a', endKey: 'b', itrExhausted: true, rawReads: { kvReads: [{ key: 'a' }] } }
    expect(await code(ledger, { cc: { ranges: [query] } })).toBe(PHANTOM)
  })

  it('are checked after public reads and before hashed reads of the namespace', async () => {
    const ledger = await seeded('a')
    const query: Input<RangeQueryInfo> = { startKey: 'a', endKey: 'b', itrExhausted: true, rawReads: { kvReads: [] } }
    const stale = { a: [9, 9] as const }
    expect(await code(ledger, { cc: { ranges: [query], reads: { a: [9, 9] } } })).toBe(MVCC)
    expect(await code(ledger, { cc: { ranges: [query], collections: { col: { reads: stale } } } })).toBe(PHANTOM)
  })
})

describe('ranges of many reads (Merkle summaries)', () => {
  const names = (count: number) => Array.from({ length: count }, (_, i) => `key${String(i).padStart(4, '0')}`)
  const summary = (count: number, degree: number, changes: object = {}, blockNum = 1): Plan => {
    const merkle = new RangeMerkle(degree)
    for (const key of names(count)) merkle.add({ key, version: { blockNum, txNum: 0 } })
    const { readsMerkleHashes } = merkle.done()
    const query = { startKey: 'key', endKey: 'kez', itrExhausted: true, readsMerkleHashes: { ...readsMerkleHashes, ...changes } }
    return { cc: { ranges: [query], writes: { z: 'r' } } }
  }

  it.each([
    [3, 2],
    [4, 2],
    [9, 2],
    [27, 2],
    [100, 2],
    [60, 50],
    [200, 7],
  ])('pass for %i reads of degree %i, and fail for one more or fewer', async (count, degree) => {
    const ledger = await seeded(...names(count))
    expect(await code(ledger, summary(count, degree))).toBe('VALID')
    expect(await code(ledger, summary(count + 1, degree))).toBe(PHANTOM)
    if (count - 1 > degree) expect(await code(ledger, summary(count - 1, degree))).toBe(PHANTOM)
  })

  it('fail when one key changed', async () => {
    const ledger = await seeded(...names(30))
    const { flags, conflicts } = await ledger.add(transaction(put('key0017')), transaction(summary(30, 2)))
    expect([...flags]).toEqual([0, 12])
    // The hashes do not identify the key.
    expect(conflicts.get(1)).toMatchObject({ key: '', range: { startKey: 'key', endKey: 'kez' } })
  })

  it('are phantoms beyond the budget, since a few bytes each could stall every peer for hours', async () => {
    const ledger = await seeded(...names(500))
    const query = summary(500, 50).cc!.ranges![0] as RangeQueryInfo
    const phantomWithin = (budget: number) =>
      findPhantom('cc', query, new BlockState(ledger.state), new UpdateBatch(), new RangeBudget(budget))
    expect(await phantomWithin(550)).toBeUndefined()
    expect(await phantomWithin(549)).toMatchObject({ key: '' })
    expect(await phantomWithin(49)).toMatchObject({ key: '' })
    // An honest peer endorses millions of keys within seconds.
    expect(new RangeBudget().charge(4_000_000)).toBe(true)
  })

  it('are charged for the values that a peer must read', async () => {
    const ledger = await seeded()
    const value = 'v'.repeat(10 * 1024)
    await ledger.add(transaction({ cc: { writes: Object.fromEntries(names(60).map((key) => [key, value])) } }))
    const [query] = summary(60, 50, {}, 2).cc!.ranges!
    const kvReads = names(60).map((key) => ({ key, version: { blockNum: 2, txNum: 0 } }))
    const listed = { ...query, readsMerkleHashes: undefined, rawReads: { kvReads } }
    const phantomWithin = (budget: number, rangeQuery: Input<RangeQueryInfo>) =>
      findPhantom('cc', rangeQuery as RangeQueryInfo, new BlockState(ledger.state), new UpdateBatch(), new RangeBudget(budget))
    expect(await phantomWithin(50 + 60 * 11, query!)).toBeUndefined()
    expect(await phantomWithin(50 + 60 * 11 - 1, query!)).toMatchObject({ key: '' })
    expect(await phantomWithin(50 + 60 * 10, listed)).toBeUndefined()
    expect(await phantomWithin(50 + 60 * 10 - 1, listed)).toMatchObject({ key: '' })
  })

  it('share a budget across all transactions of a block', () => {
    const block = RangeBudget.ofBlock()
    const transactions = Array.from({ length: 500 }, () => new RangeBudget(undefined, block).charge(4_000_000))
    expect(transactions.filter((isLeft) => isLeft)).toHaveLength(5)
  })

  it('are phantoms if the summary is malformed, and stop no peer', async () => {
    const ledger = await seeded(...names(30))
    expect(await code(ledger, summary(30, 2, { maxDegree: 1 }))).toBe(PHANTOM)
    expect(await code(ledger, summary(30, 2, { maxDegree: 4_000_000_000 }))).toBe(PHANTOM)
    expect(await code(ledger, summary(30, 2, { maxLevelHashes: [] }))).toBe(PHANTOM)
    expect(await code(ledger, summary(30, 2, { maxLevel: 1 }))).toBe(PHANTOM)
    expect(await code(ledger, summary(30, 2, { maxLevel: 99 }))).toBe(PHANTOM)
  })
})
