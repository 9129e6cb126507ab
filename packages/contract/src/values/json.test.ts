import fc from 'fast-check'
import { expect, it } from 'vitest'
import { decodeReason, encodeReason } from '../errors.ts'
import { packEvents, unpackEvents } from '../events.ts'
import { canonicalJson, parseJson } from './json.ts'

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
  for (const value of [Number.NaN, 10n ** 1000n, new Date(0), new Map(), Buffer.alloc(1), [undefined], Array(1), () => {}, cycle])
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

it('keeps bigints at any position, beside strings that look like them', () => {
  const leaf = fc.oneof(
    fc.bigInt(),
    fc.bigInt().map(String),
    fc.constantFrom('  "1"', '\\', '":  "1', ' ', 10n ** 1000n - 1n),
    json,
  )
  const key = fc.constantFrom('a', '1', '__proto__', '  "2"')
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof({ maxDepth: 3 }, leaf, fc.array(tie('tree'), { maxLength: 3 }), fc.dictionary(key, tie('tree'))),
  }))
  fc.assert(fc.property(tree, (value) => void expect(parseJson(canonicalJson(value))).toEqual(value)))
  expect(JSON.parse(canonicalJson({ amount: -(2n ** 70n) }))).toEqual({ amount: '-1180591620717411303424' })
})

it.each([
  '{"$bigint":"1"}',
  '{"a": "1"}',
  '{\n  "a":  "1"\n}',
  '{ "a":  "1"}',
  '{  "1":"2"}',
  '["a  ","1"]',
  '[  "1",  "a"]',
  '[9007199254740993,1.123456789012345678]',
  `[  "${'9'.repeat(1001)}"]`,
])('reads JSON that it has not written as any parser does (%#)', (text) => {
  expect(parseJson(text)).toEqual(JSON.parse(text))
})
