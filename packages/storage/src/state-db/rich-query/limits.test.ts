import { RE2JS } from 're2js'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { MemoryStateDB } from '../memory/memory-state-db.ts'
import { collated, compareJson } from './collation.ts'
import type { Json } from './json.ts'
import { MAX_QUERY_STEPS, MAX_STEPS_AT_ONCE, MAX_STORE_CONDITIONS } from './limits.ts'
import { parseQuery } from './parse-query.ts'
import { StepMeter } from './step-meter.ts'

const list = <T>(length: number, item: (i: number) => T): T[] => Array.from({ length }, (_, i) => item(i))
const TOO_EXPENSIVE = {
  code: 'QUERY_TOO_EXPENSIVE',
  duty: 'fix-input',
  message: expect.stringMatching(/the limit MAX_\w+ is \d+/),
}

async function run(query: object, ...documents: Json[]): Promise<number> {
  const db = new MemoryStateDB()
  const version = { blockNumber: 1, txNumber: 0 }
  const values = documents.map((each) => Buffer.from(JSON.stringify(each)))
  db.commit(
    values.map((value, i) => ({ namespace: 'cc', key: `k${i}`, value, metadata: undefined, version })),
    version,
  )
  return (await db.query('cc', JSON.stringify(query)).next(documents.length + 1)).length
}

describe('a query is refused on an empty state', () => {
  it.each<[string, object]>([
    ['for its length', { selector: { a: 'x'.repeat(600_000) } }],
    [
      'for a long path above many conditions',
      { selector: { [list(4000, () => 'a').join('.')]: { $or: list(4000, () => ({ b: 1 })) } } },
    ],
    ['for many conditions', { selector: { $or: list(50_000, () => ({ b: 1 })) } }],
    ['for a list that is slow to sort', { selector: { a: { $in: list(500, (i) => '\ufdfa'.repeat(500) + i) } } }],
    ['for many sort fields', { selector: {}, sort: list(50_000, () => 'a') }],
    ['for many projected fields', { selector: {}, fields: list(50_000, () => 'a') }],
    ['for many expressions', { selector: { $or: list(100, () => ({ a: { $regex: 'a{1000}' } })) } }],
  ])('%s', (_name, query) => expect(run(query)).rejects.toMatchObject(TOO_EXPENSIVE))

  it.each([
    ['repeated characters', 'a{1000}'.repeat(100)],
    ['a repeated group', `(${'ab'.repeat(100)}){1000}`],
    ['nested groups', `((${'ab'.repeat(100)}){30}){30}`],
    ['a group that is apart from its count', `(${'ab'.repeat(100)})\\Q\\E{1000}`],
    ['Unicode classes', `[${'\\pL'.repeat(1000)}]`],
    ['folded ranges', `(?i)${'[B-\\x{1E942}]'.repeat(20)}`],
    ['many short folded ranges', `(?i)${'[B-\u052f]'.repeat(1200)}`],
    ['optional branches', `^${list(300, (i) => `${String.fromCharCode(0x400 + i)}?`).join('')}$`],
  ])('before it compiles an expression with %s', async (_name, $regex) => {
    const compile = vi.spyOn(RE2JS, 'compile')
    onTestFinished(() => compile.mockRestore())
    await expect(run({ selector: { a: { $regex } } })).rejects.toMatchObject(TOO_EXPENSIVE)
    expect(compile).not.toHaveBeenCalled()
  })
})

describe('a query is refused for its product with a document', () => {
  const numbers = list(50_000, (i) => i)
  const text = 'ab'.repeat(100_000)
  it.each<[string, object, Json]>([
    ['conditions and elements', { selector: { a: { $elemMatch: { $or: list(1000, () => ({ $lt: 0 })) } } } }, numbers],
    ['lists and elements', { selector: { $or: list(1000, () => ({ a: { $in: [] } })) } }, numbers],
    ['sets and elements', { selector: { $or: list(1000, () => ({ a: { $all: [-1] } })) } }, numbers],
    ['comparisons and text', { selector: { $or: list(1000, () => ({ a: 'x' })) } }, text],
    ['an expression and text', { selector: { a: { $regex: 'a[ab]{500}[^ab]' } } }, text],
    ['copies of one field', { selector: {}, fields: list(200, (i) => `a.${'0'.repeat(i + 1)}`) }, [text]],
    ['sort fields and text', { selector: {}, sort: list(200, () => 'a') }, text],
  ])('%s', async (_name, query, a) => {
    await expect(run(query, { a: 1 })).resolves.toBeLessThan(2)
    await expect(run(query, { a }, { a })).rejects.toMatchObject(TOO_EXPENSIVE)
  })
})

it('the steps of all documents add up', () => {
  const meter = new StepMeter()
  const testAll = () => {
    for (let i = 0; i <= MAX_QUERY_STEPS / MAX_STEPS_AT_ONCE + 1; i++) {
      meter.begin('testing one document')
      meter.spend(MAX_STEPS_AT_ONCE)
    }
  }
  expect(testAll).toThrow('MAX_QUERY_STEPS')
})

it.each<[string, Json, Json]>([
  [
    '5,000 UUIDs',
    { $in: list(5000, (i) => `${String((i * 7919) % 5000).padStart(8, '0')}-0000-4000-8000-000000000000`) },
    '00000007-0000-4000-8000-000000000000',
  ],
  ['2,000 alternatives', { $or: list(2000, (i) => ({ $eq: i })) }, 1999],
  ['a pattern of a UUID', { $regex: '(?i)^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$' }, '00000007-0000-4000-8000-00000000000A'],
  ['a choice of 200 words', { $regex: list(200, (i) => `word${i}`).join('|') }, 'word199'],
  ['a word in 100 KB of text', { $regex: '(?i)green tea' }, `${'x'.repeat(100_000)} Green Tea`],
])('a query with %s is within the limits', async (_name, condition, a) => {
  expect(await run({ selector: { a: condition } }, { a }, { a: null })).toBe(1)
})

it('a store gets few and small conditions, whatever the selector has', () => {
  const fields = list(1000, (i) => [`f${i}`, i])
  const selector = { long: 'x'.repeat(10_000), ['y'.repeat(10_000)]: 1, ...Object.fromEntries(fields) }
  const { conditions } = parseQuery(JSON.stringify({ selector }))
  expect(conditions).toHaveLength(MAX_STORE_CONDITIONS)
  expect(JSON.stringify(conditions).length).toBeLessThan(2000)
})

it('collation cuts every long run of characters without a primary weight, and nothing else', () => {
  const primary = new Intl.Collator('en', { sensitivity: 'base' })
  const ignorable = list(0x20000, (i) => String.fromCodePoint(i)).filter((each) => primary.compare(each, '') === 0)
  expect([...collated(`a${ignorable.join('').repeat(5)}b`)]).toHaveLength(32)
  expect(compareJson(`a${'\u0f71'.repeat(100_000)}`, `a${'\u0f71'.repeat(30)}`)).toBe(0)
  const text = 'Tie\u0302\u0301ng Vie\u0323\u0302t, हिन्दी\n'.repeat(100)
  expect(collated(text)).toBe(text)
})
