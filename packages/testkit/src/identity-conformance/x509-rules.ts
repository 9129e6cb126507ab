import assert from 'node:assert/strict'
import { hash, X509Certificate } from 'node:crypto'
import type { IdentityProvider, Principal } from '@heddle/api/identity'
import {
  CombinedPrincipal,
  FabricMSPConfig,
  MSPConfig,
  MSPIdentityAnonymity,
  MSPPrincipalClassification,
  OrganizationUnit,
} from '@heddle/api/model'
import { serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import { MAX_COMBINED_PRINCIPAL_DEPTH, MAX_COMBINED_PRINCIPALS, MAX_IDENTITY_BYTES } from '@heddle/sdk/testing'
import { NotApplicable, type Rule, type Rules } from '../test-api.ts'
import { ED25519_CLIENT, ED25519_ISSUER } from './ed25519-vector.ts'
import type { IdentitySubject } from './subject.ts'
import { authority } from './x509-organizations.ts'

const principal = (kind: keyof typeof MSPPrincipalClassification, bytes: Uint8Array): Principal => ({
  principalClassification: MSPPrincipalClassification[kind],
  principal: bytes,
})

/** Returns a membership whose MSPs A and B share a root, and a client of A. */
function twins(provider: IdentityProvider, keyType: string | undefined) {
  const root = authority('root')
  const configs = ['A', 'B'].map((mspId) => mspConfig({ mspId, roots: [root.certificate] }))
  const { certificate } = root.issue(
    {
      enrollmentId: 'ann',
      role: 'client',
      organizationalUnits: ['sales'],
      attributes: { level: '3' },
    },
    { keyType },
  )
  const membership = provider.createMembership(configs)
  return {
    provider,
    keyType,
    root,
    configs,
    certificate,
    membership,
    identity: membership.identity(serializeIdentity('A', certificate)),
  }
}

const x509 =
  (rule: (subject: ReturnType<typeof twins>) => void): Rule<IdentitySubject> =>
  ({ provider, organizations, keyType }) => {
    if (FabricMSPConfig.decode(MSPConfig.decode(organizations[0]!.mspConfig).config).rootCerts.length === 0)
      throw new NotApplicable('the MSPs have no root certificates')
    rule(twins(provider, keyType))
  }

/** The rules for a provider of X.509 identities. Peers whose providers differ on them would disagree on transactions. */
export const x509Rules: Rules<IdentitySubject> = {
  'an identity has the units, attributes and expiry of its certificate, and one ID in any encoding': x509(
    ({ membership, certificate, identity }) => {
      assert.deepEqual(identity.organizationalUnits.toSorted(), ['client', 'sales'])
      assert.equal(identity.attributes.level, '3')
      assert.equal(identity.expiresAt, Date.parse(new X509Certificate(certificate).validTo))
      assert.equal(membership.identity(serializeIdentity('A', `${certificate}\n\n`)).id, identity.id)
    },
  ),

  'a principal of any kind matches only if each of its fields does': x509(({ root, membership, certificate, identity }) => {
    const matches = (...args: Parameters<typeof principal>): boolean => membership.satisfies(identity, principal(...args))
    const certifiersIdentifier = hash('sha256', new X509Certificate(root.certificate).raw, 'buffer')
    const unit = { mspIdentifier: 'A', organizationalUnitIdentifier: 'sales', certifiersIdentifier }
    const changes = [
      {},
      { mspIdentifier: 'B' },
      { organizationalUnitIdentifier: 'sale' },
      { certifiersIdentifier: new Uint8Array(32) },
    ]
    for (const [i, change] of changes.entries())
      assert.equal(matches('ORGANIZATION_UNIT', OrganizationUnit.encode({ ...unit, ...change })), i === 0, `unit ${i}`)
    for (const mspId of ['A', 'B']) assert.equal(matches('IDENTITY', serializeIdentity(mspId, certificate)), mspId === 'A')
    for (const anonymityType of [0, 1])
      assert.equal(matches('ANONYMITY', MSPIdentityAnonymity.encode({ anonymityType })), anonymityType === 0)
  }),

  'applies the protocol limits to identities and combined principals exactly': x509(({ membership, certificate, identity }) => {
    const padded = (spaces: number): Uint8Array => serializeIdentity('A', certificate + ' '.repeat(spaces))
    const room = 2 * MAX_IDENTITY_BYTES - padded(MAX_IDENTITY_BYTES).length
    const largest = padded(room)
    const { bytes } = membership.identity(largest)
    largest.fill(0)
    assert.ok(Buffer.from(bytes).equals(padded(room)), 'the identity was not copied')
    assert.throws(() => membership.identity(padded(room + 1)), { code: 'IDENTITY_MALFORMED' })
    const anyone = principal('ANONYMITY', new Uint8Array(0))
    const all = (principals: Principal[]): Principal => principal('COMBINED', CombinedPrincipal.encode({ principals }))
    const nested = (depth: number): Principal => (depth === 0 ? anyone : all([nested(depth - 1)]))
    for (const excess of [0, 1])
      for (const each of [
        nested(MAX_COMBINED_PRINCIPAL_DEPTH + excess),
        all(Array(MAX_COMBINED_PRINCIPALS - 1 + excess).fill(anyone)),
      ])
        assert.equal(membership.satisfies(identity, each), excess === 0)
  }),

  'rejects two definitions of one MSP, and an MSP of an unknown type': x509(({ provider, configs }) => {
    const rival = mspConfig({ mspId: 'A', roots: [authority('rival').certificate] })
    for (const bad of [[...configs, rival], [MSPConfig.encode({ ...MSPConfig.decode(rival), type: 77 })]])
      assert.throws(() => provider.createMembership(bad), { code: 'IDENTITY_BAD_MSP_CONFIG' })
  }),

  'each membership follows its own rules on roles and Ed25519 keys': x509(({ provider, keyType, root, configs }) => {
    const all = [...configs, mspConfig({ mspId: 'C', roots: [ED25519_ISSUER] })]
    const orderer = serializeIdentity('A', root.issue({ enrollmentId: 'orderer', role: 'orderer' }, { keyType }).certificate)
    for (const rules of [undefined, { ed25519: true }, { twoRoles: true }, { ed25519: false, twoRoles: false }]) {
      const membership = provider.createMembership(all, rules)
      for (const [bytes, isValid] of [
        [orderer, !rules?.twoRoles],
        // A plugin with a key type of its own need not accept any other.
        ...(keyType === undefined ? [[serializeIdentity('C', ED25519_CLIENT), rules?.ed25519] as const] : []),
      ] as const) {
        if (isValid) membership.identity(bytes)
        else assert.throws(() => membership.identity(bytes), { name: 'IdentityError' }, `under ${JSON.stringify(rules)}`)
      }
    }
  }),
}
