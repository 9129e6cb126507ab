import { finish } from '@heddle/api/internal/model/steps'
import { sortUtf8 } from '@heddle/api/internal/model/utf8'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { UpdateBatch } from './update-batch.ts'

const version = { blockNumber: 1, txNumber: 0 }

it('returns keys in byte order after any sequence of updates', () => {
  fc.assert(
    fc.property(fc.array(fc.array(fc.string({ maxLength: 3 }), { maxLength: 20 })), (rounds) => {
      const updates = new UpdateBatch()
      const keys = new Set<string>()
      for (const round of rounds) {
        for (const key of round) {
          updates.set('cc', key, undefined, undefined, version)
          keys.add(key)
        }
        expect(finish(updates.sortedKeys('cc'))).toEqual(sortUtf8([...keys]))
      }
    }),
  )
})

it('sorts more keys than it sorts at once', () => {
  const updates = new UpdateBatch()
  const keys = Array.from({ length: 5_000 }, (_, i) => (i < 2_500 ? `a${10_000 + i}` : `${Math.imul(i, 0x9e3779b1)}\u{10000}`))
  for (const key of keys) updates.set('cc', key, undefined, undefined, version)
  expect(finish(updates.sortedKeys('cc'))).toEqual(sortUtf8(keys))
})
