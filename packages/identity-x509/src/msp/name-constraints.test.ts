import { generateKeyPairSync } from 'node:crypto'
import { OctetString } from '@peculiar/asn1-schema'
import { Extension, GeneralName, GeneralSubtree, GeneralSubtrees, NameConstraints } from '@peculiar/asn1-x509'
import { expect, it } from 'vitest'
import { keyedAuthority } from '../../test/support/identity/keyed-authority.fixture.ts'
import { membershipOf, serialized } from '../../test/support/identity/msp.fixture.ts'
import { subjectAltNames } from '../ca/certificate-encoding.ts'
import { bufferOf, toDer } from '../crypto/asn1.ts'
import { Oid } from './certificate.ts'

type Names = readonly Partial<GeneralName>[]

function constraints(permitted: Names, excluded: Names, critical = false): Extension {
  const trees = (names: Names) =>
    names.length === 0 ? undefined : new GeneralSubtrees(names.map((name) => new GeneralSubtree({ base: new GeneralName(name) })))
  const [permittedSubtrees, excludedSubtrees] = [trees(permitted), trees(excluded)]
  const value = new NameConstraints({
    ...(permittedSubtrees && { permittedSubtrees }),
    ...(excludedSubtrees && { excludedSubtrees }),
  })
  return new Extension({ extnID: Oid.NAME_CONSTRAINTS, critical, extnValue: new OctetString(bufferOf(toDer(value))) })
}

const pair = () => generateKeyPairSync('ec', { namedCurve: 'prime256v1' })
const host = (dNSName: string) => ({ dNSName })
const network = (iPAddress: string) => ({ iPAddress })
const [localhost, loopback] = [host('localhost'), network('127.0.0.0/8')]

// The member's names are localhost, peer.org and 127.0.0.1. The expected results are those of a Fabric peer.
it.each<[string, boolean, Names, Names]>([
  ['permits its names', true, [localhost, host('org')], []],
  ['permits one of its names only', false, [localhost], []],
  ['excludes one of its names', false, [], [host('LOCALHOST')]],
  ['excludes other names', true, [], [host('example.com'), host('host'), host('x.localhost'), host('.localhost')]],
  ['excludes all names', false, [], [host('')]],
  ['permits its address', true, [network('10.0.0.0/8'), loopback], []],
  ['permits other addresses', false, [network('10.0.0.0/8')], []],
  ['excludes its address', false, [], [loopback]],
  ['constrains mail addresses', true, [{ rfc822Name: 'a@b.c' }], []],
])('matches Fabric for a CA that %s', (_, trusted, permitted, excluded) => {
  const { certificate, issue } = keyedAuthority(pair(), constraints(permitted, excluded, true))
  const member = serialized({ certificate: issue(pair().publicKey, subjectAltNames(['localhost', 'peer.org', '127.0.0.1'])) })
  const membership = membershipOf({ mspId: 'Org1MSP', roots: [certificate] })
  if (trusted) expect(membership.identity(member).mspId).toBe('Org1MSP')
  else expect(() => membership.identity(member)).toThrow(expect.objectContaining({ code: 'IDENTITY_NOT_TRUSTED' }))
})

it('rejects a member with a host-like common name and no alternative names under constraints', () => {
  const { certificate, issue } = keyedAuthority(pair(), constraints([], [host('example.com')]))
  const member = serialized({ certificate: issue(pair().publicKey) })
  expect(() => membershipOf({ mspId: 'Org1MSP', roots: [certificate] }).identity(member)).toThrow('no unique valid chain')
})

it('rejects malformed constraints and names', () => {
  const garbage = (extnID: string) =>
    new Extension({ extnID, critical: false, extnValue: new OctetString(Uint8Array.of(0x30, 5, 1)) })
  const broken = keyedAuthority(pair(), garbage(Oid.NAME_CONSTRAINTS))
  expect(() => membershipOf({ mspId: 'Org1MSP', roots: [broken.certificate] })).toThrow(
    expect.objectContaining({ code: 'IDENTITY_BAD_MSP_CONFIG' }),
  )
  const { certificate, issue } = keyedAuthority(pair(), constraints([], [localhost]))
  const member = serialized({ certificate: issue(pair().publicKey, garbage(Oid.SUBJECT_ALT_NAME)) })
  expect(() => membershipOf({ mspId: 'Org1MSP', roots: [certificate] }).identity(member)).toThrow(
    expect.objectContaining({ code: 'IDENTITY_NOT_TRUSTED' }),
  )
})
