import { compareUtf8 } from '@heddle/api/ledger'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { splitStatePath, statePath, statePathEnd } from './state-path.ts'

const text = fc.string({ unit: fc.constantFrom(...'\0\u0001 !"20a\uffff\u{10000}'), maxLength: 4 })

it('paths can be split again, and sort by namespace and then by key', () => {
  fc.assert(
    fc.property(text, text, text, text, (namespace, key, otherNamespace, otherKey) => {
      const [path, other] = [statePath(namespace, key), statePath(otherNamespace, otherKey)]
      expect(splitStatePath(path)).toEqual({ namespace, key })
      expect(Math.sign(compareUtf8(path, other))).toBe(
        Math.sign(compareUtf8(namespace, otherNamespace) || compareUtf8(key, otherKey)),
      )
      expect(compareUtf8(other, statePathEnd(namespace)) < 0).toBe(compareUtf8(otherNamespace, namespace) <= 0)
    }),
    { numRuns: 1000 },
  )
})
