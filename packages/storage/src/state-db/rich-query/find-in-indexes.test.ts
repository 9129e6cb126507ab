import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { StateDB } from '@heddle/api/state-db'
import fc from 'fast-check'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { LevelStateDB } from '../level/level-state-db.ts'
import { stablePrefix } from './alternatives.ts'
import { compareJson } from './collation.ts'
import { findInIndexes } from './find-in-indexes.ts'
import { OrderedIndex } from './ordered-index.ts'
import { parseQuery } from './parse-query.ts'
import { LAST, textKey } from './text-key.ts'

const INDEXES = [['kind'], ['owner'], ['size'], ['kind', 'size'], ['color', 'owner']].map((fields) => ({
  name: fields.join('-'),
  fields,
}))
const TEXTS = [
  '',
  'a',
  'A',
  'ab',
  'aB',
  'ab\u0301',
  'a.b',
  `a${LAST}z`,
  'и',
  'и\u0306',
  'й',
  'เก',
  'Müller',
  '李明',
  '😀x',
  'b'.repeat(200),
]
const value = fc.constantFrom<unknown>(...TEXTS, null, true, 0, 1, 2.5, [], ['a'], [1, 'ab'], { a: 1 })
const field = fc.constantFrom('kind', 'owner', 'size', 'color', 'other')

let folder: string
let db: LevelStateDB
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'heddle-find-'))
  db = new LevelStateDB(folder)
  await db.open()
  const odd = fc.sample(fc.dictionary(field, value, { minKeys: 3 }), { seed: 1, numRuns: 150 })
  const plain = Array.from({ length: 4000 }, (_, i) => ({ kind: 'asset', owner: `owner ${i % 400}`, size: i }))
  const version = { blockNumber: 1, txNumber: 0 }
  const writes = Object.entries({ odd, unindexed: odd, plain }).flatMap(([namespace, documents]) =>
    documents.map((each, i) => ({
      namespace,
      key: `k${i}`,
      value: Buffer.from(JSON.stringify(each)),
      metadata: undefined,
      version,
    })),
  )
  await db.commit(writes, version)
  for (const namespace of ['odd', 'plain']) await db.setIndexes(namespace, INDEXES)
})
afterAll(async () => {
  await db.close()
  await rm(folder, { recursive: true })
})

async function pages(namespace: string, query: object, size: number) {
  const found = { keys: [] as string[], examined: 0 }
  for (let bookmark = ''; ; ) {
    const results = (db as StateDB).query!(namespace, JSON.stringify(query), { size, bookmark })
    const page = await results.next(size)
    found.keys.push(...page.map(({ key }) => key))
    found.examined += (await results.statistics!()).examined
    bookmark = await results.bookmark!()
    await results.close()
    if (page.length < size) return found
  }
}

it('returns the same pages as a scan, for any selector and order', async () => {
  const text = fc.constantFrom(...TEXTS, 'เ', 'Mü', '李', 'b'.repeat(179), 'b'.repeat(180), '\ud83d')
  const test = fc.oneof(
    value,
    fc.dictionary(fc.constantFrom('$gt', '$gte', '$lt', '$lte', '$ne'), value, { minKeys: 1, maxKeys: 2 }),
    fc.record({ $in: fc.array(value, { maxLength: 5 }) }),
    fc.record({ $exists: fc.boolean() }),
    fc.record({ $beginsWith: text }),
    fc.record({
      $regex: fc.constantFrom('^a', '^ab?', '^a\\.', '^a.b', '^ab|й', '^ab\\Q\\E*', '^aB{0}', '(?i)^a', '^(?i)a', 'b', '^и'),
    }),
  )
  const { selector } = fc.letrec((tie) => ({
    selector: fc.oneof(
      { maxDepth: 2 },
      fc.dictionary(field, test, { minKeys: 1, maxKeys: 2 }),
      fc.dictionary(fc.constantFrom('$or', '$or', '$and', '$nor'), fc.array(tie('selector'), { maxLength: 3 }), { maxKeys: 1 }),
    ),
  }))
  const order = fc.constantFrom([], [], ['owner'], ['size'], ['kind', 'size'], ['color', 'owner'])
  await fc.assert(
    fc.asyncProperty(selector, order, fc.constantFrom('asc', 'desc'), async (selector, fields, direction) => {
      const query = { selector, sort: fields.map((name) => ({ [name]: direction })) }
      expect((await pages('odd', query, 7)).keys).toEqual((await pages('unindexed', query, 1000)).keys)
    }),
    { seed: 48, numRuns: 150 },
  )
})

