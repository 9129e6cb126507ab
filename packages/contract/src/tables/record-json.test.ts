import fc from 'fast-check'
import { expect, it } from 'vitest'
import { canonicalJson } from '../values/json.ts'
import { parseStored, storedJson } from './record-json.ts'

it('keeps the bigints of a record through a database that writes its JSON again', () => {
  const { value } = fc.letrec((self) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(fc.bigInt(), fc.constantFrom('12', 'a  ', 7, null)),
      fc.array(self('value'), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('a', '1', '__proto__'), self('value'), { noNullPrototype: true }),
    ),
  }))
  const property = fc.property(value, (field) => {
    const json = canonicalJson({ field })
    const rewritten = JSON.stringify(JSON.parse(storedJson(json)), undefined, 1)
    expect(canonicalJson(parseStored(rewritten))).toBe(json)
  })
  fc.assert(property, { seed: 1 })
})

it('stores plain canonical JSON', () => {
  expect(storedJson(canonicalJson({ lines: [{ cents: 5n }], id: '5' }))).toBe(
    '{"$bigints":[["lines",0,"cents"]],"id":"5","lines":[{"cents":"5"}]}',
  )
  expect(storedJson('{"note":"a  "}')).toBe('{"note":"a  "}')
})

it.each([[1], [[]], [[[]]], [[['absent']]], [[['id', 0]]], [[['id'], ['name']]]])(
  'reads a field $bigints with %j as it is',
  (list) => {
    const record = { $bigints: list, id: '1', name: 'a' }
    expect(parseStored(JSON.stringify(record))).toEqual(record)
  },
)
