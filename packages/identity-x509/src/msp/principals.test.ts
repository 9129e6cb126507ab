import type { Identity } from '@heddle/api'
import type { Principal } from '@heddle/api/identity'
import { pemBlock } from '@heddle/api/internal/model/pem'
import {
  CombinedPrincipal,
  MSPIdentityAnonymity,
  MSPPrincipalClassification,
  MSPRole,
  MSPRoleType,
  OrganizationUnit,
  sha256,
} from '@heddle/api/model'
import { describe, expect, it, vi } from 'vitest'
import { enroll, membershipOf, rootAuthority, serialized } from '../../test/support/identity/msp.fixture.ts'
import type { MspDefinition } from '../ca/msp-definition.ts'
import { X509Identity } from './x509-identity.ts'
import { X509Msp } from './x509-msp.ts'

const { ROLE, ORGANIZATION_UNIT, IDENTITY, ANONYMITY, COMBINED } = MSPPrincipalClassification
const ca = rootAuthority('ca.principals')
const org1: MspDefinition = { mspId: 'Org1MSP', roots: [ca.certificate] }

const role = (name: keyof typeof MSPRoleType, mspIdentifier = 'Org1MSP'): Principal => ({
  principalClassification: ROLE,
  principal: MSPRole.encode({ mspIdentifier, role: MSPRoleType[name] }),
})
const roleNames = Object.keys(MSPRoleType) as (keyof typeof MSPRoleType)[]

function rolesOf(definition: MspDefinition, certificate: string): string[] {
  const membership = membershipOf(definition)
  const identity = membership.identity(serialized({ certificate }))
  return roleNames.filter((name) => membership.satisfies(identity, role(name)))
}

describe('roles with NodeOUs', () => {
  it.each(['client', 'peer', 'admin', 'orderer'] as const)('a %s has that role and member, and no other', (kind) => {
    expect(rolesOf(org1, enroll(ca, kind).certificate)).toEqual(
      ['MEMBER', kind.toUpperCase()].sort((a, b) => roleNames.indexOf(a as never) - roleNames.indexOf(b as never)),
    )
  })

  it('an admin may also be listed by certificate', () => {
    const named = enroll(ca, 'client').certificate
    expect(rolesOf({ ...org1, admins: [named] }, named)).toEqual(['MEMBER', 'ADMIN', 'CLIENT'])
  })

  it.each([
    ['no role unit', { client: 'c', peer: 'p', admin: 'a', orderer: 'o' }, []],
    ['two role units', undefined, ['peer']],
    ['one unit twice', undefined, ['client']],
  ])('rejects an identity with %s', (_, nodeOus, organizationalUnits) => {
    const { certificate } = ca.issue({ enrollmentId: `units ${_}`, role: 'client', organizationalUnits })
    const membership = membershipOf({ ...org1, ...(nodeOus === undefined ? {} : { nodeOus }) })
    expect(() => membership.identity(serialized({ certificate }))).toThrow(expect.objectContaining({ code: 'IDENTITY_BAD_ROLE' }))
  })

  it('a unit grants no role if it must be certified by another CA of the MSP', () => {
    const [a, b] = [rootAuthority('ca.a'), rootAuthority('ca.b')]
    const definition: MspDefinition = {
      mspId: 'Org1MSP',
      roots: [a.certificate, b.certificate],
      nodeOus: { client: 'client', peer: 'peer', admin: 'admin', orderer: 'orderer', certifier: a.certificate },
    }
    const membership = membershipOf(definition)
    expect(membership.identity(serialized(enroll(a))).mspId).toBe('Org1MSP')
    expect(() => membership.identity(serialized(enroll(b)))).toThrow(expect.objectContaining({ code: 'IDENTITY_BAD_ROLE' }))
  })
})

describe('roles without NodeOUs', () => {
  const admin = enroll(ca, 'client').certificate
  const definition: MspDefinition = { ...org1, nodeOus: false, admins: [admin] }
  it('only members and the listed admins exist', () => {
    expect(rolesOf(definition, enroll(ca, 'peer').certificate)).toEqual(['MEMBER'])
    expect(rolesOf(definition, admin)).toEqual(['MEMBER', 'ADMIN'])
  })

  it('a required organizational unit must be present and certified by its CA', () => {
    const demanding = membershipOf({
      ...definition,
      admins: [ca.issue({ enrollmentId: 'a', role: 'admin', affiliation: 'trade' }).certificate],
      organizationalUnits: [{ unit: 'trade', certificate: ca.certificate }],
    })
    expect(demanding.identity(serialized(ca.issue({ enrollmentId: 'b', role: 'client', affiliation: 'trade' }))).mspId).toBe(
      'Org1MSP',
    )
    expect(() => demanding.identity(serialized(enroll(ca)))).toThrow(expect.objectContaining({ code: 'IDENTITY_BAD_ROLE' }))
  })
})

