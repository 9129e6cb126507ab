import fc from 'fast-check'
import { expect, it } from 'vitest'
import { parsePeerAt, peerAt } from './address.ts'

it('parses the name of a peer that is known by its address, whatever its MSP ID is', () => {
  const addresses = fc.record({ host: fc.oneof(fc.domain(), fc.ipV6()), port: fc.nat(65_535) })
  fc.assert(
    fc.property(fc.string({ minLength: 1, unit: 'grapheme' }), addresses, (mspId, address) => {
      expect(parsePeerAt(peerAt(mspId, address))).toEqual({ mspId, address })
    }),
  )
})

it('does not throw for a name with a malformed escape', () => {
  expect(parsePeerAt('host:1@%')?.mspId).toBe('%')
})
