import fc from 'fast-check'
import { expect, it } from 'vitest'
import { encodeValue, rangeWithin } from '../packages/contract/src/tables/index-keys.ts'
import { indexRangeText, parseIndexKey } from '../packages/explorer/ui/index-key.ts'

const PREFIX = 'heddle/index/lots/0/'
const value = fc.oneof(
  fc.string({ unit: 'grapheme' }),
  fc.boolean(),
  fc.constant(null),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
)

it('the explorer reads the values that a contract has put into an index', () => {
  fc.assert(
    fc.property(fc.array(fc.tuple(value, fc.boolean())), (fields) => {
      const key = `${PREFIX}${fields.map(([each, isDescending]) => encodeValue(each, isDescending)).join('')}/${encodeValue('é', false)}`
      const { values, record } = parseIndexKey(key)!
      expect([values.map((text) => JSON.parse(text)), record]).toEqual([fields.map(([each]) => (each === 0 ? 0 : each)), ['é']])
    }),
    { seed: 47 },
  )
})

it.each([
  ['', {}, false, ''],
  ['open', {}, false, ', at "open"'],
  ['', { gte: 5 }, false, ', from 5'],
  ['', { gt: 5, lte: 9.5 }, false, ', after 5, through 9.5'],
  ['', { gte: 'a', lt: 'b' }, true, ', after "b", through "a"'],
  ['open', { lt: 5 }, false, ', from "open", before "open", 5'],
])('the explorer describes the range of %j with the bounds %j', (first, bounds, isDescending, text) => {
  const { start, end } = rangeWithin(PREFIX + (first && encodeValue(first, false)), bounds, isDescending)!
  expect(indexRangeText(start, end)).toBe(`an index of lots${text}`)
})

it('the explorer leaves a key that it cannot read as it is', () => {
  expect(parseIndexKey(`${PREFIX}${encodeValue(2n ** 64n + 1n, false)}/`)).toBeUndefined()
  expect(parseIndexKey(`${PREFIX}3${'ab'.repeat(100_000)}x`)).toBeUndefined()
})
