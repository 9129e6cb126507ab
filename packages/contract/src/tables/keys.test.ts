import fc from 'fast-check'
import * as v from 'valibot'
import { expect, it } from 'vitest'
import * as z from 'zod'
import { integerIn, keyPart, keysWith } from './keys.ts'

const integer = fc.oneof(
  fc.bigInt(),
  fc
    .tuple(fc.constantFrom(1n, -1n), fc.constantFrom(0n, 1n, 16n, 17n, 999n), fc.bigInt(-2n, 2n))
    .map(([sign, power, offset]) => sign * 10n ** power + offset),
)

it('sorts the keys of bigints by value, and reads them back', () => {
  fc.assert(
    fc.property(integer, integer, (a, b) => `${keyPart(a)}\0` < `${keyPart(b)}\0` === a < b && integerIn(keyPart(a)!) === a),
    { numRuns: 2000 },
  )
  expect([7n, -5n, 10n ** 16n, 10n ** 1000n].map(keyPart)).toEqual([
    keyPart(7),
    '-99984:-5',
    'n0017:10000000000000000',
    undefined,
  ])
})

it.each([
  [z.object({ id: z.bigint() }), [7n, -7n, 2n ** 53n + 1n, 2n ** 200n]],
  [z.object({ id: z.coerce.bigint() }), [7n, -7n, 2n ** 53n + 1n, 2n ** 200n]],
  [v.object({ id: v.bigint() }), [7n, -7n, 2n ** 200n]],
  [z.object({ id: z.bigint().min(100n) }), [7n]],
  [z.object({ id: z.int() }), [7]],
  [z.object({ id: z.string() }), [keyPart(7n), keyPart(-7n), keyPart(2n ** 200n)]],
])('gives the key of a deleted record the type of its field (%#)', async (value, ids) => {
  for (const id of ids) expect(await keysWith({ key: ['id'], value }, [keyPart(id)!])).toEqual([{ id }])
})
