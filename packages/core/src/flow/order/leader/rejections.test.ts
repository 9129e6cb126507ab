import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { Envelope } from '../../../model/messages/common.ts'
import { forwardedSubmission } from './rejections.ts'

describe('a forwarded envelope', () => {
  it('has the size of its payload and signature in any encoding', () => {
    const part = fc.uint8Array({ maxLength: 300 })
    fc.assert(
      fc.property(part, part, fc.constantFrom('plain', 'turned', 'twice', 'with more'), (payload, signature, how) => {
        const [front, back] = [
          Envelope.encode({ payload, signature: new Uint8Array(0) }),
          Envelope.encode({ payload: new Uint8Array(0), signature }),
        ]
        const bytes = {
          plain: Envelope.encode({ payload, signature }),
          turned: Buffer.concat([back, front]),
          // The last occurrence of a field wins.
          twice: Buffer.concat([Envelope.encode({ payload: new Uint8Array(7), signature: new Uint8Array(0) }), front, back]),
          'with more': Buffer.concat([front, back, Uint8Array.of(0x18, 5)]),
        }[how]
        const expected = how === 'twice' && payload.length === 0 ? 7 + signature.length : payload.length + signature.length
        expect(forwardedSubmission(bytes, 3)).toMatchObject({ size: expected, configSequence: 3 })
      }),
    )
  })

  it('is rejected if it does not parse', () => {
    const bytes = Envelope.encode({ payload: new Uint8Array(200), signature: new Uint8Array(70) })
    for (const length of [1, 2, 100, 203, 204, 205, bytes.length - 1])
      expect(forwardedSubmission(bytes.subarray(0, length), 0)?.size).toBe(length === 203 ? 200 : undefined)
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 12 }), (any) => {
        let size: number | undefined
        try {
          const { payload, signature } = Envelope.decode(any)
          size = payload.length + signature.length
        } catch {}
        expect(forwardedSubmission(any, 0)?.size).toBe(size)
      }),
      { numRuns: 2000 },
    )
  })
})
