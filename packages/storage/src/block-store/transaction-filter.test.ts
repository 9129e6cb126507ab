import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import fc from 'fast-check'
import { describe, it } from 'vitest'
import { LevelStore } from '../level/level-store.ts'
import type { IndexEntry } from './block-index.ts'
import { LevelBlockIndex } from './level-index.ts'
import { TransactionFilter } from './transaction-filter.ts'

const id = (number: number): string => createHash('sha256').update(`${number}`).digest('hex')

describe('the transaction ID filter', () => {
  it('has no false negatives for any string', () => {
    fc.assert(
      fc.property(fc.array(fc.string({ unit: 'binary' })), (ids) => {
        const filter = new TransactionFilter()
        for (const each of ids) filter.add(each)
        assert.deepEqual(
          ids.filter((each) => !filter.mayContain(each)),
          [],
        )
      }),
    )
  })

  it('has at most 1% false positives and uses few bytes per ID', () => {
    const filter = new TransactionFilter()
    const count = 60_000
    for (let i = 0; i < count; i++) filter.add(id(i))
    let wrong = 0
    for (let i = count; i < 2 * count; i++) if (filter.mayContain(id(i))) wrong++
    assert.ok(wrong < count / 100, `${wrong} of ${count}`)
    assert.ok(filter.layers.reduce((sum, { bits }) => sum + bits.length, 0) <= 5 * count)
  })
})

describe('the LevelDB index', () => {
  const entry = (number: number): IndexEntry => ({
    number,
    hash: Buffer.from(id(-number)),
    segment: 0,
    offset: number,
    length: 1,
    transactions: [0, 1].map((txNumber) => ({ txId: id(2 * number + txNumber), txNumber, code: 0 })),
  })
  const ids = Array.from({ length: 100 }, (_, i) => id(i))

  async function withIndex(run: (path: string) => Promise<void>): Promise<void> {
    const folder = await mkdtemp(join(tmpdir(), 'heddle-index-'))
    try {
      await run(join(folder, 'index'))
    } finally {
      await rm(folder, { recursive: true })
    }
  }

  async function grow(path: string, from: number, to: number): Promise<LevelBlockIndex> {
    const index = (await LevelBlockIndex.open(path))!
    assert.equal(index.height, from)
    for (let number = from; number < to; number++) await index.add(entry(number))
    return index
  }

  it('finds transactions from earlier runs', () =>
    withIndex(async (path) => {
      await (await grow(path, 0, 10)).close()
      await (await grow(path, 10, 20)).close()
      const index = await grow(path, 20, 21)
      assert.deepEqual([...index.known(ids)].sort(), ids.slice(0, 42).sort())
      await index.close()
    }))

  it('finds transactions that the stored filter lacks, as after a crash', () =>
    withIndex(async (path) => {
      await (await grow(path, 0, 10)).close()
      const store = await LevelStore.open(path, {
        contents: 'a block index',
        format: '1',
        cacheBytes: 1 << 20,
        writeBufferBytes: 1 << 20,
      })
      await store.write(
        store
          .batch()
          .put(`t${id(20)}`, '10 0 0')
          .put('c', '11'),
      )
      await store.close()
      const index = (await LevelBlockIndex.open(path))!
      const asked = index.known(ids)
      await index.add(entry(11))
      await index.close()
      assert.deepEqual([...asked].sort(), ids.slice(0, 21).sort())
      const again = await grow(path, 12, 12)
      assert.deepEqual([...again.known(ids)].sort(), [...ids.slice(0, 21), id(22), id(23)].sort())
      await again.close()
    }))
})
