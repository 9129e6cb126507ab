import { generateKeyPairSync, verify as nodeVerify } from 'node:crypto'
import { toLowS } from '@heddle/api/identity'
import { isLowS } from '@heddle/api/internal/model/der-signature'
import { serializeIdentity } from '@heddle/api/internal/model/messages/identities'
import { ORDER } from '@heddle/api/internal/model/p256'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { utf8Bytes } from '@heddle/api/ledger'
import { MSPConfig, MSPPrincipalClassification, MSPRole, MSPRoleType } from '@heddle/api/model'
import { describe, expect, it } from 'vitest'
import { bitString, contentOf, elementsOf, sequence, unsignedInteger } from '../../test/support/crypto/der.fixture.ts'
import { authority, member } from '../../test/support/identity/hand-made.fixture.ts'
import { keyedAuthority } from '../../test/support/identity/keyed-authority.fixture.ts'
import { enroll, membershipOf, provider, rootAuthority, serialized } from '../../test/support/identity/msp.fixture.ts'
import { FIXTURE_NOW, seededAuthority } from '../../test/support/pki/ca/seeded-authority.fixture.ts'
import { CertificateAuthority } from '../ca/certificate-authority.ts'
import { basicConstraints, encodeCertificate, encodeName } from '../ca/certificate-encoding.ts'
import { mspConfig } from '../ca/msp-definition.ts'
import { newSigningKey } from '../ca/signing-key.ts'
import { parseCertificate } from './certificate.ts'
import { ORDERS } from './certificate-signature.ts'
import type { X509Identity } from './x509-identity.ts'

const root = rootAuthority()
const org1 = { mspId: 'Org1MSP', roots: [root.certificate] }
const day = 24 * 3_600_000

const rejection = (code: string) => expect.objectContaining({ code })

/** Returns the certificate with its signature switched between high and low S. */
function withNegatedS(pem: string): string {
  const [tbs, algorithm, bits] = elementsOf(pemBlock(pem).bytes) as [Uint8Array, Uint8Array, Uint8Array]
  const [r, low] = elementsOf(contentOf(bits).subarray(1)) as [Uint8Array, Uint8Array]
  const s = BigInt(`0x${Buffer.from(contentOf(low)).toString('hex')}`)
  const other = (BigInt(`0x${Buffer.from(ORDER).toString('hex')}`) - s).toString(16).padStart(64, '0')
  const turned = sequence(r, unsignedInteger(Buffer.from(other, 'hex')))
  return encodePem('CERTIFICATE', sequence(tbs, algorithm, bitString(turned)))
}

