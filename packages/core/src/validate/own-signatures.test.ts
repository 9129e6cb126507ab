import { expect, it } from 'vitest'
import { OwnSignatures } from './own-signatures.ts'

it('does not depend on the buffer that a message was part of', () => {
  const [own, slab, signature] = [new OwnSignatures(), Uint8Array.of(1, 2, 3), Uint8Array.of(9)]
  own.remember(slab.subarray(0, 2), signature)
  slab.buffer.transfer()
  expect(own.recognize(Uint8Array.of(1), Uint8Array.of(2), signature)).toBe(true)
})