it.each([
  [{ selector: { owner: { $in: ['owner 1', 'owner 398'] } } }, 20],
  [{ selector: { kind: 'asset', owner: { $in: ['owner 1', 'owner 398'] } } }, 20],
  [{ selector: { kind: 'asset', size: { $in: [7, 3999] } }, sort: [{ size: 'desc' }] }, 2],
  [{ selector: { owner: { $in: ['owner 1', 'owner 398'] } }, sort: ['size'] }, 20],
  [{ selector: { $or: [{ owner: 'owner 1' }, { size: { $lt: 5 } }] } }, 14],
  [{ selector: { owner: { $beginsWith: 'owner 39' } } }, 110],
  [{ selector: { owner: { $regex: '^owner 39.*' } } }, 110],
  [{ selector: { owner: { $in: [] } } }, 0],
  [{ selector: { owner: { $beginsWith: 'É' } } }, 0],
])('examines only the results of %j', async (query, count) => {
  expect(await pages('plain', query, 1000)).toMatchObject({ keys: { length: count }, examined: count })
})

it('leaves an index after one turn if it has most of the values', async () => {
  const next = vi.fn((count: number) => Array(count).fill({ key: 'k1' }))
  const source = {
    indexes: [new OrderedIndex(INDEXES[1]!)],
    scan: () => ({ next, close() {} }),
    getMany: () => [],
    range: (start: string) => db.range('plain', start, ''),
  }
  const candidates = findInIndexes(source, parseQuery('{"selector":{"owner":{"$ne":"x"}}}'), undefined)!
  let count = 0
  for (let batch = await candidates.next(256); batch.length > 0; batch = await candidates.next(256)) count += batch.length
  await candidates.close()
  expect([count, next.mock.calls.length]).toEqual([4000, 1])
})

it.each([[[]], [['size']]])('scans a small state rather than the ranges of a long list (sort: %j)', async (sort) => {
  const scan = vi.fn(() => ({ next: () => [], close() {} }))
  const source = {
    indexes: [new OrderedIndex(INDEXES[1]!)],
    scan,
    getMany: () => [],
    range: (start: string) => db.range('odd', start, ''),
  }
  const query = { selector: { owner: { $in: Array.from({ length: 5000 }, (_, i) => i + 10) } }, sort }
  const candidates = findInIndexes(source, parseQuery(JSON.stringify(query)), undefined)!
  while ((await candidates.next(256)).length > 0);
  expect(scan.mock.calls.length).toBeLessThan(100)
})

it('bounds a prefix only by characters that form no contraction with a following mark', () => {
  const characters = Array.from({ length: 0xad00 }, (_, unit) => String.fromCharCode(unit))
  const outside = characters
    .filter((each) => each < '\u3500' || each > '\ua000')
    .filter((each) => stablePrefix(each) !== '')
    .flatMap((start) =>
      [...'\u00b7\u0300\u0301\u0304\u0306\u0308\u030a\u030b\u0338\u0345\u3099\u309a\u30fc\u1161\u11a8']
        .filter(
          (mark) =>
            compareJson(stablePrefix(start), start + mark) > 0 || compareJson(start + mark, stablePrefix(start) + LAST) > 0,
        )
        .map((mark) => start + mark),
    )
  expect(outside).toEqual([])
})

it('encodes the end of a range of ASCII as it does with all letters', () => {
  // An ignorable character that is not ASCII selects the larger alphabet.
  for (const prefix of ['a', 'Z', 'a b', '9', '~', 'x'.repeat(179), 'x'.repeat(180)])
    expect(textKey(prefix + LAST)).toEqual(textKey(`\u200b${prefix}${LAST}`))
})
