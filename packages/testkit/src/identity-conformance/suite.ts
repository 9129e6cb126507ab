import assert from 'node:assert/strict'
import type { Identity, Membership, Principal, Role } from '@heddle/api/identity'
import { CombinedPrincipal, MSPPrincipalClassification, MSPRole, MSPRoleType, SerializedIdentity } from '@heddle/api/model'
import { boundHooks } from '../backend.ts'
import { hasCode } from '../has-code.ts'
import { NotTested, registerSuite, type SuiteOptions, type TestApi } from '../test-api.ts'
import { changeRules } from './changes.ts'
import { costRules } from './cost-rules.ts'
import { formatRules } from './format-rules.ts'
import type { IdentitySubject, TestMember } from './subject.ts'
import { untrustedCodes } from './x509-organizations.ts'
import { x509Rules } from './x509-rules.ts'

/** The options of {@link identityConformance}. */
export interface IdentitySuite extends SuiteOptions {
  readonly name: string
  create(): Promise<IdentitySubject> | IdentitySubject
  /** The plugin's `verifies` capability: false for a simulation provider that accepts every signature. Default: true. */
  readonly verifies?: boolean
}

const DATA = Uint8Array.from(Buffer.from('what was signed'))
const ROLES: readonly Role[] = ['member', 'admin', 'client', 'peer', 'orderer']

const fullMembership = ({ provider, organizations }: IdentitySubject): Membership =>
  provider.createMembership(organizations.map(({ mspConfig }) => mspConfig))

const membersOf = ({ organizations }: IdentitySubject): (TestMember & { mspId: string })[] =>
  organizations.flatMap(({ mspId, members }) => members.map((member) => ({ ...member, mspId })))

function role(mspId: string, name: Role): Principal {
  const number = MSPRoleType[name.toUpperCase() as keyof typeof MSPRoleType]
  const principal = MSPRole.encode({ mspIdentifier: mspId, role: number })
  return { principalClassification: MSPPrincipalClassification.ROLE, principal }
}

const itself = (identity: Uint8Array): Principal => ({
  principalClassification: MSPPrincipalClassification.IDENTITY,
  principal: identity,
})

async function signed(subject: IdentitySubject, member: TestMember, data = DATA): Promise<Uint8Array> {
  return subject.provider.signer(member.identity, member.privateKey).sign(data)
}