describe('principals', () => {
  const membership = membershipOf(org1, { mspId: 'Org2MSP', roots: [rootAuthority('ca.org2').certificate] })
  const enrollment = ca.issue({ enrollmentId: 'carol', role: 'client', affiliation: 'bank' })
  const identity = membership.identity(serialized(enrollment)) as X509Identity
  const satisfied = (principal: Principal, who: Identity = identity): boolean => membership.satisfies(who, principal)
  const of = (principalClassification: number, principal: Uint8Array): Principal => ({ principalClassification, principal })

  it('a role of another MSP is not satisfied', () => {
    expect(satisfied(role('MEMBER', 'Org2MSP'))).toBe(false)
  })

  it('an organizational unit is satisfied by name and certifiers together', () => {
    const unit = (organizationalUnitIdentifier: string, certifiersIdentifier: Uint8Array, mspIdentifier = 'Org1MSP') =>
      of(ORGANIZATION_UNIT, OrganizationUnit.encode({ mspIdentifier, organizationalUnitIdentifier, certifiersIdentifier }))
    expect(satisfied(unit('bank', identity.certifiers))).toBe(true)
    expect(satisfied(unit('carrier', identity.certifiers))).toBe(false)
    expect(satisfied(unit('bank', new Uint8Array(32)))).toBe(false)
    expect(satisfied(unit('bank', identity.certifiers, 'Org2MSP'))).toBe(false)
  })

  // Fabric: msp/mspimpl.go, getCertificationChainIdentifierFromChain.
  it('the certifiers identifier changes when the CA renews its certificate', () => {
    const renewed = ca.renewed()
    const present = membershipOf({ mspId: 'Org1MSP', roots: [renewed.certificate] }).identity(serialized(enrollment))
    const hash = ({ certificate }: { readonly certificate: string }) => Buffer.from(sha256(pemBlock(certificate).bytes))
    expect(hash(renewed).equals((present as X509Identity).certifiers)).toBe(true)
    expect(hash(ca).equals(identity.certifiers)).toBe(true)
  })

  it('an identity is satisfied by its own certificate only', () => {
    expect(satisfied(of(IDENTITY, serialized(enrollment)))).toBe(true)
    expect(satisfied(of(IDENTITY, serialized(enroll(ca))))).toBe(false)
    expect(satisfied(of(IDENTITY, serialized(enrollment, 'Org2MSP')))).toBe(false)
    expect(satisfied(of(IDENTITY, new Uint8Array(3)))).toBe(false)
  })

  it('validates an identity principal only once, regardless of the identity being checked', () => {
    const validated = vi.spyOn(X509Msp.prototype, 'certificateIn')
    const enrollment = enroll(ca)
    const identity = membership.identity(serialized(enrollment))
    const carol = of(IDENTITY, serialized(enrollment))
    const others = [enroll(ca), enroll(ca)].map((other) => membership.identity(serialized(other)))
    expect([...others, identity, ...others].map((who) => satisfied(carol, who))).toEqual([false, false, true, false, false])
    expect(validated).toHaveBeenCalledTimes(1)
    validated.mockRestore()
  })

  it('an X.509 identity is nominal, never anonymous', () => {
    expect(satisfied(of(ANONYMITY, MSPIdentityAnonymity.encode({ anonymityType: 0 })))).toBe(true)
    expect(satisfied(of(ANONYMITY, MSPIdentityAnonymity.encode({ anonymityType: 1 })))).toBe(false)
  })

  it('a combined principal must be non-empty and needs all its parts', () => {
    const combined = (...principals: Principal[]) => of(COMBINED, CombinedPrincipal.encode({ principals }))
    expect(satisfied(combined(role('MEMBER'), role('CLIENT')))).toBe(true)
    expect(satisfied(combined(role('MEMBER'), role('PEER')))).toBe(false)
    expect(satisfied(combined(role('MEMBER'), combined(role('PEER'))))).toBe(false)
    expect(satisfied(combined())).toBe(false)
    let deep = role('MEMBER')
    for (let i = 0; i < 40; i++) deep = combined(deep)
    expect(satisfied(deep)).toBe(false)
  })

  it('no identity satisfies a malformed or unknown principal', () => {
    expect(satisfied(of(ROLE, Uint8Array.of(0xff)))).toBe(false)
    expect(satisfied(of(ROLE, MSPRole.encode({ mspIdentifier: 'Org1MSP', role: 9 })))).toBe(false)
    expect(satisfied(of(9, new Uint8Array(0)))).toBe(false)
  })
})
