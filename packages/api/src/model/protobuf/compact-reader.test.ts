import { types } from 'node:util'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { decodeChaincodeActionPayload, decodeKvRwSet } from '../hot-codec.ts'
import { KVRWSet } from '../messages/kv-rwset.ts'
import { ChaincodeActionPayload } from '../messages/transaction.ts'

const list = <T>(element: fc.Arbitrary<T>) => fc.array(element, { maxLength: 60, size: 'max' })
const key = fc.string({ maxLength: 1 })
const tiny = fc.uint8Array({ maxLength: 1 })

it('a dense read-write set decodes to the same values as with the generic codec', () => {
  const range = fc.oneof(
    fc.record({ rawReads: fc.record({ kvReads: list(fc.record({ key })) }) }),
    fc.record({ readsMerkleHashes: fc.record({ maxLevelHashes: list(tiny) }) }),
  )
  const set = fc.record({
    reads: list(fc.record({ key })),
    writes: list(fc.record({ key, value: tiny })),
    rangeQueriesInfo: fc.array(range, { maxLength: 20 }),
  })
  fc.assert(
    fc.property(set, set, (first, second) => {
      // The lists of a concatenated message continue those of the first.
      const bytes = Buffer.concat([KVRWSet.encode(first), KVRWSet.encode(second)])
      expect(KVRWSet.encode(decodeKvRwSet(bytes))).toEqual(KVRWSet.encode(KVRWSet.decode(bytes)))
    }),
    { numRuns: 40 },
  )
})

it('only a dense list is lazy, and it works like an array', () => {
  const writesOf = (bytes: number) =>
    decodeKvRwSet(
      KVRWSet.encode({ writes: Array.from({ length: 100 }, (_, i) => ({ key: `${i}`, value: new Uint8Array(bytes) })) }),
    ).writes
  expect(types.isProxy(writesOf(20))).toBe(false)
  const writes = writesOf(0)
  expect(types.isProxy(writes)).toBe(true)
  expect([writes.length, writes[99]!.key, writes[100], writes.at(-2)!.key]).toEqual([100, '99', undefined, '98'])
  expect(writes.slice(15, 18).map(({ key }) => key)).toEqual(['15', '16', '17'])
  expect(writes.findLast(({ key }) => key.length === 1)!.key).toBe('9')
  expect(writes.flatMap(({ key }) => key)).toEqual([...writes].map(({ key }) => key))
  expect(() => writes.push(writes[0]!)).toThrow(TypeError)
})

it('every element of a dense list is checked at once, and the protocol limit on their number applies', () => {
  const empty = (count: number) => Buffer.alloc(2 * count, Uint8Array.of(0x1a, 0))
  expect(() => decodeKvRwSet(Buffer.concat([empty(100), Buffer.from('1a030a01ff', 'hex')]))).toThrow(
    expect.objectContaining({ code: 'DECODE_BAD_UTF8' }),
  )
  expect(decodeKvRwSet(empty(1_000_000)).writes).toHaveLength(1_000_000)
  expect(() => decodeKvRwSet(empty(1_000_001))).toThrow(expect.objectContaining({ code: 'DECODE_TOO_MANY' }))
})

it('endorsements are lazy too', () => {
  const bytes = ChaincodeActionPayload.encode({ action: { endorsements: Array(100).fill({}) } })
  expect(types.isProxy(decodeChaincodeActionPayload(bytes).action!.endorsements)).toBe(true)
})
