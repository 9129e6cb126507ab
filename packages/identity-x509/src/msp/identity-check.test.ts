import { preverified } from '@heddle/api/internal/channel/preverify'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { MSPPrincipalClassification } from '@heddle/api/model'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { contentOf, element, elementsOf, sequence, unsignedInteger } from '../../test/support/crypto/der.fixture.ts'
import {
  authority,
  ecKey,
  extension,
  forged,
  type HandMade,
  member,
  oid,
  pems,
  revocationList,
  times,
} from '../../test/support/identity/hand-made.fixture.ts'
import { serialized } from '../../test/support/identity/msp.fixture.ts'
import { parsePresented } from '../admission/delegation.ts'
import { type MspDefinition, mspConfig } from '../ca/msp-definition.ts'
import { opensslCrypto } from '../crypto/openssl-crypto.ts'
import { Oid } from './certificate-fields.ts'
import { ORDERS } from './certificate-signature.ts'
import { CheckQueue } from './check-queue.ts'
import { IssuerSignatures } from './issuer-signatures.ts'
import { MAX_WAITING_IDENTITIES } from './limits.ts'
import { MspCache } from './msp-cache.ts'
import { X509Membership } from './x509-membership.ts'

const code = (expected: string) => expect.objectContaining({ code: expected })
const TOO_EXPENSIVE = code('IDENTITY_TOO_EXPENSIVE')

afterEach(() => vi.restoreAllMocks())

/** Loads an MSP, and from then on counts the signatures of CAs that are verified on the event loop and off it. */
function counted(parts: Partial<MspDefinition>, cacheSize = 64) {
  const msps = new MspCache(opensslCrypto, cacheSize)
  const load = (more: Partial<MspDefinition> = {}) =>
    new X509Membership([mspConfig({ mspId: 'Org1MSP', roots: [], ...parts, ...more })], msps, cacheSize)
  const membership = load()
  const counts = { verify: 0, verifyOffLoop: 0 }
  for (const name of ['verify', 'verifyOffLoop'] as const) {
    const original = Reflect.get(IssuerSignatures.prototype, name) as IssuerSignatures['verify']
    vi.spyOn(IssuerSignatures.prototype, name).mockImplementation(function (this: IssuerSignatures, issued, key) {
      if (this.known(issued, key) === undefined) counts[name]++
      return original.call(this, issued, key)
    })
  }
  return { membership, counts, load }
}

describe('a new identity', () => {
  it('costs one verification, however long its chain is', () => {
    const chain = [authority()]
    for (let i = 0; i < 6; i++) chain.push(authority({ name: `ica${i}` }, chain.at(-1)))
    const { membership, counts } = counted({ roots: pems(chain.slice(0, 1)), intermediates: pems(chain.slice(1)) })
    const bytes = serialized(member(chain.at(-1)!))
    expect(membership.preverify(bytes, 'request')).toBeUndefined()
    membership.identity(bytes)
    expect(counts).toEqual({ verify: 1, verifyOffLoop: 0 })
  })

  it.each(['request', 'ledger'] as const)('is verified off the event loop if its CA has a slow key: %s', async (origin) => {
    const root = authority({ key: ecKey('P-384') })
    const [valid, revoked] = [member(root), member(root)]
    const { membership, counts } = counted({
      roots: pems([root]),
      revocationLists: [revocationList(root, [revoked.serialNumber])],
    })
    const all = [valid, revoked, forged(root)].map((each) => serialized(each))
    for (const bytes of all) await membership.preverify(bytes, origin)
    expect(membership.identity(all[0]!).mspId).toBe('Org1MSP')
    expect(() => membership.identity(all[1]!)).toThrow(code('IDENTITY_REVOKED'))
    expect(() => membership.identity(all[2]!)).toThrow(code('IDENTITY_NOT_TRUSTED'))
    expect(counts).toEqual({ verify: 0, verifyOffLoop: 4 })
    expect(membership.preverify(all[0]!, origin)).toBeUndefined()
  })

  it('is checked once for callers that come during its check, even if its verdict is known by then', async () => {
    const root = authority({ key: ecKey('P-384') })
    const { membership } = counted({ roots: pems([root]) })
    const bytes = serialized(member(root))
    const first = membership.preverify(bytes, 'request')
    membership.identity(bytes)
    expect(first).toBeInstanceOf(Promise)
    expect(membership.preverify(bytes, 'request')).toBe(first)
    await first
  })

  it('stays verified in a block that has more identities than the caches hold', async () => {
    const root = authority({ key: ecKey('P-384') })
    const { membership, counts } = counted({ roots: pems([root]) }, 2)
    const [valid, invalid] = [times(6, () => serialized(member(root))), serialized(forged(root))]
    const ready = await preverified(membership, [invalid, ...valid])
    for (const bytes of valid) ready.identity(bytes)
    expect(() => ready.identity(invalid)).toThrow(code('IDENTITY_NOT_TRUSTED'))
    expect(counts).toEqual({ verify: 0, verifyOffLoop: 7 })
  })
})

