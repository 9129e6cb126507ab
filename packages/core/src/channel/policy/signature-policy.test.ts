import type { Identity } from '@heddle/api'
import type { Role } from '@heddle/api/identity'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { plainIdentity, plainMembership } from '../../../test/support/channel/plain-identity.fixture.ts'
import { chooseSigners } from './choose-signers.ts'
import { type PolicyExpression, type PolicyGate, signaturePolicy } from './policy-expression.ts'
import { parseSignaturePolicy } from './policy-text.ts'
import { compileSignaturePolicy, decodeSignaturePolicy } from './signature-policy.ts'

const compile = (text: string) => compileSignaturePolicy(parseSignaturePolicy(text), plainMembership)
const [a1, a2, admin, b1] = [
  plainIdentity('A', 'peer', '1'),
  plainIdentity('A', 'peer', '2'),
  plainIdentity('A', 'admin', 'root'),
  plainIdentity('B', 'peer', '1'),
] as const

describe('evaluation of a signature policy', () => {
  it('AND needs all rules, OR needs one, and OutOf needs its threshold', () => {
    expect(compile("AND('A.peer', 'B.peer')").evaluate([a1, b1])).toBe(true)
    expect(compile("AND('A.peer', 'B.peer')").evaluate([a1])).toBe(false)
    expect(compile("OR('A.peer', 'B.peer')").evaluate([b1])).toBe(true)
    expect(compile("OR('A.peer', 'B.peer')").evaluate([])).toBe(false)
    expect(compile("OutOf(2, 'A.peer', 'A.peer', 'B.peer')").evaluate([a1, a2])).toBe(true)
  })

  it('a threshold of 0 is always satisfied, and one above the number of rules never', () => {
    expect(compile("OutOf(0, 'A.peer')").evaluate([])).toBe(true)
    expect(compile("OutOf(2, 'A.peer')").evaluate([a1, a2, admin, b1])).toBe(false)
  })

  it('one signature satisfies one principal', () => {
    expect(compile("AND('A.peer', 'A.peer')").evaluate([a1])).toBe(false)
    expect(compile("AND('A.peer', 'A.peer')").evaluate([a1, a2])).toBe(true)
  })

  it('considers the first hundred identities for a policy with twenty thousand rules, and thousands for small policies', () => {
    const crowd = Array.from({ length: 1000 }, (_, i) => plainIdentity('B', 'peer', `${i}`))
    const large = signaturePolicy({ n: 1, rules: [{ mspId: 'A', role: 'peer' }] })
    large.rule!.nOutOf!.rules.push(...Array(19_998).fill({ signedBy: 0, nOutOf: undefined }))
    const policy = compileSignaturePolicy(large, plainMembership)
    expect(policy.evaluate([...crowd.slice(0, 99), a1])).toBe(true)
    expect(policy.evaluate([...crowd.slice(0, 100), a1])).toBe(false)
    expect(compile("OR('A.peer')").evaluate([...crowd, a1])).toBe(true)
  })

  it('an identity that signed twice counts once', () => {
    const again = { ...a1, bytes: Uint8Array.of(1) }
    expect(compile("AND('A.peer', 'A.peer')").evaluate([a1, again])).toBe(false)
    expect(compile("AND('A.peer', 'A.peer')").evaluate([a1, again, a1, a2])).toBe(true)
  })

  it('the same name in two organizations is two identities', () => {
    expect(compile("AND('A.peer', 'B.peer')").evaluate([a1, { ...b1, id: a1.id }])).toBe(true)
  })

  it('is greedy: a principal consumes the first matching identity, even if a later principal needs it', () => {
    const policy = compile("AND('A.member', 'A.admin')")
    expect(policy.evaluate([a1, admin])).toBe(true)
    expect(policy.evaluate([admin, a1])).toBe(false)
  })

  it('a failed gate releases the identities that it consumed', () => {
    expect(compile("AND(OR(AND('A.peer', 'B.admin'), 'B.peer'), 'A.peer')").evaluate([a1, b1])).toBe(true)
  })

  it('a satisfied gate keeps all identities that its rules consumed, even beyond its threshold', () => {
    expect(compile("AND(OR('A.peer', 'B.peer'), 'B.peer')").evaluate([a1, b1])).toBe(false)
  })

  it('checks each identity against each principal only once', () => {
    const asked: string[] = []
    const membership = {
      ...plainMembership,
      satisfies(identity: Identity, principal: Parameters<typeof plainMembership.satisfies>[1]) {
        asked.push(identity.id)
        return plainMembership.satisfies(identity, principal)
      },
    }
    const policy = compileSignaturePolicy(parseSignaturePolicy("OR('A.peer')"), membership)
    for (let i = 0; i < 3; i++) policy.evaluate([b1, a1])
    expect(asked).toEqual([b1.id, a1.id])
  })

  it('a policy with too many identities or rules does not compile', () => {
    const { identities, rule } = parseSignaturePolicy("OR('A.member')")
    const rules = Array.from({ length: 20_000 }, () => ({ signedBy: 0, nOutOf: undefined }))
    for (const envelope of [
      { version: 0, rule, identities: Array(10_001).fill(identities[0]) },
      { version: 0, rule: { signedBy: undefined, nOutOf: { n: 1, rules } }, identities },
    ])
      expect(() => compileSignaturePolicy(envelope, plainMembership)).toThrow(
        expect.objectContaining({ code: 'POLICY_TOO_COMPLEX' }),
      )
  })

  it('a policy that refers to an identity it does not list, or has an empty rule, does not compile', () => {
    const { identities, rule } = parseSignaturePolicy("OR('A.peer', 'B.peer')")
    const empty = { signedBy: undefined, nOutOf: undefined }
    for (const envelope of [
      { version: 0, rule, identities: identities.slice(1) },
      { version: 0, rule: { signedBy: -1, nOutOf: undefined }, identities },
      { version: 0, rule: empty, identities },
      { version: 0, rule: undefined, identities },
      { version: 0, rule: { signedBy: undefined, nOutOf: { n: 0, rules: [empty] } }, identities },
    ]) {
      expect(() => compileSignaturePolicy(envelope, plainMembership)).toThrow(
        expect.objectContaining({ code: 'POLICY_MALFORMED' }),
      )
    }
    expect(() => decodeSignaturePolicy(Uint8Array.of(0xff))).toThrow(expect.objectContaining({ code: 'POLICY_MALFORMED' }))
  })
})