const tests: Record<string, (subject: IdentitySubject) => Promise<void> | void> = {
  'a membership lists its MSP IDs': (subject) => {
    assert.deepEqual([...fullMembership(subject).mspIds].sort(), subject.organizations.map(({ mspId }) => mspId).sort())
    assert.deepEqual([...subject.provider.createMembership([]).mspIds], [])
    assert.equal(fullMembership(subject).closedMsps?.size ?? 0, 0, 'an MSP with members is reported as closed')
  },

  'resolves every member with its MSP ID, bytes and public key': (subject) => {
    const membership = fullMembership(subject)
    for (const member of membersOf(subject)) {
      const identity = membership.identity(member.identity)
      assert.equal(identity.mspId, member.mspId)
      assert.deepEqual(Buffer.from(identity.bytes), Buffer.from(member.identity))
      assert.deepEqual(Buffer.from(identity.publicKey.raw), Buffer.from(subject.provider.keyOf(member.identity)!.raw))
      assert.ok(identity.expiresAt > 0)
      assert.ok(Array.isArray(identity.organizationalUnits))
      assert.equal(typeof identity.attributes, 'object')
    }
  },

  'gives each identity a stable and unique ID': (subject) => {
    const membership = fullMembership(subject)
    const ids = membersOf(subject).map(({ identity }) => membership.identity(identity).id)
    assert.equal(new Set(ids).size, ids.length)
    assert.deepEqual(
      membersOf(subject).map(({ identity }) => fullMembership(subject).identity(Uint8Array.from(identity)).id),
      ids,
    )
  },

  'rejects an identity of an unknown MSP': (subject) => {
    const [first, second] = subject.organizations
    const membership = subject.provider.createMembership([first!.mspConfig])
    assert.throws(() => membership.identity(second!.members[0]!.identity), hasCode('IDENTITY_UNKNOWN_MSP'))
    membership.identity(first!.members[0]!.identity)
  },

  'rejects an identity that claims another MSP ID': (subject) => {
    const [first, second] = subject.organizations
    const { idBytes } = SerializedIdentity.decode(first!.members[0]!.identity)
    const forged = SerializedIdentity.encode({ mspid: second!.mspId, idBytes })
    assert.throws(() => fullMembership(subject).identity(forged), { name: 'IdentityError' })
  },

  'rejects a malformed identity and returns no key for it': (subject) => {
    const membership = fullMembership(subject)
    const { mspId, members } = subject.organizations[0]!
    const { idBytes } = SerializedIdentity.decode(members[0]!.identity)
    const garbage: readonly Uint8Array[] = [
      Uint8Array.of(0xff, 0xff, 0xff),
      new Uint8Array(1000).fill(0x0a),
      SerializedIdentity.encode({ mspid: mspId, idBytes: new Uint8Array(0) }),
      SerializedIdentity.encode({ mspid: mspId, idBytes: Uint8Array.of(1, 2, 3) }),
      SerializedIdentity.encode({ mspid: mspId, idBytes: idBytes.subarray(0, idBytes.length >> 1) }),
      SerializedIdentity.encode({ mspid: mspId, idBytes: new Uint8Array(200_000).fill(65) }),
    ]
    for (const bytes of garbage) {
      assert.throws(() => membership.identity(bytes), { name: 'IdentityError' })
      assert.equal(subject.provider.keyOf(bytes), undefined)
    }
    assert.throws(() => membership.identity(new Uint8Array(0)), hasCode('IDENTITY_MALFORMED', 'IDENTITY_UNKNOWN_MSP'))
  },

  'rejects each untrusted identity with its code, also when repeated': (subject) => {
    const membership = fullMembership(subject)
    if (subject.refused.length === 0) throw new NotTested('no untrusted identity was given')
    for (const { what, identity, code } of subject.refused) {
      for (let i = 0; i < 2; i++) {
        assert.throws(
          () => membership.identity(Uint8Array.from(identity)),
          (error) => hasCode(...(code === 'IDENTITY_NOT_TRUSTED' ? untrustedCodes(subject) : [code]))(error),
          what,
        )
      }
    }
  },

  'accepts an expired identity and reports its expiry time': (subject) => {
    if (subject.expired === undefined) throw new NotTested('no expired identity was given')
    const { expiresAt } = fullMembership(subject).identity(subject.expired.identity)
    const others = membersOf(subject).map(({ identity }) => fullMembership(subject).identity(identity).expiresAt)
    assert.ok(others.every((end) => end > expiresAt))
    for (const { identity } of [subject.expired, ...membersOf(subject)]) {
      const { validity, expiresAt: end } = fullMembership(subject).identity(identity)
      assert.ok(validity === undefined || validity.until <= end, 'the validity must end no later than the certificate')
    }
  },

  'a role principal matches exactly the identities with that role': (subject) => {
    const membership = fullMembership(subject)
    for (const member of membersOf(subject)) {
      const identity = membership.identity(member.identity)
      for (const { mspId } of subject.organizations) {
        for (const name of ROLES) {
          const expected = mspId === member.mspId && member.roles.includes(name)
          assert.equal(
            membership.satisfies(identity, role(mspId, name)),
            expected,
            `${member.roles.join()} as ${name} of ${mspId}`,
          )
        }
      }
    }
  },

  'an identity principal matches only that identity': (subject) => {
    const membership = fullMembership(subject)
    const all = membersOf(subject)
    for (const member of all) {
      const satisfied = all.filter(({ identity }) => membership.satisfies(membership.identity(identity), itself(member.identity)))
      assert.deepEqual(satisfied, [member])
    }
  },

  'a combined principal requires all of its principals': (subject) => {
    const membership = fullMembership(subject)
    const { mspId, identity: bytes } = membersOf(subject)[0]!
    const identity = membership.identity(bytes)
    const other = subject.organizations.find((organization) => organization.mspId !== mspId)!
    const combined = (...principals: Principal[]): Principal => ({
      principalClassification: MSPPrincipalClassification.COMBINED,
      principal: CombinedPrincipal.encode({ principals }),
    })
    assert.equal(membership.satisfies(identity, combined(role(mspId, 'member'), itself(bytes))), true)
    assert.equal(membership.satisfies(identity, combined(role(mspId, 'member'), role(other.mspId, 'member'))), false)
    assert.equal(membership.satisfies(identity, combined()), false)
  },

  'a malformed principal matches no identity and does not throw': (subject) => {
    const membership = fullMembership(subject)
    const identity = membership.identity(subject.organizations[0]!.members[0]!.identity)
    const unreadable: readonly Principal[] = [
      { principalClassification: MSPPrincipalClassification.ROLE, principal: Uint8Array.of(0xff, 0xff) },
      { principalClassification: MSPPrincipalClassification.IDENTITY, principal: Uint8Array.of(0xff) },
      { principalClassification: MSPPrincipalClassification.COMBINED, principal: Uint8Array.of(0xff) },
      // This principal is above the protocol's limit of 100 MiB for a message.
      { principalClassification: MSPPrincipalClassification.ROLE, principal: new Uint8Array(101 << 20) },
      { principalClassification: 77, principal: new Uint8Array(0) },
      { principalClassification: -1, principal: identity.bytes },
      role('', 'member'),
      // A shift by these numbers wraps around.
      ...[-32, 5, 32].map((number) => ({
        principalClassification: MSPPrincipalClassification.ROLE,
        principal: MSPRole.encode({ mspIdentifier: identity.mspId, role: number }),
      })),
    ]
    for (const principal of unreadable) assert.equal(membership.satisfies(identity, principal), false)
  },

  'creating a membership does not affect earlier ones': (subject) => {
    const [first, second] = subject.organizations
    const before = fullMembership(subject)
    const after = subject.provider.createMembership([first!.mspConfig])
    const { identity } = second!.members[0]!
    assert.equal(before.identity(identity).mspId, second!.mspId)
    assert.throws(() => after.identity(identity), hasCode('IDENTITY_UNKNOWN_MSP'))
    assert.equal(before.identity(identity).mspId, second!.mspId)
  },

  'deduplicates identical MSP configs': (subject) => {
    const { mspConfig, mspId, members } = subject.organizations[0]!
    const membership = subject.provider.createMembership([mspConfig, Uint8Array.from(mspConfig)])
    assert.deepEqual([...membership.mspIds], [mspId])
    membership.identity(members[0]!.identity)
  },

  'rejects a malformed MSP config': (subject) => {
    const { mspConfig } = subject.organizations[0]!
    for (const bytes of [Uint8Array.of(0xff, 0xff), mspConfig.subarray(0, mspConfig.length >> 1)])
      assert.throws(() => subject.provider.createMembership([bytes]), hasCode('IDENTITY_BAD_MSP_CONFIG'))
  },

  'copies an identity out of its input buffer': (subject) => {
    const membership = fullMembership(subject)
    const { identity: bytes } = membersOf(subject)[0]!
    const buffer = new Uint8Array(bytes.length + 20)
    buffer.set(bytes, 10)
    const identity = membership.identity(buffer.subarray(10, 10 + bytes.length))
    const key = subject.provider.keyOf(buffer.subarray(10, 10 + bytes.length))
    buffer.fill(0)
    assert.deepEqual(Buffer.from(identity.bytes), Buffer.from(bytes))
    assert.deepEqual(Buffer.from(key!.raw), Buffer.from(identity.publicKey.raw))
  },

  'a signer creates valid signatures for its identity': async (subject) => {
    for (const member of membersOf(subject)) {
      const signer = subject.provider.signer(member.identity, member.privateKey)
      assert.equal(signer.mspId, member.mspId)
      assert.deepEqual(Buffer.from(signer.identity), Buffer.from(member.identity))
      const key = subject.provider.keyOf(member.identity)!
      const verdicts = await subject.provider.verifyAll([{ key, data: DATA, signature: await signer.sign(DATA) }])
      assert.deepEqual([...verdicts], [true])
    }
    assert.deepEqual([...(await subject.provider.verifyAll([]))], [])
  },

  'rejects signatures over other data, by other keys or malformed, with results in order': async (subject) => {
    const [one, other] = membersOf(subject)
    const key = subject.provider.keyOf(one!.identity)!
    const signature = await signed(subject, one!)
    const items = [
      { key, data: DATA, signature },
      { key, data: Uint8Array.of(...DATA, 0), signature },
      { key, data: DATA, signature: await signed(subject, other!) },
      { key, data: DATA, signature },
      { key, data: DATA, signature: new Uint8Array(0) },
      { key, data: DATA, signature: signature.subarray(1) },
      // Trailing bytes are not tested: Fabric's MSP ignores them, so each provider may decide.
      { key, data: DATA, signature: signature.subarray(0, -1) },
      { key: subject.provider.keyOf(other!.identity)!, data: DATA, signature },
      { key, data: DATA, signature },
    ]
    const verdicts = await subject.provider.verifyAll(items)
    assert.deepEqual([...verdicts], [true, false, false, true, false, false, false, false, true])
  },

  'rejects a private key that does not match the identity': (subject) => {
    const [one, other] = membersOf(subject)
    assert.throws(
      () => subject.provider.signer(one!.identity, other!.privateKey),
      (error) => typeof (error as { code?: unknown }).code === 'string',
    )
    assert.throws(
      () => subject.provider.signer(one!.identity, Uint8Array.of(1)),
      (error) => typeof (error as { code?: unknown }).code === 'string',
    )
  },

  'does not modify a returned identity in later calls': (subject) => {
    const membership = fullMembership(subject)
    const { identity: bytes } = membersOf(subject)[0]!
    const identity: Identity = membership.identity(bytes)
    const seen = { mspId: identity.mspId, id: identity.id, expiresAt: identity.expiresAt }
    for (const member of membersOf(subject)) membership.identity(member.identity)
    assert.deepEqual({ mspId: identity.mspId, id: identity.id, expiresAt: identity.expiresAt }, seen)
    assert.equal(membership.identity(bytes).id, seen.id)
  },
}

