import { createECDH, generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { contentOf, elementsOf, sequence, unsignedInteger } from '../../test/support/crypto/der.fixture.ts'
import { keyedAuthority } from '../../test/support/identity/keyed-authority.fixture.ts'
import { membershipOf, provider, serialized } from '../../test/support/identity/msp.fixture.ts'
import { mspConfig } from '../ca/msp-definition.ts'
import { Tag } from '../crypto/der-reader.ts'
import { derElement } from '../crypto/der-writer.ts'
import { ORDERS } from './certificate-signature.ts'

const p256 = () => generateKeyPairSync('ec', { namedCurve: 'prime256v1' })
const authority = keyedAuthority(p256())
const definition = { mspId: 'Org1MSP', roots: [authority.certificate] }
const message = Buffer.from('signed')

/** Returns the low-S and high-S forms of an ECDSA signature. */
function signatures(key: KeyObject, order: bigint): { low: Uint8Array; high: Uint8Array } {
  const [r, s] = elementsOf(sign('sha256', message, key)) as [Uint8Array, Uint8Array]
  const one = BigInt(`0x${Buffer.from(contentOf(s)).toString('hex')}`)
  const [low, high] = [one, order - one]
    .sort((a, b) => (a < b ? -1 : 1))
    .map((each) => sequence(r, unsignedInteger(Buffer.from(each.toString(16).padStart(132, '0'), 'hex'))))
  return { low: low!, high: high! }
}

describe('a CA', () => {
  it.each([
    ['RSA', generateKeyPairSync('rsa', { modulusLength: 2048 })],
    ['Ed25519', generateKeyPairSync('ed25519')],
    ['P-521', generateKeyPairSync('ec', { namedCurve: 'secp521r1' })],
  ])('may have a different key type than its members: %s', (_, pair) => {
    const { certificate, issue } = keyedAuthority(pair)
    const member = serialized({ certificate: issue(p256().publicKey) })
    expect(membershipOf({ mspId: 'Org1MSP', roots: [certificate] }).identity(member).organizationalUnits).toEqual(['peer'])
    const outsider = keyedAuthority(generateKeyPairSync('rsa', { modulusLength: 2048 }))
    expect(() => membershipOf({ mspId: 'Org1MSP', roots: [outsider.certificate] }).identity(member)).toThrow(
      'no unique valid chain',
    )
  })
})

describe('a member', () => {
  it.each([
    ['P-224', 'secp224r1', '1.3.132.0.33'],
    ['P-384', 'secp384r1', '1.3.132.0.34'],
    ['P-521', 'secp521r1', '1.3.132.0.35'],
  ])('may have a key on %s, which signs SHA-256 with low S', async (_, namedCurve, curve) => {
    const pair = generateKeyPairSync('ec', { namedCurve })
    const bytes = serialized({ certificate: authority.issue(pair.publicKey) })
    const key = provider.keyOf(bytes)!
    expect(membershipOf(definition).identity(bytes).publicKey.raw).toEqual(key.raw)
    const { low, high } = signatures(pair.privateKey, ORDERS[curve]!)
    const padded = [Buffer.concat([low, Buffer.of(0)]), sequence(...elementsOf(low), Uint8Array.of(5, 0))]
    expect([low, high, ...padded].map((each) => provider.isCanonicalSignature(key, each))).toEqual([true, false, false, false])
    const other = p256()
    const usual = provider.keyOf(serialized({ certificate: authority.issue(other.publicKey) }))!
    const items = [
      { key, data: message, signature: low },
      { key: usual, data: message, signature: signatures(other.privateKey, ORDERS['1.2.840.10045.3.1.7']!).low },
      { key, data: message, signature: high },
      { key, data: Buffer.from('other'), signature: low },
      { key: usual, data: message, signature: low },
      { key, data: message, signature: Uint8Array.of(...low, 0) },
      { key, data: message, signature: new Uint8Array(0) },
    ]
    expect(await provider.verifyAll(items)).toEqual([true, true, false, false, false, true, false])
  })

  it.each(['secp224r1', 'secp384r1', 'secp521r1'])(
    'may not have a key on %s that is compressed or the point at infinity',
    (namedCurve) => {
      const [algorithm] = elementsOf(generateKeyPairSync('ec', { namedCurve }).publicKey.export({ format: 'der', type: 'spki' }))
      const hasKey = (point: Uint8Array): boolean => {
        const spki = sequence(algorithm!, derElement(Tag.BIT_STRING, Uint8Array.of(0), point))
        const certificate = authority.issue({ export: () => Buffer.from(spki) } as unknown as KeyObject)
        return provider.keyOf(serialized({ certificate })) !== undefined
      }
      const pair = createECDH(namedCurve)
      const points = [pair.generateKeys(), pair.getPublicKey(null, 'compressed'), Uint8Array.of(0)]
      expect(points.map(hasKey)).toEqual([true, false, false])
    },
  )

  it('on another curve does not block the event loop with many signatures', async () => {
    const pair = generateKeyPairSync('ec', { namedCurve: 'secp521r1' })
    const key = provider.keyOf(serialized({ certificate: authority.issue(pair.publicKey) }))!
    const { low } = signatures(pair.privateKey, ORDERS['1.3.132.0.35']!)
    let turns = 0
    const turn = (): void => void (++turns < 3 && setImmediate(turn))
    setImmediate(turn)
    const verdicts = await provider.verifyAll(Array.from({ length: 20 }, () => ({ key, data: message, signature: low })))
    expect([turns, new Set(verdicts)]).toEqual([3, new Set([true])])
  })

  it('may have an Ed25519 key with channel capability V3_0', async () => {
    const pair = generateKeyPairSync('ed25519')
    const bytes = serialized({ certificate: authority.issue(pair.publicKey) })
    expect(() => membershipOf(definition).identity(bytes)).toThrow(expect.objectContaining({ code: 'IDENTITY_UNSUPPORTED_KEY' }))
    const { publicKey } = provider.createMembership([mspConfig(definition)], { ed25519: true }).identity(bytes)
    const signature = sign(null, message, pair.privateKey)
    const items = [message, Buffer.from('other')].map((data) => ({ key: publicKey, data, signature }))
    expect(await provider.verifyAll(items)).toEqual([true, false])
    const padded = Buffer.concat([signature, Buffer.of(0)])
    expect([signature, padded].map((each) => provider.isCanonicalSignature(publicKey, each))).toEqual([true, false])
  })
})