describe('in an MSP with 30 roots of one subject', () => {
  const roots = times(30, () => authority())
  const definition = { roots: pems(roots) }

  it("a stranger's request costs one verification at most, and its refusal is no verdict", async () => {
    const { membership, counts } = counted(definition)
    const [named, unnamed] = [forged(roots[7]!), member(authority())].map((each) => serialized(each)) as [Uint8Array, Uint8Array]
    await expect(membership.preverify(unnamed, 'request')).rejects.toEqual(TOO_EXPENSIVE)
    await expect(membership.preverify(named, 'request')).rejects.toEqual(TOO_EXPENSIVE)
    expect(() => membership.screen(named, 'request')).toThrow(TOO_EXPENSIVE)
    await expect(membership.preverify(named, 'request')).rejects.toEqual(TOO_EXPENSIVE)
    expect(counts).toEqual({ verify: 0, verifyOffLoop: 1 })
    await membership.preverify(named, 'ledger')
    expect(() => membership.identity(named)).toThrow(code('IDENTITY_NOT_TRUSTED'))
  })

  it('a member that cannot wait is refused once, and then admitted, also after a revocation', async () => {
    const { membership, load } = counted(definition)
    const bytes = serialized(member(roots[7]!))
    expect(() => membership.screen(bytes, 'request')).toThrow(TOO_EXPENSIVE)
    await membership.preverify(bytes, 'request')
    expect(() => membership.screen(bytes, 'request')).not.toThrow()
    const next = load({ revocationLists: [revocationList(roots[7]!, [Uint8Array.of(1)])] })
    expect(() => next.screen(bytes, 'request')).not.toThrow()
  })

  it('a member is valid, but is refused for the ledger, where other nodes would have to check it', () => {
    const { membership } = counted(definition)
    const bytes = serialized(member(roots[7]!))
    expect(membership.identity(bytes).mspId).toBe('Org1MSP')
    expect(() => membership.screen(bytes, 'ledger')).toThrow(TOO_EXPENSIVE)
  })

  it("a policy's certificates cost nothing unless they are the signer's, with either S", () => {
    const { membership, counts } = counted(definition)
    const own = member(roots[7]!)
    const identity = membership.identity(serialized(own))
    const matches = (certificate: string): boolean =>
      membership.satisfies(identity, {
        principalClassification: MSPPrincipalClassification.IDENTITY,
        principal: serialized({ certificate }),
      })
    counts.verify = 0
    expect([member(roots[7]!).certificate, withS(own, (s) => s - 1n)].map(matches)).toEqual([false, false])
    expect(counts.verify).toBe(0)
    expect([own.certificate, withS(own, (s) => ORDERS[Oid.P256]! - s)].map(matches)).toEqual([true, true])
  })
})

function withS({ certificate }: HandMade, change: (s: bigint) => bigint): string {
  const [tbs, algorithm, bits] = elementsOf(pemBlock(certificate).bytes) as [Uint8Array, Uint8Array, Uint8Array]
  const [r, s] = elementsOf(contentOf(bits).subarray(1)) as [Uint8Array, Uint8Array]
  const digits = change(BigInt(`0x${Buffer.from(contentOf(s)).toString('hex')}`)).toString(16)
  const signature = sequence(r, unsignedInteger(Buffer.from(digits.padStart(64, '0'), 'hex')))
  return encodePem('CERTIFICATE', sequence(tbs, algorithm, element(0x03, Uint8Array.of(0), signature)))
}

describe('a certificate that is slow to parse', () => {
  const excluded = extension('551d1e', sequence(element(0xa1, sequence(element(0x82, Buffer.from('x'))))))
  const [root, constrained] = [authority(), authority({ name: 'constrained', extensions: [excluded] })]
  const names = (count: number) => extension('551d11', sequence(...times(count, () => element(0x82, Buffer.from('a')))))
  const longOid = sequence(oid(`2a${'01'.repeat(4000)}`), element(0x04))

  it.each([
    ['hundreds of units', member(root, { units: ['client', ...times(150, String)] })],
    ['a long object identifier', member(root, { extensions: [longOid] })],
    ['a long object identifier inside an extension', member(root, { extensions: [extension('2a03', longOid)] })],
  ])('is refused in requests and on the transport, and stays valid: %s', async (_, each) => {
    expect(() => parsePresented(pemBlock(each.certificate).bytes)).toThrow(code('CRYPTO_BAD_DER'))
    const { membership } = counted({ roots: pems([root]) })
    await expect(membership.preverify(serialized(each), 'request')).rejects.toEqual(TOO_EXPENSIVE)
    expect(membership.identity(serialized(each)).mspId).toBe('Org1MSP')
  })

  it('is one with hundreds of names only under name constraints', () => {
    const screen = (issuer: HandMade, count: number) => () =>
      new X509Membership([mspConfig({ mspId: 'Org1MSP', roots: pems([issuer]) })], new MspCache(opensslCrypto, 2), 2).screen(
        serialized(member(issuer, { extensions: [names(count)] })),
        'ledger',
      )
    expect(screen(root, 400)).not.toThrow()
    expect(screen(constrained, 40)).not.toThrow()
    expect(screen(constrained, 400)).toThrow(TOO_EXPENSIVE)
  })

  it('is not one with many kilobytes of attributes', () => {
    const attributes = extension('2a030405060708', Buffer.from(JSON.stringify({ attrs: { note: 'x'.repeat(30_000) } })))
    const { membership } = counted({ roots: pems([root]) })
    expect(() => membership.screen(serialized(member(root, { extensions: [attributes] })), 'ledger')).not.toThrow()
  })
})

it("a flood of requests that name one MSP delays neither another MSP's nor the ledger", async () => {
  const queue = new CheckQueue()
  const gate = Promise.withResolvers<void>()
  const flood = times(MAX_WAITING_IDENTITIES, (i) => queue.add(Buffer.from(`${i}`), 'request', 'A', () => gate.promise))
  const add = (origin: 'request' | 'ledger', mspId: string) => queue.add(Buffer.from('next'), origin, mspId, async () => {})
  await expect(add('request', 'A')).rejects.toEqual(code('IDENTITY_OVERLOADED'))
  await add('request', 'B')
  await add('ledger', 'A')
  gate.resolve()
  await Promise.all(flood)
  await add('request', 'A')
})
