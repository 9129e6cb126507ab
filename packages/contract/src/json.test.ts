import fc from 'fast-check'
import { expect, it } from 'vitest'
import { decodeReason, encodeReason } from './errors.ts'
import { packEvents, unpackEvents } from './events.ts'
import { canonicalJson } from './json.ts'

const json = fc.json({ maxDepth: 4, stringUnit: 'binary' }).map((text): unknown => JSON.parse(text))
const reversed = (_: string, value: unknown) =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).reverse())
    : value

it('keeps every JSON value, and ignores the order of properties', () => {
  fc.assert(
    fc.property(json, (value) => {
      const text = canonicalJson(value)
      expect(JSON.parse(text)).toEqual(value)
      expect(canonicalJson(JSON.parse(text, reversed))).toBe(text)
    }),
  )
  expect(canonicalJson({ b: -0, 9: 1e21, 10: 'é', a: undefined })).toBe('{"10":"é","9":1e+21,"b":0}')
})

it('refuses what JSON would change', () => {
  const cycle: unknown[] = []
  cycle.push(cycle)
  for (const value of [Number.NaN, 1n, new Date(0), new Map(), Buffer.alloc(1), [undefined], Array(1), () => {}, cycle])
    expect(() => canonicalJson({ value })).toThrow('cannot be written as JSON')
})

it('decodes the errors and events that it encodes', () => {
  fc.assert(
    fc.property(fc.array(json, { minLength: 1 }), (values) => {
      expect(decodeReason(encodeReason('A', canonicalJson(values[0])))).toEqual({ name: 'A', data: values[0] })
      const packed = packEvents(values.map((value) => ({ name: 'a', json: canonicalJson(value) })))
      expect(unpackEvents(packed)).toEqual(values.map((payload) => ({ name: 'a', payload })))
    }),
  )
})
