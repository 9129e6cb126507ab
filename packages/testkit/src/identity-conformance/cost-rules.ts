import assert from 'node:assert/strict'
import type { Membership } from '@heddle/api/identity'
import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { serializeIdentity } from '@heddle/sdk'
import { mspConfig } from '@heddle/sdk/admin'
import { N } from '../crypto-conformance/curve.ts'
import { NotApplicable, type Rules } from '../test-api.ts'
import type { IdentitySubject } from './subject.ts'
import { authority, untrustedCodes } from './x509-organizations.ts'

const DATA = Uint8Array.of(1, 2, 3)
const TOO_EXPENSIVE = { code: 'IDENTITY_TOO_EXPENSIVE' }

function element(tag: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = Buffer.concat(parts)
  return Buffer.concat([Uint8Array.of(tag, ...(content.length < 0x80 ? [] : [0x81]), content.length), content])
}

/** Returns what anyone can make of a signature without the key. All but the first two assume ECDSA on P-256 in DER. */
function variantsOf(signature: Uint8Array): Readonly<Record<string, Uint8Array>> {
  const appended = {
    'a byte appended': Buffer.concat([signature, Uint8Array.of(0)]),
    'a copy appended': Buffer.concat([signature, signature]),
  }
  if (signature[0] !== 0x30 || signature[1] !== signature.length - 2 || signature[2] !== 0x02) return appended
  const [r, s] = [signature.subarray(2, 4 + signature[3]!), signature.subarray(4 + signature[3]!)]
  const highS = (N - BigInt(`0x0${Buffer.from(s.subarray(2)).toString('hex')}`)).toString(16).padStart(66, '0')
  return {
    ...appended,
    'an element after s': element(0x30, r, s, Uint8Array.of(5, 0)),
    'a long element after s': element(0x30, r, s, element(0x04, new Uint8Array(100))),
    'a length in the long form': Buffer.concat([Uint8Array.of(0x30, 0x81), signature.subarray(1)]),
    'a zero before r': element(0x30, element(0x02, Uint8Array.of(0), r.subarray(2)), s),
    'a high S': element(0x30, r, element(0x02, Buffer.from(highS, 'hex'))),
  }
}

function verdictOf(membership: Membership, serialized: Uint8Array): unknown {
  try {
    return membership.identity(serialized).id
  } catch (error) {
    return (error as { code?: unknown }).code
  }
}

/** The rules for the optional methods with which a provider protects nodes from padded signatures and expensive certificates. */
export const costRules: Rules<IdentitySubject> = {
  'a signature is canonical, and nothing else that anyone can make of it both verifies and is canonical': async ({
    provider,
    organizations,
  }) => {
    const { identity, privateKey } = organizations[0]!.members[0]!
    const key = provider.keyOf(identity)!
    const isCanonical = (signature: Uint8Array): boolean => provider.isCanonicalSignature?.(key, signature) ?? true
    const signature = await provider.signer(identity, privateKey).sign(DATA)
    assert.equal(isCanonical(signature), true, "the signer's own signature is not canonical")
    for (const [what, variant] of Object.entries(variantsOf(signature))) {
      const [isValid] = await provider.verifyAll([{ key, data: DATA, signature: variant }])
      assert.ok(!(isValid === true && isCanonical(variant)), `a signature with ${what} verifies, and counts as canonical`)
    }
  },

  'no signature is longer than maxSignatureBytes, which is at most 32,768 and by default 1,024': async ({
    provider,
    organizations,
  }) => {
    const { maxSignatureBytes: limit = 1024 } = provider
    assert.ok(Number.isInteger(limit) && limit > 0 && limit <= 32_768, `maxSignatureBytes is ${limit}`)
    // The size may depend on the key, on the message and on chance.
    for (const [i, { identity, privateKey }] of organizations.flatMap(({ members }) => members).entries()) {
      const { length } = await provider.signer(identity, privateKey).sign(new Uint8Array(i % 2 === 0 ? i : 100_000))
      assert.ok(length <= limit, `a signature has ${length} bytes, and the limit is ${limit}`)
    }
  },

  'refuses no ordinary MSP or member for its cost, and preverifying changes no verdict': async ({
    provider,
    organizations,
    refused,
  }) => {
    const configs = organizations.map((each) => each.mspConfig)
    const { screen, preverify } = provider.createMembership(configs)
    if ((provider.screenMsp ?? screen ?? preverify) === undefined)
      throw new NotApplicable('the provider has no screenMsp, screen or preverify')
    for (const config of configs) provider.screenMsp?.(config)
    const members = organizations.flatMap((each) => each.members.map(({ identity }) => identity))
    for (const origin of ['request', 'ledger'] as const) {
      const [membership, plain] = [provider.createMembership(configs), provider.createMembership(configs)]
      for (const identity of members) membership.screen?.(identity, origin)
      for (const identity of [...members, ...refused.map((each) => each.identity), Uint8Array.of(0xff)]) {
        await membership.preverify?.(identity, origin)
        assert.equal(verdictOf(membership, identity), verdictOf(plain, identity))
      }
    }
  },

  'refuses an MSP with 30 roots of one subject unless it had them, and then keeps its verdicts': async ({
    provider,
    organizations,
    keyType,
  }) => {
    if (provider.screenMsp === undefined) throw new NotApplicable('the provider refuses no MSP for its cost')
    if (FabricMSPConfig.decode(MSPConfig.decode(organizations[0]!.mspConfig).config).rootCerts.length === 0)
      throw new NotApplicable('the MSPs have no root certificates')
    const roots = Array.from({ length: 31 }, (_, i) => authority('root', `${i}`))
    const configOf = (count: number) => mspConfig({ mspId: 'A', roots: roots.slice(0, count).map((each) => each.certificate) })
    assert.throws(() => provider.screenMsp!(configOf(30), configOf(1)), TOO_EXPENSIVE)
    assert.throws(() => provider.screenMsp!(configOf(31), configOf(30)), TOO_EXPENSIVE)
    provider.screenMsp(configOf(29), configOf(30), [
      Buffer.from(roots[0]!.issue({ enrollmentId: 'peer', role: 'peer' }).certificate),
    ])

    const membership = provider.createMembership([configOf(30)])
    const [member, stranger] = [roots[0]!, roots[30]!].map((root) =>
      serializeIdentity('A', root.issue({ enrollmentId: 'ann', role: 'client' }, { keyType }).certificate),
    ) as [Uint8Array, Uint8Array]
    if (membership.screen !== undefined) assert.throws(() => membership.screen!(member, 'ledger'), TOO_EXPENSIVE)
    await membership.preverify?.(stranger, 'request')?.catch((error) => assert.equal(error.code, TOO_EXPENSIVE.code))
    await membership.preverify?.(stranger, 'ledger')
    const verdict = verdictOf(membership, stranger)
    assert.ok(untrustedCodes({ keyType }).includes(String(verdict)), `the verdict on a stranger is ${verdict}`)
    // With a large key, a certificate may be too expensive for a request to such an MSP even if it is genuine.
    if (keyType === undefined) {
      await membership.preverify?.(member, 'request')
      membership.screen?.(member, 'request')
    }
    assert.equal(membership.identity(member).mspId, 'A')
  },
}
