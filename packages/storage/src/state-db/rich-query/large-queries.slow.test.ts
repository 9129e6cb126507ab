import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { LevelStateDB } from '../level/level-state-db.ts'
import { MAX_PASS_BYTES } from './limits.ts'
import { Smallest } from './smallest.ts'

/** More than twice what one pass holds in memory. */
const COUNT = 24_000
const NAMES = ['jose', 'Jose', 'josé', 'José', 'josè']
const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`
const all = Array.from({ length: COUNT }, (_, i) => i)

describe.each([[false], [true]])('queries with more results than fit into one pass (indexed: %s)', (isIndexed) => {
  let folder: string
  let db: LevelStateDB

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'heddle-query-'))
    db = new LevelStateDB(folder)
    await db.open()
    const version = { blockNumber: 1, txNumber: 0 }
    const contentOf = (i: number): Buffer => Buffer.from(JSON.stringify({ n: -i, name: NAMES[i % NAMES.length] }))
    await db.commit(
      all.map((i) => ({ namespace: 'cc', key: keyOf(i), value: contentOf(i), metadata: undefined, version })),
      version,
    )
    await db.setIndexes('cc', isIndexed ? ['n', 'name'].map((name) => ({ name, fields: [name] })) : [])
  }, 60_000)

  afterAll(async () => {
    await db.close()
    await rm(folder, { recursive: true })
  })

  async function keys(query: object, page?: { size: number; bookmark: string }): Promise<string> {
    const results = db.query('cc', JSON.stringify(query), page)
    const found = await results.next(page?.size ?? COUNT + 1)
    await results.close()
    return found.map(({ key }) => key).join()
  }

  it('sort all of them', async () => {
    expect(await keys({ selector: {}, sort: ['n'] })).toBe(all.map(keyOf).reverse().join())
  })

  it('sort texts that share an index entry', async () => {
    const expected = NAMES.flatMap((_, rest) => all.filter((i) => i % NAMES.length === rest))
    expect(await keys({ selector: {}, sort: ['name'] })).toBe(expected.map(keyOf).join())
  })

  it('return an unsorted range in key order', async () => {
    expect(await keys({ selector: { n: { $lte: -9000 } } })).toBe(all.slice(9000).map(keyOf).join())
  })

  it('skip beyond the first pass', async () => {
    expect(await keys({ selector: {}, sort: ['n'], skip: 12_000 }, { size: 2, bookmark: '' })).toBe('k11999,k11998')
  })
})

it('sorting keeps one page, or less if the results are large', () => {
  const smallestOf = (bytes: number) => {
    const smallest = new Smallest<number>(
      10,
      (a, b) => a - b,
      () => bytes,
    )
    for (const i of all) smallest.add(((i * 7919) % COUNT) + 1)
    return smallest.take()
  }
  expect(smallestOf(1)).toEqual({ items: all.slice(1, 11), isComplete: false })
  expect(smallestOf(MAX_PASS_BYTES / 3)).toEqual({ items: [1, 2, 3], isComplete: false })
  expect(smallestOf(2 * MAX_PASS_BYTES)).toEqual({ items: [1], isComplete: false })
})
