import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { parseSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import { expect, it } from 'vitest'
import { implies } from './implication.ts'

const shape = (text: string): PolicyShape => ({ kind: 'signature', envelope: parseSignaturePolicy(text) })

it.each([
  ["AND('A.peer', 'B.peer')", "OR('A.peer', 'B.peer')"],
  ["OR('A.peer')", "OR('A.member')"],
  ["OR('A.member')", "OR('A.member', 'B.member')"],
  ["AND('A.peer', 'C.peer')", "OutOf(2, 'A.peer', 'B.peer', 'C.peer')"],
])('%s implies %s, but not the reverse', (stronger, weaker) => {
  expect([implies(shape(stronger), shape(weaker)), implies(shape(weaker), shape(stronger))]).toEqual([true, false])
})

it('compares a signature policy with a majority of organizations', () => {
  const parts = ['A', 'B', 'C'].map((each) => shape(`OR('${each}.peer')`))
  const majority: PolicyShape = { kind: 'implicit-meta', rule: 'MAJORITY', subPolicy: 'Endorsement', threshold: 2, parts }
  expect(implies(shape("AND('A.peer', 'B.peer')"), majority)).toBe(true)
  expect(implies(shape("OR('A.peer')"), majority)).toBe(false)
})

it('claims nothing about a policy with too many principals to try', () => {
  const large = shape(`AND(${Array.from({ length: 40 }, (_, i) => `'O${i}.peer'`)})`)
  expect(implies(large, large)).toBe(false)
})
