import fc from 'fast-check'
import { expect, it } from 'vitest'
import { encodeValue, type IndexValue, rangeWithin } from './index-keys.ts'

const TYPES = ['object', 'boolean', 'number', 'string']
const value = fc.oneof(
  fc.constant(null),
  fc.boolean(),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.integer({ min: -2, max: 2 }),
  fc.constantFrom(2 ** 53, 2 ** 53 + 2, -(2 ** 53), 2 ** 80, -(2 ** 80), Number.MAX_VALUE, -Number.MAX_VALUE),
  // Around the powers of two, where doubles lie further apart, and beyond the largest double.
  fc
    .tuple(fc.constantFrom(1n, -1n), fc.constantFrom(0n, 53n, 80n, 1024n, 3000n), fc.bigInt(-3n, 3n))
    .map(([sign, power, offset]) => sign * 2n ** power + offset),
  fc.bigInt(),
  fc.string({ unit: 'binary', maxLength: 3 }),
  fc.string({ unit: fc.constantFrom('\0', 'a', 'b'), maxLength: 3 }),
)

const typeOf = (each: IndexValue) => (typeof each === 'bigint' ? 'number' : typeof each)

function compare(a: IndexValue, b: IndexValue): number {
  if (typeOf(a) !== typeOf(b)) return Math.sign(TYPES.indexOf(typeOf(a)) - TYPES.indexOf(typeOf(b)))
  return typeof a === 'string' ? Buffer.compare(Buffer.from(a), Buffer.from(b as string)) : Number(a! > b!) - Number(a! < b!)
}

it('sorts keys of two fields as their values, in both directions', () => {
  fc.assert(
    fc.property(fc.tuple(value, value), fc.tuple(value, value), fc.tuple(fc.boolean(), fc.boolean()), (a, b, descending) => {
      const [keyA, keyB] = [a, b].map((values) => values.map((each, i) => encodeValue(each, descending[i]!)).join(''))
      const [first, second] = a.map((each, i) => (descending[i] ? compare(b[i]!, each) : compare(each, b[i]!)))
      return compare(keyA!, keyB!) === (first || second)
    }),
    { numRuns: 3000 },
  )
})

it('has a key in a range exactly if its value is within the bounds and of their type', () => {
  const HOLDS = { gt: [1], gte: [0, 1], lt: [-1], lte: [-1, 0] }
  const bounds = fc.dictionary(fc.constantFrom('gt', 'gte', 'lt', 'lte'), value, { maxKeys: 2 })
  fc.assert(
    fc.property(value, value, bounds, fc.boolean(), (own, next, given, isDescending) => {
      const { start, end } = rangeWithin('p', given, isDescending)!
      const key = `p${encodeValue(own, isDescending)}${encodeValue(next, true)}/`
      const holds = ([operator, bound]: [string, IndexValue]) =>
        typeOf(own) === typeOf(bound) && HOLDS[operator as 'gt'].includes(compare(own, bound))
      return (key >= start && key < end) === Object.entries(given).every(holds)
    }),
    { numRuns: 5000 },
  )
})

it.each([[{}], [[]], [Number.NaN], ['\ud800']])('cannot hold %j', (bad) => {
  expect(encodeValue(bad, false)).toBeUndefined()
  expect(rangeWithin('', { gt: bad }, false)).toBeUndefined()
})
