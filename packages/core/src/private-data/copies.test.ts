import { expect, it } from 'vitest'
import { findCopy } from './copies.ts'

const [OWN, OTHER] = ['_implicit_org_Own', '_implicit_org_Other']
const setOf = (collection: string, hash: number, rest = {}) =>
  ({ namespace: 'cc', collection, hash: Uint8Array.of(hash), isValid: true, ...rest }) as never

it.each([
  ['the same set of a valid transaction', [setOf(OWN, 1), setOf(OTHER, 1)], OWN, true],
  ['another set', [setOf(OWN, 1), setOf(OTHER, 2)], OWN, false],
  ['a transaction without the wanted collection', [setOf(OWN, 1)], OWN, false],
  ['an invalid transaction', [setOf(OWN, 1, { isValid: false }), setOf(OTHER, 1, { isValid: false })], OWN, false],
  ['a declared collection, whose members need not have endorsed', [setOf('deals', 1), setOf(OTHER, 1)], 'deals', false],
  ['another chaincode', [setOf(OWN, 1), setOf(OTHER, 1, { namespace: 'other' })], OWN, false],
])('finds a copy in %s: %#', (_, hashed, held, isFound) => {
  expect(findCopy({ namespace: 'cc', collection: OTHER }, hashed, [setOf(held, 1)]) !== undefined).toBe(isFound)
})