describe('an identity', () => {
  it('issued by the root is valid, with its role, units and attributes', () => {
    const enrollment = root.issue({
      enrollmentId: 'alice',
      role: 'client',
      affiliation: 'org1.trade',
      attributes: { limit: '1000' },
    })
    const identity = membershipOf(org1).identity(serialized(enrollment))
    expect(identity).toMatchObject({ mspId: 'Org1MSP', organizationalUnits: ['client', 'org1', 'trade'] })
    expect(identity.attributes).toEqual({
      limit: '1000',
      'hf.Affiliation': 'org1.trade',
      'hf.EnrollmentID': 'alice',
      'hf.Type': 'client',
    })
    expect(identity.publicKey).toBe(provider.keyOf(serialized(enrollment)))
  })

  it('has a validity that ends with that of its CA, although the CA has certified it for longer', () => {
    const top = authority({ name: 'root' })
    const middle = authority({ until: '300101000000Z' }, top)
    const membership = membershipOf({
      mspId: 'Org1MSP',
      roots: [top.certificate],
      intermediates: [middle.certificate],
      nodeOus: { client: 'client', peer: 'peer', admin: 'admin' },
    })
    const { validity, expiresAt } = membership.identity(serializeIdentity('Org1MSP', member(middle).certificate))
    expect([validity, expiresAt]).toEqual([{ from: Date.UTC(2020, 0), until: Date.UTC(2030, 0) }, Date.UTC(2049, 0)])
  })

  it('is cached, and so is the data of a rejection', () => {
    const membership = membershipOf(org1)
    const bytes = serialized(enroll(root))
    expect(membership.identity(Uint8Array.from(bytes))).toBe(membership.identity(bytes))
    const bad = serialized(enroll(rootAuthority('other')))
    const caught = (): unknown => {
      try {
        return membership.identity(bad)
      } catch (error) {
        return (error as { data: unknown }).data
      }
    }
    expect(caught()).toMatchObject({ mspId: 'Org1MSP' })
    expect(caught()).toBe(caught())
  })

  it('has the same ID for high-S and low-S forms of its certificate', () => {
    const { certificate } = enroll(root)
    const turned = withNegatedS(certificate)
    const membership = membershipOf(org1)
    expect(isLowS(parseCertificate(pemBlock(turned).bytes).signature)).toBe(false)
    const identity = membership.identity(serialized({ certificate: turned }))
    expect(identity.id).toBe(membership.identity(serialized({ certificate })).id)
    expect(identity.bytes).toEqual(serialized({ certificate: turned }))
    const forms = [certificate, turned].map((each) => serialized({ certificate: each }))
    for (const signer of forms)
      for (const principal of forms)
        expect(membership.satisfies(membership.identity(signer), { principalClassification: 2, principal })).toBe(true)
  })

  it('of an MSP outside the channel is rejected', () => {
    expect(() => membershipOf(org1).identity(serialized(enroll(root), 'Org9MSP'))).toThrow(rejection('IDENTITY_UNKNOWN_MSP'))
  })

  it('with a self-signed certificate is rejected', () => {
    const own = CertificateAuthority.createRoot({ commonName: 'mallory' }, seededAuthority('mallory'))
    expect(() => membershipOf(org1).identity(serialized(enroll(own)))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
    expect(() => membershipOf(org1).identity(serialized(own))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
  })

  it('from another CA with the same name is rejected', () => {
    const impostor = rootAuthority('ca.org1', seededAuthority('another key'))
    expect(() => membershipOf(org1).identity(serialized(enroll(impostor)))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
  })

  it('with a CA certificate is rejected, including the root', () => {
    expect(() => membershipOf(org1).identity(serialized(root))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
  })

  it('with a modified certificate is rejected', () => {
    const { bytes } = pemBlock(enroll(root).certificate)
    const altered = Uint8Array.from(bytes)
    altered[20] = altered[20]! ^ 1
    const certificate = encodePem('CERTIFICATE', altered)
    expect(() => membershipOf(org1).identity(serialized({ certificate }))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
  })

  it('that has expired is still valid: expiry is checked at ingress, using expiresAt', () => {
    const expired = root.issue({ enrollmentId: 'expired', role: 'client' }, { notBefore: FIXTURE_NOW, lifetime: day })
    const identity = membershipOf(org1).identity(serialized(expired))
    expect(identity.expiresAt).toBe(FIXTURE_NOW + day)
  })

  it('that is not yet valid is accepted, as in Fabric, because clocks differ', () => {
    const early = root.issue({ enrollmentId: 'early', role: 'client' }, { notBefore: FIXTURE_NOW + day })
    expect(membershipOf(org1).identity(serialized(early)).expiresAt).toBeGreaterThan(FIXTURE_NOW + day)
  })

  it('whose validity starts after its CA expired is rejected', () => {
    const short = CertificateAuthority.createRoot({ commonName: 'short', lifetime: day }, seededAuthority('short'))
    const key = newSigningKey()
    const late = encodeCertificate(
      {
        serialNumber: Uint8Array.of(1),
        issuer: encodeName({ commonName: 'short' }),
        subject: encodeName({ commonName: 'late', organizationalUnits: ['client'] }),
        notBefore: FIXTURE_NOW + 2 * day,
        notAfter: FIXTURE_NOW + 3 * day,
        publicKey: key.publicKey,
        extensions: [basicConstraints(false)],
      },
      key,
    )
    const membership = membershipOf({ mspId: 'Org1MSP', roots: [short.certificate] })
    const certificate = encodePem('CERTIFICATE', late)
    expect(() => membership.identity(serialized({ certificate }))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
  })

  it.each([
    ['nothing', new Uint8Array(0), 'IDENTITY_UNKNOWN_MSP'],
    ['invalid protobuf', Uint8Array.of(0xff, 0xff, 0xff), 'IDENTITY_MALFORMED'],
    ['no PEM', serializeIdentity('Org1MSP', 'certificate'), 'IDENTITY_MALFORMED'],
    ['truncated PEM', serializeIdentity('Org1MSP', root.certificate.slice(0, 300)), 'IDENTITY_MALFORMED'],
    [
      'PEM with something else inside',
      serializeIdentity('Org1MSP', encodePem('CERTIFICATE', utf8Bytes('x'))),
      'IDENTITY_MALFORMED',
    ],
    ['an empty certificate', serializeIdentity('Org1MSP', ''), 'IDENTITY_MALFORMED'],
    ['a megabyte', serializeIdentity('Org1MSP', 'x'.repeat(1 << 20)), 'IDENTITY_MALFORMED'],
  ])('that is %s is rejected', (_, bytes, code) => {
    expect(() => membershipOf(org1).identity(bytes)).toThrow(rejection(code))
    expect(provider.keyOf(bytes)).toBeUndefined()
  })
})

/** The index of the key among the elements of a certificate's signed part. */
const KEY = 6

describe('a key type that Fabric does not support for members', () => {
  const foreign = (publicSpki: Buffer): string => {
    // The key is replaced after signing, which works because the key is checked before the chain.
    const [tbs, algorithm, signature] = elementsOf(pemBlock(enroll(root).certificate).bytes) as [
      Uint8Array,
      Uint8Array,
      Uint8Array,
    ]
    return encodePem('CERTIFICATE', sequence(sequence(...elementsOf(tbs).with(KEY, publicSpki)), algorithm, signature))
  }

  it.each([
    ['secp256k1', generateKeyPairSync('ec', { namedCurve: 'secp256k1' }).publicKey],
    ['RSA', generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey],
  ])('is rejected: %s', (_, key) => {
    const certificate = foreign(key.export({ format: 'der', type: 'spki' }))
    expect(() => membershipOf(org1).identity(serialized({ certificate }))).toThrow(rejection('IDENTITY_UNSUPPORTED_KEY'))
    expect(provider.keyOf(serialized({ certificate }))).toBeUndefined()
  })

  it.each([
    ['P-384', 'secp384r1', '1.3.132.0.34'],
    ['P-521', 'secp521r1', '1.3.132.0.35'],
  ])('is allowed for a CA: %s with P-256 members', (_, namedCurve, curve) => {
    const pair = generateKeyPairSync('ec', { namedCurve })
    const { certificate, issue } = keyedAuthority(pair)
    const member = generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).publicKey
    const membership = membershipOf({ mspId: 'Org1MSP', roots: [certificate] })

    // Its signatures are normalized to low S as well. Half of them are high, so one appears quickly.
    const half = ORDERS[curve]! / 2n
    const sOf = (signature: Uint8Array) => BigInt(`0x${Buffer.from(contentOf(elementsOf(signature)[1]!)).toString('hex')}`)
    for (let turned = 0; turned < 3; ) {
      const made = issue(member)
      if (sOf(parseCertificate(pemBlock(made).bytes).signature) > half) turned++
      const { tbs, signature } = (membership.identity(serialized({ certificate: made })) as X509Identity).certificate
      expect(sOf(signature) <= half).toBe(true)
      expect(nodeVerify('sha256', tbs, pair.publicKey, signature)).toBe(true)
    }
  })
})

describe('below the channel capability V1_4_3', () => {
  const listed = enroll(root)
  const membership = provider.createMembership([mspConfig({ ...org1, admins: [listed.certificate] })], { twoRoles: true })
  const is = (enrollment: { readonly certificate: string }, role: number) =>
    membership.satisfies(membership.identity(serialized(enrollment)), {
      principalClassification: MSPPrincipalClassification.ROLE,
      principal: MSPRole.encode({ mspIdentifier: 'Org1MSP', role }),
    })

  it('NodeOUs distinguish only clients and peers', () => {
    expect(is(enroll(root, 'peer'), MSPRoleType.PEER)).toBe(true)
    expect(is(enroll(root, 'peer'), MSPRoleType.CLIENT)).toBe(false)
    for (const role of ['admin', 'orderer'] as const) {
      expect(() => membership.identity(serialized(enroll(root, role)))).toThrow(rejection('IDENTITY_BAD_ROLE'))
    }
  })

  it('only listed certificates are admins, and the list may be empty', () => {
    expect([listed, enroll(root)].map((each) => is(each, MSPRoleType.ADMIN))).toEqual([true, false])
    expect(() => provider.createMembership([mspConfig(org1)], { twoRoles: true })).not.toThrow()
  })
})

describe('revocation', () => {
  it('by the root takes effect with the config that contains the list', () => {
    const ca = rootAuthority('ca.revoking')
    const [kept, revoked] = [enroll(ca), enroll(ca)]
    ca.revoke(revoked.certificate)
    const before = membershipOf({ mspId: 'Org1MSP', roots: [ca.certificate] })
    expect(before.identity(serialized(revoked)).mspId).toBe('Org1MSP')
    const after = membershipOf({ mspId: 'Org1MSP', roots: [ca.certificate], revocationLists: [ca.revocationList()] })
    expect(() => after.identity(serialized(revoked))).toThrow(rejection('IDENTITY_REVOKED'))
    expect(after.identity(serialized(kept)).mspId).toBe('Org1MSP')
  })

  it('by an intermediate CA applies to its own members', () => {
    const ca = rootAuthority('ca.above')
    const inter = ca.createIntermediate({ commonName: 'inter' })
    const member = enroll(inter)
    inter.revoke(member.serialNumber)
    const definition = { mspId: 'Org1MSP', roots: [ca.certificate], intermediates: [inter.certificate] }
    expect(membershipOf(definition).identity(serialized(member)).mspId).toBe('Org1MSP')
    const after = membershipOf({ ...definition, revocationLists: [inter.revocationList()] })
    expect(() => after.identity(serialized(member))).toThrow(rejection('IDENTITY_REVOKED'))
  })

  it('by a list that the CA did not sign is ignored', () => {
    const ca = rootAuthority('ca.genuine')
    const member = enroll(ca)
    ca.revoke(member.serialNumber)
    const { bytes } = pemBlock(ca.revocationList())
    const forged = Uint8Array.from(bytes)
    forged[forged.length - 1] = forged.at(-1)! ^ 1
    const membership = membershipOf({
      mspId: 'Org1MSP',
      roots: [ca.certificate],
      revocationLists: [encodePem('X509 CRL', forged)],
    })
    expect(membership.identity(serialized(member)).mspId).toBe('Org1MSP')
  })
})

it('a revocation list that does not identify its issuer makes the MSP reject every identity, as in Fabric', () => {
  const ca = rootAuthority('ca.nameless')
  const member = serialized(enroll(ca))
  const [tbs, ...rest] = elementsOf(pemBlock(ca.revocationList()).bytes) as [Uint8Array, ...Uint8Array[]]
  // Remove the extensions, which come last. OpenSSL omits them by default.
  const nameless = encodePem('X509 CRL', sequence(sequence(...elementsOf(tbs).slice(0, -1)), ...rest))
  const definition = { mspId: 'Org1MSP', roots: [ca.certificate], revocationLists: [ca.revocationList()] }
  const open = membershipOf(definition)
  expect(open.identity(member).mspId).toBe('Org1MSP')
  expect(open.closedMsps?.size).toBe(0)
  const closed = membershipOf({ ...definition, revocationLists: [ca.revocationList(), nameless] })
  expect(() => closed.identity(member)).toThrow(rejection('IDENTITY_BAD_MSP_CONFIG'))
  expect(closed.closedMsps?.get('Org1MSP')).toMatch(/revocation list 1 .* no authority key identifier/)
})

describe('intermediate CAs', () => {
  const top = rootAuthority('ca.top')
  const lower = top.createIntermediate({ commonName: 'ca.lower' })
  const definition = { mspId: 'Org1MSP', roots: [top.certificate], intermediates: [lower.certificate] }

  it('issue member certificates, which their root then may not', () => {
    const membership = membershipOf(definition)
    expect(membership.identity(serialized(enroll(lower))).mspId).toBe('Org1MSP')
    expect(() => membership.identity(serialized(enroll(top)))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
  })

  it('that the MSP does not list cannot issue member certificates', () => {
    const membership = membershipOf({ mspId: 'Org1MSP', roots: [top.certificate] })
    expect(() => membership.identity(serialized(enroll(lower)))).toThrow(rejection('IDENTITY_NOT_TRUSTED'))
  })

  it('in high-S form give the same chains', () => {
    const turned = { ...definition, roots: [withNegatedS(top.certificate)], intermediates: [withNegatedS(lower.certificate)] }
    const bytes = serialized(enroll(lower))
    expect(membershipOf(turned).identity(bytes).id).toBe(membershipOf(definition).identity(bytes).id)
  })

  it('and roots may be listed twice', () => {
    const twice = {
      ...definition,
      roots: [top.certificate, top.certificate],
      intermediates: [lower.certificate, lower.certificate],
    }
    expect(membershipOf(twice).identity(serialized(enroll(lower))).mspId).toBe('Org1MSP')
  })

  it('may be listed together with their root, as in a full chain file', () => {
    const whole = { ...definition, intermediates: [lower.certificate, withNegatedS(top.certificate)] }
    const bytes = serialized(enroll(lower))
    expect(membershipOf(whole).identity(bytes).id).toBe(membershipOf(definition).identity(bytes).id)
  })

  it('may not issue further CAs unless their path length allows it', () => {
    expect(() => lower.createIntermediate({ commonName: 'third' })).toThrow(rejection('CA_PATH_LENGTH'))
  })
})

describe('an MSP config is rejected', () => {
  const inter = root.createIntermediate({ commonName: 'revoked inter' })
  const revoking = rootAuthority('ca.revokes-inter')
  const gone = revoking.createIntermediate({ commonName: 'gone' })
  revoking.revoke(gone.certificate)
  it.each([
    ['without an identifier', { ...org1, mspId: '' }],
    ['without roots', { ...org1, roots: [] }],
    ['with a root that is not a certificate', { ...org1, roots: ['nonsense'] }],
    ['with a root that is not a CA', { ...org1, roots: [enroll(root).certificate] }],
    ['with an intermediate as root', { ...org1, roots: [inter.certificate] }],
    [
      'with an intermediate of another root',
      { ...org1, roots: [rootAuthority('x').certificate], intermediates: [inter.certificate] },
    ],
    ['with a member as intermediate', { ...org1, intermediates: [enroll(root).certificate] }],
    [
      'with a revoked intermediate',
      {
        mspId: 'M',
        roots: [revoking.certificate],
        intermediates: [gone.certificate],
        revocationLists: [revoking.revocationList()],
      },
    ],
    [
      'with a revoked intermediate for TLS',
      {
        ...org1,
        tlsRoots: [revoking.certificate],
        tlsIntermediates: [gone.certificate],
        revocationLists: [revoking.revocationList()],
      },
    ],
    ['with a malformed revocation list', { ...org1, revocationLists: ['nonsense'] }],
    ['without administrators and without NodeOUs', { ...org1, nodeOus: false as const }],
    ['with an admin from another CA', { ...org1, nodeOus: false as const, admins: [enroll(rootAuthority('y')).certificate] }],
    ['with an administrator whose unit is peer', { ...org1, admins: [enroll(root, 'peer').certificate] }],
    [
      'with a unit certified by an unknown CA',
      { ...org1, nodeOus: { client: 'client', admin: 'admin', certifier: rootAuthority('z').certificate } },
    ],
    ['with a TLS root that is not a CA', { ...org1, tlsRoots: [enroll(root).certificate] }],
  ])('%s', (_, definition) => {
    expect(() => membershipOf(definition)).toThrow(rejection('IDENTITY_BAD_MSP_CONFIG'))
  })

  it('if it has another type, cannot be decoded, or has two conflicting definitions', () => {
    const idemix = MSPConfig.encode({ type: 1, config: new Uint8Array(0) })
    for (const configs of [
      [idemix],
      [Uint8Array.of(0xff)],
      [mspConfig(org1), mspConfig({ ...org1, roots: [rootAuthority('w').certificate] })],
    ])
      expect(() => provider.createMembership(configs)).toThrow(rejection('IDENTITY_BAD_MSP_CONFIG'))
    expect(provider.createMembership([mspConfig(org1), mspConfig(org1)]).mspIds).toEqual(['Org1MSP'])
  })
})

it('a signer’s signatures verify with its identity, and a mismatched key is rejected', async () => {
  const [mine, other] = [enroll(root), enroll(root)]
  const keyOf = (enrollment: typeof mine): Uint8Array => pemBlock(enrollment.privateKey!).bytes
  const signer = provider.signer(serialized(mine), keyOf(mine))
  const data = utf8Bytes('hello')
  const signature = await signer.sign(data)
  expect(toLowS(signature)).toEqual(signature)
  const key = provider.keyOf(signer.identity)!
  expect(
    await provider.verifyAll([
      { key, data, signature },
      { key, data: utf8Bytes('bye'), signature },
    ]),
  ).toEqual([true, false])
  expect(() => provider.signer(serialized(mine), keyOf(other))).toThrow(rejection('CRYPTO_BAD_KEY'))
})
