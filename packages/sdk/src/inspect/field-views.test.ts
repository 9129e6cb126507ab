import fc from 'fast-check'
import { expect, it } from 'vitest'
import { identityView, timeView, valueView } from './field-views.ts'

it('gives any bytes in a form that restores them', () => {
  const bytes = fc.oneof(
    fc.uint8Array(),
    fc.string({ unit: 'binary' }).map((text) => Buffer.from(text)),
  )
  fc.assert(
    fc.property(bytes, (value) => {
      const { text, base64 } = valueView(value)
      expect(text === undefined ? Buffer.from(base64!, 'base64') : Buffer.from(text)).toEqual(Buffer.from(value))
    }),
  )
})

it('cuts text between characters', () => {
  expect(valueView(Buffer.from('aé😀'), 5)).toEqual({ size: 7, text: 'aé', truncated: true })
})

it('treats text with an escape sequence as binary', () => {
  expect(valueView(Buffer.from('\x1b[2J'))).toEqual({ size: 4, base64: 'G1sySg==' })
})

it('gives empty fields for bytes that are not an identity, and no time for an impossible one', () => {
  expect(identityView(Uint8Array.of(0xff))).toEqual({ mspId: '', name: '' })
  expect(timeView({ seconds: 2n ** 62n, nanos: 0 })).toBeUndefined()
})