const ONLY_WHERE_VERIFIED = [
  'during an outage signing and verifying fail with a temporary error, and never with a wrong verdict',
  'rejects signatures over other data, by other keys or malformed, with results in order',
  'rejects a private key that does not match the identity',
  'verdicts stay correct in large, repeated and concurrent batches',
  'signs with ECDSA in DER with low S, and rejects high S, as Fabric does',
  'a signature is canonical, and nothing else that anyone can make of it both verifies and is canonical',
  'the signatures of transactions hold for their own message and key only, in any format and whatever was verified before',
]

/** Registers the conformance tests of an identity provider: membership, roles, rejections and signatures. */
export function identityConformance(api: TestApi, suite: IdentitySuite): void {
  const skips = [...(suite.skips ?? [])]
  if (suite.verifies === false)
    for (const test of ONLY_WHERE_VERIFIED) skips.push({ test, reason: 'the provider does not verify signatures' })
  registerSuite<IdentitySubject>(
    api,
    {
      name: `IdentityProvider: ${suite.name}`,
      rules: { ...tests, ...x509Rules, ...changeRules, ...costRules, ...formatRules },
      create: () => suite.create(),
      dispose: (subject) => subject.dispose(),
      features: (subject) => ({ ...boundHooks(subject), externalKeys: subject.provider.generateKey }),
    },
    { ...suite, skips },
  )
}
