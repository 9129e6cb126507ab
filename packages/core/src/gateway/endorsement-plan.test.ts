import type { Identity } from '@heddle/api'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { plainIdentity, plainMembership } from '../../test/support/channel/plain-identity.fixture.ts'
import type { Policy } from '../channel/policy/policy.ts'
import { parseSignaturePolicy } from '../channel/policy/policy-text.ts'
import { compileSignaturePolicy } from '../channel/policy/signature-policy.ts'
import { type Candidate, planEndorsers } from './endorsement-plan.ts'

const candidate = (name: string): Candidate =>
  ({ endpoint: { node: name, mspId: name }, identity: { id: name, mspId: name } as Identity }) as Candidate
const names = (set: readonly Candidate[] | undefined) => set?.map(({ endpoint }) => endpoint.node)

/** Returns a policy that is satisfied by all members of any one of the sets. */
const anyOf = (...sets: string[][]): Policy => ({
  evaluate: (identities) => sets.some((set) => set.every((name) => identities.some(({ id }) => id === name))),
  reachedLimit: () => undefined,
  shape: { kind: 'reject', reason: 'not asked' },
})
const all = ['a', 'b', 'c', 'd'].map(candidate)

describe('planEndorsers', () => {
  it('chooses the smallest set and prefers earlier candidates', () => {
    expect(names(planEndorsers([anyOf(['a', 'b'], ['d'])], all))).toEqual(['d'])
    expect(names(planEndorsers([anyOf(['c', 'd'], ['a', 'b'])], all))).toEqual(['a', 'b'])
  })

  it('satisfies every policy', () => {
    expect(names(planEndorsers([anyOf(['a', 'b']), anyOf(['c'])], all))).toEqual(['a', 'b', 'c'])
  })

  it('returns undefined if no set satisfies the policies', () => {
    expect(planEndorsers([anyOf(['x'])], all)).toBeUndefined()
  })

  it('omits an endorser whose signature would make the policy fail', () => {
    const peers = ['C', 'A', 'B'].map((mspId) => ({ ...candidate(mspId), identity: plainIdentity(mspId, 'peer') }))
    // With all three, the inner gate consumes A's signature, and the outer gate lacks it.
    const text = "AND(OR('C.peer', AND('A.peer', 'B.peer')), 'A.peer')"
    const policy = compileSignaturePolicy(parseSignaturePolicy(text), plainMembership)
    expect(policy.evaluate(peers.map(({ identity }) => identity))).toBe(false)
    expect(names(planEndorsers([policy], peers))).toEqual(['C', 'A'])
  })

  it('finds a minimal set among many candidates', () => {
    const many = Array.from({ length: 40 }, (_, i) => candidate(`p${i}`))
    const wanted = Array.from({ length: 20 }, (_, i) => `p${i * 2}`)
    expect(names(planEndorsers([anyOf(wanted)], many))).toEqual(wanted)
  })

  it('agrees with an exhaustive search', () => {
    const set = fc.subarray(['a', 'b', 'c', 'd'], { minLength: 1 })
    fc.assert(
      fc.property(fc.array(set, { minLength: 1, maxLength: 4 }), (sets) => {
        const plan = planEndorsers([anyOf(...sets)], all)
        expect(plan?.length).toBe(Math.min(...sets.map(({ length }) => length)))
        expect(anyOf(...sets).evaluate(plan!.map(({ identity }) => identity))).toBe(true)
      }),
    )
  })
})
