import type { SignaturePolicy } from '@heddle/api/model'
import { MSPPrincipalClassification, MSPRole, MSPRoleType, SerializedIdentity } from '@heddle/api/model'
import type { PolicyShape } from '@heddle/core/internal/channel/policy/policy'
import { parseSignaturePolicy } from '@heddle/core/internal/channel/policy/policy-text'
import { compileSignaturePolicy } from '@heddle/core/internal/channel/policy/signature-policy'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { fakeMembership, identityBytes } from '../../../../../core/test/support/endorse/endorsement.fixture.ts'
import { bothOf, combinedPrincipalSets, type PrincipalSet, principalSets } from './principal-sets.ts'

const shape = (text: string): PolicyShape => ({ kind: 'signature', envelope: parseSignaturePolicy(text) })
const names = (sets: readonly PrincipalSet[]): string[] =>
  sets
    .map((set) =>
      set
        .map(({ mspId, principal }) => `${mspId}.${MSPRole.decode(principal.principal).role === MSPRoleType.MEMBER ? 'm' : 'p'}`)
        .sort()
        .join('+'),
    )
    .sort()
const ways = (text: string): string[] => names(principalSets(shape(text)))

describe('principal sets', () => {
  it.each<[string, string[]]>([
    ["OR('A.peer')", ['A.p']],
    ["AND('A.peer','B.peer')", ['A.p+B.p']],
    ["OR('A.peer','B.peer')", ['A.p', 'B.p']],
    ["OutOf(2,'A.peer','B.peer','C.peer')", ['A.p+B.p', 'A.p+C.p', 'B.p+C.p']],
    ["AND('A.peer','A.peer')", ['A.p+A.p']],
    ["OR('A.peer',AND('A.peer','B.peer'))", ['A.p']],
    ["OR('A.member','A.peer')", ['A.m']],
    ["OutOf(3,'A.peer','B.peer')", []],
    ["AND('A.peer','B.peer',OR('C.peer','D.peer'))", ['A.p+B.p+C.p', 'A.p+B.p+D.p']],
    ["OR(AND('A.peer','B.peer'),AND('C.peer','D.peer'))", ['A.p+B.p', 'C.p+D.p']],
  ])('%s: %j', (text, expected) => {
    expect(ways(text)).toEqual(expected)
  })

  it('bounds the effort spent on client-supplied policies', () => {
    const msps = (count: number) => Array.from({ length: count }, (_, i) => `'M${i}.peer'`).join()
    const [one, many] = [shape("OR('M0.peer')"), shape(`OutOf(2,${msps(140)})`)]
    expect(combinedPrincipalSets([many, ...Array(99).fill(one)]).length).toBe(9730)
    expect(() => combinedPrincipalSets(Array(100).fill(many))).toThrow(/too many ways/)
    const several = combinedPrincipalSets([
      shape(`OutOf(8,${msps(15)})`),
      ...Array.from({ length: 15 }, (_, i) => shape(`OR('M${i}.peer')`)),
    ])
    expect(several.map((set) => set.length)).toEqual([15])
  })

  it('reads a large principal once however many rules name it, and charges for rules and certificates', () => {
    const identity = (idBytes: Uint8Array) => ({
      principalClassification: MSPPrincipalClassification.IDENTITY,
      principal: SerializedIdentity.encode({ mspid: 'A', idBytes }),
    })
    const anyOf = (count: number, identities: ReturnType<typeof identity>[]): PolicyShape => {
      const rules = Array.from({ length: count }, (_, i) => ({ signedBy: i % identities.length, nOutOf: undefined }))
      return { kind: 'signature', envelope: { version: 0, identities, rule: { signedBy: undefined, nOutOf: { n: 1, rules } } } }
    }
    const large = [identity(new Uint8Array(500_000))]
    expect(principalSets(anyOf(1000, large)).map((set) => set.map(({ id }) => id.length))).toEqual([[66]])
    expect(() => principalSets(anyOf(9000, large))).toThrow(/limited to \d+ steps/)
    const certificates = Array.from({ length: 100 }, (_, i) => identity(Uint8Array.of(i)))
    expect(() => principalSets(anyOf(100, certificates))).toThrow(/limited to \d+ steps/)
  })

  it('combines a threshold of the sub-policies of an implicit meta policy', () => {
    const deps = ['A', 'B', 'C'].map((msp) => shape(`OR('${msp}.peer')`))
    const majority: PolicyShape = { kind: 'implicit-meta', rule: 'MAJORITY', subPolicy: 'Endorsement', threshold: 2, parts: deps }
    expect(names(principalSets(majority))).toEqual(['A.p+B.p', 'A.p+C.p', 'B.p+C.p'])
    expect(principalSets({ kind: 'reject', reason: '' })).toEqual([])
  })

  it('counts an endorser that satisfies two policies once, as the stricter principal', () => {
    const both = (a: string, b: string) => names(bothOf(principalSets(shape(a)), principalSets(shape(b))))
    expect(both("OR('A.peer')", "OR('B.peer')")).toEqual(['A.p+B.p'])
    expect(both("OR('A.member')", "OR('A.peer')")).toEqual(['A.p'])
    expect(both("OR('A.peer')", "OR('A.member')")).toEqual(['A.p'])
    expect(both("AND('A.member','A.peer')", "OR('A.peer')")).toEqual(['A.m+A.p'])
    expect(both("OR('A.peer','B.peer')", "OR('A.peer')")).toEqual(['A.p'])
    expect(both("AND('A.peer','B.peer')", "OR('B.peer','C.peer')")).toEqual(['A.p+B.p'])
  })

  it('rejects a policy with too many combinations or endorsers before enumerating them', () => {
    const many = Array.from({ length: 30 }, (_, i) => `'M${i}.peer'`).join(',')
    expect(() => principalSets(shape(`OutOf(15,${many})`))).toThrow(/more than 10000 ways/)
    const all = Array.from({ length: 65 }, (_, i) => `'M${i}.peer'`).join(',')
    expect(() => principalSets(shape(`AND(${all})`))).toThrow(/more than 64 endorsers/)
    expect(principalSets(shape(`AND(${many})`))).toHaveLength(1)
    const nested = `OutOf(5,${Array.from({ length: 5 }, () => `OR(${many})`).join(',')})`
    expect(() => principalSets(shape(nested))).toThrow(/more than 10000 ways/)
  })

  it('returns exactly the minimal satisfying sets for a policy that names each principal once', () => {
    const msps = ['A', 'B', 'C', 'D', 'E']
    const rule = (indices: readonly number[]): fc.Arbitrary<SignaturePolicy> => {
      if (indices.length === 1) return fc.constant({ signedBy: indices[0]!, nOutOf: undefined })
      return fc
        .integer({ min: 1, max: indices.length - 1 })
        .chain((at) =>
          fc
            .tuple(rule(indices.slice(0, at)), rule(indices.slice(at)), fc.integer({ min: 1, max: 2 }))
            .map(([left, right, n]): SignaturePolicy => ({ signedBy: undefined, nOutOf: { n, rules: [left, right] } })),
        )
    }
    const membership = fakeMembership(msps)
    const identities = msps.map((mspIdentifier) => ({
      principalClassification: MSPPrincipalClassification.ROLE,
      principal: MSPRole.encode({ mspIdentifier, role: MSPRoleType.MEMBER }),
    }))
    fc.assert(
      fc.property(rule([0, 1, 2, 3, 4]), (root) => {
        const envelope = { version: 0, rule: root, identities }
        const policy = compileSignaturePolicy(envelope, membership)
        const sets = principalSets({ kind: 'signature', envelope }).map((set) => set.map(({ mspId }) => mspId))
        for (let bits = 0; bits < 32; bits++) {
          const chosen = msps.filter((_, i) => (bits >> i) % 2 === 1)
          const satisfied = policy.evaluate(chosen.map((msp) => membership.identity(identityBytes(msp))))
          expect(sets.some((set) => set.every((msp) => chosen.includes(msp)))).toBe(satisfied)
        }
        for (const set of sets) expect(new Set(set).size).toBe(set.length)
      }),
    )
  })
})
