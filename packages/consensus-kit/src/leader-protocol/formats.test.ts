import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { decodeMessage, encodeMessage } from './protocol-messages.ts'
import { openBatch, sealBatch } from './sealed-batch.ts'

const GENESIS = new Uint8Array(32).fill(7)
const OTHER_GENESIS = new Uint8Array(32).fill(8)

const bytes = fc.uint8Array({ maxLength: 40 })
const { data } = fc.letrec((tie) => ({
  data: fc.oneof(
    { maxDepth: 3 },
    fc.oneof(bytes, fc.string({ unit: 'binary' }), fc.maxSafeInteger(), fc.boolean(), fc.constant(null)),
    fc.array(tie('data'), { maxLength: 4 }),
    fc.dictionary(fc.oneof(fc.string(), fc.constantFrom('$', '$$', '__proto__', 'toJSON')), tie('data'), { maxKeys: 4 }),
  ),
}))
const batch = fc.record({ term: fc.maxSafeNat(), number: fc.maxSafeNat(), isConfig: fc.boolean(), envelopes: fc.array(bytes) })

/** Makes views and copies of the same bytes compare equal. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return [...value, 'bytes']
  return typeof value === 'object' && value !== null ? Object.entries(value).map(([key, each]) => [key, plain(each)]) : value
}

describe('a message of a protocol', () => {
  const encode = (value: unknown): Uint8Array => encodeMessage(GENESIS, { kind: 'protocol', data: value })

  it('arrives as it was sent, and only on its own chain', () => {
    fc.assert(
      fc.property(data, (value) => {
        expect(plain(decodeMessage(GENESIS, encode(value)))).toEqual(plain({ kind: 'protocol', data: value }))
        expect(decodeMessage(OTHER_GENESIS, encode(value))).toBeUndefined()
      }),
      { numRuns: 500 },
    )
  })

  it.each([[new Map()], [new Date(0)], [Number.NaN], [1n], [() => {}], [[undefined]]])('may not contain %s', (value) => {
    expect(() => encode({ field: value })).toThrow('is not plain data')
  })

  it('is decoded or dropped when it is damaged, without an exception', () => {
    fc.assert(
      fc.property(data, fc.nat(), fc.nat(255), (value, at, byte) => {
        const encoded = encode(value)
        expect(decodeMessage(GENESIS, encoded.subarray(0, at % encoded.length))).toBeUndefined()
        expect(() => decodeMessage(GENESIS, encoded.with(at % encoded.length, byte))).not.toThrow()
      }),
      { numRuns: 1000 },
    )
  })
})

it('a sealed batch opens only unchanged, and on its own chain', () => {
  fc.assert(
    fc.property(batch, fc.nat(), fc.nat(7), (open, at, bit) => {
      const sealed = sealBatch(GENESIS, open)
      const i = at % sealed.length
      expect(plain(openBatch(GENESIS, sealed))).toEqual(plain(open))
      expect(openBatch(OTHER_GENESIS, sealed)).toBeUndefined()
      expect(openBatch(GENESIS, sealed.with(i, sealed[i]! ^ (1 << bit)))).toBeUndefined()
      expect(openBatch(GENESIS, sealed.subarray(0, i))).toBeUndefined()
    }),
  )
})
