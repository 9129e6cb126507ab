import assert from 'node:assert/strict'
import { createECDH, createPrivateKey, createPublicKey, hash, type KeyObject, sign, verify } from 'node:crypto'
import type { KeyReference } from '@heddle/api/identity'
import { FabricMSPConfig, MSPConfig, MSPPrincipalClassification, MSPRole, MSPRoleType } from '@heddle/api/model'
import { duringOutage, retrying } from '../backend.ts'
import { N } from '../crypto-conformance/curve.ts'
import { graceOf } from '../faults/grace.ts'
import { RandomData } from '../random-data.ts'
import { NotApplicable, NotTested, needs, type Rules } from '../test-api.ts'
import type { IdentitySubject, TestMember } from './subject.ts'

/** The DER of a SubjectPublicKeyInfo up to its point (RFC 5480). */
const P256_SPKI_PREFIX = Buffer.from('3059301306072a8648ce3d020106082a8648ce3d030107034200', 'hex')

const parse = (mspConfig: Uint8Array): FabricMSPConfig => FabricMSPConfig.decode(MSPConfig.decode(mspConfig).config)

function edited(mspConfig: Uint8Array, changes: Partial<FabricMSPConfig>): Uint8Array {
  return MSPConfig.encode({ ...MSPConfig.decode(mspConfig), config: FabricMSPConfig.encode({ ...parse(mspConfig), ...changes }) })
}

function p256Key({ privateKey }: TestMember): KeyObject {
  try {
    const key = createPrivateKey({ key: Buffer.from(privateKey), format: 'der', type: 'pkcs8' })
    if (key.asymmetricKeyDetails?.namedCurve === 'prime256v1') return key
  } catch {
    // The provider has its own key format.
  }
  throw new NotApplicable('the members have no P-256 keys')
}

/** Returns whether S is in the lower half of the group order. The signature is SEQUENCE { INTEGER r, INTEGER s }. */
const isLowS = (der: Uint8Array): boolean => BigInt(`0x${Buffer.from(der.subarray(6 + der[3]!)).toString('hex')}`) <= N / 2n

