import { expect, it } from 'vitest'
import { contractChanges } from './contract-changes.ts'

const UNCOMPARED = expect.stringContaining('malformed or too large to compare')
const TEXT = { type: 'string' }
const object = (properties: object) => ({ type: 'object', properties, required: Object.keys(properties) })
const metadata = (schema: unknown, schemas = {}, name = 'rows') =>
  JSON.stringify({ contracts: { c: { 'x-tables': [{ name, key: [], schema }], 'x-events': [] } }, schemas })

it.each([
  ['no JSON', '{'],
  ['no contract', '{}'],
  ['a reference to itself', metadata({ $ref: '#/schemas/a' }, { a: { $ref: '#/schemas/a' } })],
  ['a malformed union', metadata({ anyOf: 5 })],
  [
    'unions that double at each of 60 levels',
    metadata(
      { $ref: '#/schemas/60' },
      Array.from({ length: 61 }, (_, i) => (i === 0 ? TEXT : { anyOf: Array(2).fill({ $ref: `#/schemas/${i - 1}` }) })),
    ),
  ],
])('refuses hostile metadata with %s', (_, hostile) => {
  expect(contractChanges(metadata(TEXT), hostile)).toEqual([UNCOMPARED])
})

it('gives up on many references to one large object', () => {
  const large = object(Object.fromEntries(Array.from({ length: 20_000 }, (_, i) => [`f${i}`, TEXT])))
  const hostile = metadata({ anyOf: Array(20_000).fill({ $ref: '#/schemas/large' }) }, { large })
  expect(contractChanges(metadata(object({})), hostile)).toEqual([UNCOMPARED])
})

it('keeps the names of a contract from controlling a terminal', () => {
  expect(contractChanges(metadata(TEXT, {}, 'a\n\u001b[2J'), metadata(TEXT))).toEqual([
    'table a  [2J: it is removed; keep declaring it',
  ])
})
