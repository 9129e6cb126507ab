import fc from 'fast-check'
import { expect, it } from 'vitest'
import { mayBeJson } from './json.ts'

it('takes all JSON for what may be JSON', () => {
  const space = fc.constantFrom('', ' ', '\r\n\t')
  const json = fc.oneof(fc.json(), fc.constantFrom('-0', '1E+5', '-1.5e-3', 'true', 'false', 'null'))
  fc.assert(fc.property(space, json, space, (...parts) => mayBeJson(parts.join(''))))
})

it.each(['', 'key1', '1st', 'nullable', '-x', '12 apples'])('knows that %j is not JSON', (text) => {
  expect(mayBeJson(text)).toBe(false)
})