/** A naive model of Fabric's rules, which copies the set of used identities instead of undoing changes. */
function model(
  expression: PolicyExpression,
  identities: readonly Identity[],
  used: ReadonlySet<number>,
): ReadonlySet<number> | undefined {
  if (!('rules' in expression)) {
    const { mspId, role } = expression
    const index = identities.findIndex(
      (each, i) => !used.has(i) && each.mspId === mspId && (role === 'member' || each.id.startsWith(`${role}:`)),
    )
    return index < 0 ? undefined : new Set([...used, index])
  }
  let satisfied = 0
  let now = used
  for (const rule of expression.rules) {
    const after = model(rule, identities, now)
    if (after === undefined) continue
    satisfied++
    now = after
  }
  return satisfied >= expression.n ? now : undefined
}

const role = fc.constantFrom<Role>('member', 'admin', 'peer')
const { gate } = fc.letrec<{ rule: PolicyExpression; gate: PolicyGate }>((tie) => ({
  rule: fc.oneof({ maxDepth: 3, depthIdentifier: 'gate' }, fc.record({ mspId: fc.constantFrom('A', 'B'), role }), tie('gate')),
  gate: fc
    .array(tie('rule'), { minLength: 1, maxLength: 4, depthIdentifier: 'gate' })
    .chain((rules) => fc.integer({ min: 0, max: rules.length + 1 }).map((n) => ({ n, rules }))),
}))
const everybody = ['A', 'B'].flatMap((msp) =>
  (['peer', 'admin'] as const).flatMap((each) => ['1', '2'].map((name) => plainIdentity(msp, each, name))),
)
const signers = fc.array(fc.constantFrom(...everybody), { maxLength: 7 })

describe('evaluation compared with a model', () => {
  it('agrees on every small policy and set of signers', () => {
    fc.assert(
      fc.property(gate, signers, (expression, identities) => {
        const expected = model(expression, [...new Set(identities)], new Set()) !== undefined
        expect(compileSignaturePolicy(signaturePolicy(expression), plainMembership).evaluate(identities)).toBe(expected)
      }),
      { numRuns: 1000 },
    )
  })

  it('chooseSigners returns signers that satisfy the policy, or none if all together do not', () => {
    fc.assert(
      fc.property(gate, (expression) => {
        const policy = compileSignaturePolicy(signaturePolicy(expression), plainMembership)
        const chosen = chooseSigners(policy, everybody)
        expect(policy.evaluate(chosen ?? everybody)).toBe(chosen !== undefined)
      }),
    )
  })

  it('chooseSigners prefers the first signers that suffice', () => {
    const candidates = [a1, a2, b1, admin]
    expect(chooseSigners(compile("AND('A.peer', 'B.peer')"), candidates)).toEqual([a1, b1])
    expect(chooseSigners(compile("OutOf(2, 'A.peer', 'A.peer', 'B.peer')"), candidates)).toEqual([a1, a2])
    expect(chooseSigners(compile("OutOf(0, 'A.peer')"), candidates)).toEqual([])
    expect(chooseSigners(compile("AND('A.peer', 'C.peer')"), candidates)).toBeUndefined()
  })
})
