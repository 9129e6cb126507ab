import fc from 'fast-check'
import { expect, it } from 'vitest'
import { Envelope } from '../../../model/messages/common.ts'
import { forwardedSubmission } from './rejections.ts'

it('a forwarded envelope has the size of its payload and signature, and is rejected in any encoding but the canonical one', () => {
  const part = fc.uint8Array({ minLength: 1, maxLength: 300, size: 'max' })
  fc.assert(
    fc.property(part, part, fc.nat(), (payload, signature, cut) => {
      const bytes = Envelope.encode({ payload, signature })
      const [front, back] = [Envelope.encode({ payload }), Envelope.encode({ signature })]
      expect(forwardedSubmission(bytes, 3)).toMatchObject({ size: payload.length + signature.length, configSequence: 3 })
      const others = [[back, front], [front, bytes], [bytes, Uint8Array.of(0x18, 5)], [bytes.subarray(0, cut % bytes.length)]]
      for (const parts of others) expect(forwardedSubmission(Buffer.concat(parts), 3)).toBeUndefined()
    }),
  )
})
