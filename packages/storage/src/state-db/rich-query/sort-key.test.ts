import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { compareJson } from './collation.ts'
import type { Json } from './json.ts'
import { sortKey } from './sort-key.ts'

/** Cases, accents, expansions, contractions, ignorable characters, and the extremes of the collation. */
const TRICKY = [
  ...'aAbBzZsSlL019 _-.~\t\0\x7féÉeEßæ½ªａŀ·иИйЙ\u0306\u0301\u0323ıİiIσςΣกเแ\u0e4d\u0e33कि\u094d\u09c7\u09be中文가각ᄀあアｱー😀\u200b\ufdfa\ufffd\ufffe\uffff\ue000',
  '\ud800',
]
const textOf = (unit: fc.Arbitrary<string>): fc.Arbitrary<string> => fc.string({ unit, maxLength: 4 })
const text = fc.oneof(
  textOf(fc.constantFrom(...TRICKY)),
  textOf(fc.constantFrom(...'aAáÁbB\0')),
  textOf(fc.constantFrom(...'иИй\u0306ßsS')),
  fc.string({ unit: 'binary-ascii', maxLength: 3 }),
  fc.string({ unit: 'binary', maxLength: 2 }),
)

function expectOrdered(values: Json[]): void {
  const keyed = values.sort(compareJson).map((value) => ({ value, ...sortKey(value) }))
  const wrong = keyed.slice(1).flatMap((next, i) => {
    const previous = keyed[i]!
    const order = Buffer.compare(Buffer.from(previous.bytes), Buffer.from(next.bytes))
    const isPrefix = order !== 0 && previous.bytes.every((byte, at) => byte === next.bytes[at])
    const isRight =
      compareJson(previous.value, next.value) === 0
        ? order === 0
        : order < 0 || (order === 0 && !previous.isExact && !next.isExact)
    return isRight && !isPrefix ? [] : [[previous.value, next.value]]
  })
  expect(wrong).toEqual([])
}

describe('sort keys', () => {
  it('follow the collation for values of every type', () => {
    const numbers = fc.oneof(fc.double({ noNaN: true }), fc.integer({ min: -3, max: 3 }))
    expectOrdered([
      -0,
      0,
      ...(fc.sample(fc.oneof(numbers, text, fc.jsonValue({ maxDepth: 1 })), { numRuns: 5000, seed: 1 }) as Json[]),
    ])
  })

  it('follow the collation where long texts are cut off', () => {
    const stems = fc.constantFrom('x'.repeat(178), 'x'.repeat(179), 'ж'.repeat(59), 'ß'.repeat(89))
    const long = fc.tuple(stems, text).map((parts) => parts.join(''))
    expectOrdered(fc.sample(long, { numRuns: 400, seed: 2 }))
    expect(sortKey('ж'.repeat(100_000)).bytes.length).toBeLessThan(212)
  })

  it('tell apart ordinary identifiers and names', () => {
    for (const name of ['', 'Tom', 'asset_42', '2024-01-31T10:00:00Z', 'f'.repeat(128), 'Москва', '北京'])
      expect(sortKey(name).isExact, name).toBe(true)
    expect(sortKey('José').bytes).not.toEqual(sortKey('Josué').bytes)
    expect(sortKey('서울').bytes).not.toEqual(sortKey('서산').bytes)
  })
})