/** The rules about config changes, repeated use and outages, which are where caches and remote signers go wrong. */
export const changeRules: Rules<IdentitySubject> = {
  'a revocation takes effect in the next membership, and only there': ({ provider, organizations, refused }) => {
    const revoked = refused.find(({ code }) => code === 'IDENTITY_REVOKED')
    const configs = organizations.map(({ mspConfig }) => mspConfig)
    if (revoked === undefined || configs.every((each) => parse(each).revocationList.length === 0))
      throw new NotTested('no identity is on a revocation list')
    const before = provider.createMembership(configs.map((each) => edited(each, { revocationList: [] })))
    before.identity(revoked.identity)
    const after = provider.createMembership(configs)
    assert.throws(() => after.identity(revoked.identity), { code: 'IDENTITY_REVOKED' }, 'a revoked identity was accepted')
    // Blocks that precede the revocation are still validated under the earlier membership.
    before.identity(revoked.identity)
  },

  'replacing the root certificate of an MSP ends the trust in its members': ({ provider, organizations }) => {
    const [first, second] = organizations
    if (parse(first!.mspConfig).rootCerts.length === 0) throw new NotApplicable('the MSPs have no root certificates')
    const { identity } = first!.members[0]!
    provider.createMembership([first!.mspConfig]).identity(identity)
    const replaced = provider.createMembership([edited(second!.mspConfig, { name: first!.mspId })])
    assert.throws(() => replaced.identity(identity), { name: 'IdentityError' }, 'a member of the old root was accepted')
  },

  'a role that the next membership takes away no longer satisfies a principal': ({ provider, organizations }) => {
    const { mspId, mspConfig, members } = organizations[0]!
    const client = members.find(({ roles }) => roles.includes('client'))
    const units = parse(mspConfig).fabricNodeOus
    if (client === undefined || units?.enable !== true) throw new NotApplicable('the MSPs have no node OUs')
    const swapped = { ...units, clientOuIdentifier: units.peerOuIdentifier, peerOuIdentifier: units.clientOuIdentifier }
    const principal = MSPRole.encode({ mspIdentifier: mspId, role: MSPRoleType.CLIENT })
    const verdicts = [mspConfig, edited(mspConfig, { fabricNodeOus: swapped })].map((config) => {
      const membership = provider.createMembership([config])
      return membership.satisfies(membership.identity(client.identity), {
        principalClassification: MSPPrincipalClassification.ROLE,
        principal,
      })
    })
    assert.deepEqual(verdicts, [true, false])
  },

  'verdicts stay correct in large, repeated and concurrent batches': async ({ provider, organizations }) => {
    const random = new RandomData('verdicts')
    const members = organizations.flatMap((each) => each.members)
    const signers = members.map(({ identity, privateKey }) => provider.signer(identity, privateKey))
    const valid = await Promise.all(
      Array.from({ length: 24 }, async (_, i) => {
        // Key services limit the size of a message, typically to 4 KiB.
        const data = random.bytes(i === 0 ? 1 << 20 : 1 + random.below(8000))
        const signer = signers[i % signers.length]!
        return { key: provider.keyOf(signer.identity)!, data, signature: await signer.sign(data) }
      }),
    )
    assert.ok((await provider.verifyAll(valid)).every(Boolean), 'a valid signature was rejected')
    const batch = async (): Promise<void> => {
      const expected = Array.from({ length: 130 }, () => random.below(3) !== 0)
      const items = expected.map((isValid, i) => {
        const item = valid[i % valid.length]!
        if (isValid) return item
        if (i % 2 === 1) return { ...item, key: valid[(i + 1) % valid.length]!.key }
        return { ...item, data: item.data.with(-1, item.data.at(-1)! ^ 1) }
      })
      assert.deepEqual([...(await provider.verifyAll(items))], expected)
    }
    await Promise.all([batch(), batch()])
  },

  'signs with ECDSA in DER with low S, and rejects high S, as Fabric does': async ({ provider, organizations }) => {
    if (provider.maxSignatureBytes !== undefined)
      throw new NotApplicable('the provider declares a size, so it has a scheme of its own')
    const member = organizations[0]!.members[0]!
    const key = p256Key(member)
    const signer = provider.signer(member.identity, member.privateKey)
    // A signer that does not normalize S passes one round in two.
    for (let i = 0; i < 32; i++) {
      const data = Uint8Array.of(i)
      const signature = await signer.sign(data)
      assert.ok(verify('sha256', data, createPublicKey(key), signature), 'OpenSSL rejects the signature')
      assert.ok(isLowS(signature), 'the signature has a high S')
      const foreign = sign('sha256', data, key)
      const [verdict] = await provider.verifyAll([{ key: provider.keyOf(member.identity)!, data, signature: foreign }])
      assert.equal(verdict, isLowS(foreign), `the verdict on a signature with ${isLowS(foreign) ? 'low' : 'high'} S is wrong`)
    }
  },

  'signs with the generated key that a reference names, in DER with low S, and with no other': needs(
    'externalKeys',
    async ({ provider }) => {
      const random = new RandomData('external keys')
      const keys: KeyReference[] = []
      // An owner gets another key when its certificate is renewed.
      for (const owner of ['peer0.org1', 'ca.org1', 'peer0.org1']) {
        const publicKey = await provider.generateKey!(owner)
        if (publicKey !== undefined) keys.push({ owner, id: hash('sha256', publicKey), publicKey })
      }
      if (keys.length === 0) throw NotTested.without('externalKeys')
      assert.equal(new Set(keys.map(({ id }) => id)).size, keys.length, 'a key was generated twice')
      // A provider may hold only the keys of nodes, or only those of CAs.
      const methods = (['signWith', 'signWithSync'] as const).filter((method) => provider[method] !== undefined)
      assert.ok(methods.length > 0, 'generateKey requires signWith or signWithSync')
      for (const method of methods) {
        const check = async (i: number): Promise<void> => {
          const reference = keys[i % keys.length]!
          // One message has the length of a digest, and must still be hashed.
          const data = random.bytes(i === 1 ? 1 << 20 : i)
          const result = provider[method]!(reference, data)
          assert.ok(method === 'signWith' || result instanceof Uint8Array, 'signWithSync did not return bytes')
          const key = Buffer.concat([P256_SPKI_PREFIX, reference.publicKey])
          assert.ok(
            verify('sha256', data, { key, format: 'der', type: 'spki' }, await result),
            `OpenSSL rejects the signature of ${method}`,
          )
          assert.ok(isLowS(await result), `the signature of ${method} has a high S`)
        }
        await Promise.all(Array.from({ length: 40 }, (_, i) => check(i)))
        const publicKey = createECDH('prime256v1').generateKeys()
        const unknown = { ...keys[0]!, id: hash('sha256', publicKey), publicKey }
        await assert.rejects(async () => provider[method]!(unknown, random.bytes(8)), `${method} signed for an unknown key`)
      }
    },
  ),

  'during an outage signing and verifying fail with a temporary error, and never with a wrong verdict': needs(
    'disconnect',
    async (subject) => {
      const { identity, privateKey } = subject.organizations[0]!.members[0]!
      const signer = subject.provider.signer(identity, privateKey)
      const data = Uint8Array.of(1)
      const item = { key: subject.provider.keyOf(identity)!, data, signature: await signer.sign(data) }
      const check = async (): Promise<void> =>
        assert.deepEqual([...(await subject.provider.verifyAll([item, { ...item, data: Uint8Array.of(2) }]))], [true, false])
      await duringOutage(subject, await graceOf(subject.proxy, () => signer.sign(Uint8Array.of(3))), check, () =>
        signer.sign(data),
      )
      await retrying(() => signer.sign(data))
      await retrying(check)
    },
  ),
}
