import { generateKeyPairSync } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { element, sequence } from '../../test/support/crypto/der.fixture.ts'
import {
  authority,
  ecKey,
  extension,
  type HandMade,
  member,
  pems,
  revocationList,
  rsaKey,
  times,
} from '../../test/support/identity/hand-made.fixture.ts'
import { type MspDefinition, mspConfig } from '../ca/msp-definition.ts'
import { checkMspCost } from './msp-cost.ts'

type Parts = Partial<MspDefinition>
const root = authority()
const config = (parts: Parts): Uint8Array => mspConfig({ mspId: 'Org1MSP', roots: [root.certificate], ...parts })
const check = (parts: Parts, previous?: Parts) => () => checkMspCost(config(parts), previous && config(previous))
const tooExpensive = (message: RegExp) =>
  expect.objectContaining({ code: 'IDENTITY_TOO_EXPENSIVE', message: expect.stringMatching(message) })
const [SEARCH, LOAD] = [tooExpensive(/^finding the issuer/), tooExpensive(/^loading/)]

const sameSubject = (count: number, key: () => HandMade['key']): string[] => pems(times(count, () => authority({ key: key() })))
const slowExponent = () => rsaKey(384, new Uint8Array(383).fill(0x7f))
const p521 = authority({ key: ecKey('P-521') })
const p384 = ecKey('P-384')
const constraints = (count: number): Uint8Array =>
  extension('551d1e', sequence(element(0xa1, ...times(count, (i) => sequence(element(0x82, Buffer.from(`${i}`)))))))
const serialNumbers = (count: number): Uint8Array[] => times(count, (i) => Uint8Array.of(1, i >> 8, i))

describe('an MSP', () => {
  it.each<[string, Parts]>([
    ['eight P-256 roots with one subject', { roots: sameSubject(8, ecKey) }],
    ['four P-384 roots with one subject', { roots: sameSubject(4, () => ecKey('P-384')) }],
    ['a P-384 root that was renewed five times', { roots: sameSubject(6, () => p384) }],
    ['two P-521 roots with one subject', { roots: sameSubject(2, () => ecKey('P-521')) }],
    ['eight RSA-4096 roots with one subject', { roots: sameSubject(8, () => rsaKey(512)) }],
    ['99 intermediate CAs', { intermediates: pems(times(99, (i) => authority({ name: `ica${i}` }, root))) }],
    ['a few name constraints', { roots: pems([authority({ extensions: [constraints(20)] })]) }],
    [
      '100 revocation lists of a P-521 root',
      { roots: [p521.certificate], revocationLists: times(100, () => revocationList(p521, serialNumbers(2))) },
    ],
  ])('may have %s', (_, parts) => {
    expect(check(parts)).not.toThrow()
  })

  const admins = times(3, () => member(p521))
  it.each<[string, Parts, unknown]>([
    ['nine P-256 roots with one subject', { roots: sameSubject(9, ecKey) }, SEARCH],
    ['nine intermediate CAs with one subject', { intermediates: pems(times(9, () => authority({ name: 'ica' }, root))) }, SEARCH],
    ['three P-521 roots with one subject', { roots: sameSubject(3, () => ecKey('P-521')) }, SEARCH],
    ['a root with a long RSA exponent', { roots: sameSubject(1, slowExponent) }, SEARCH],
    ['a root with a long RSA modulus', { roots: sameSubject(1, () => rsaKey(2048, new Uint8Array(8).fill(0x7f))) }, SEARCH],
    ['a TLS root with a long RSA exponent', { tlsRoots: sameSubject(1, slowExponent) }, SEARCH],
    [
      'a TLS root with a key of unknown cost',
      { tlsRoots: pems([authority({ key: { publicKey: generateKeyPairSync('ed448').publicKey } })]) },
      SEARCH,
    ],
    ['hundreds of name constraints', { roots: pems([authority({ extensions: [constraints(450)] })]) }, SEARCH],
    [
      '60 P-521 roots with different subjects',
      { roots: pems(times(60, (i) => authority({ name: `ca${i}`, key: p521.key }))) },
      LOAD,
    ],
    ['30 administrators of a P-521 root', { roots: [p521.certificate], admins: pems(times(30, () => member(p521))) }, LOAD],
    ['certificates of hundreds of elements', { admins: pems(times(4, () => member(root, { units: times(200, String) }))) }, LOAD],
    ['a long revocation list in an unusual form', { revocationLists: [revocationList(root, serialNumbers(1000), 1)] }, LOAD],
    [
      'many revocation lists that must be verified to load it',
      {
        roots: [p521.certificate],
        admins: pems(admins),
        revocationLists: times(60, () => revocationList(p521, [admins[0]!.serialNumber])),
      },
      LOAD,
    ],
  ])('may not have %s', (_, parts, error) => {
    expect(check(parts)).toThrow(error as Error)
  })

  it('cannot exceed a limit in several steps', () => {
    const roots = pems(times(48, (i) => authority({ name: `ca${i}`, key: p521.key })))
    const more = pems(times(3, (i) => authority({ name: `more${i}`, key: p521.key })))
    expect(check({ roots })).not.toThrow()
    expect(check({ roots: [...roots, ...more] }, { roots })).toThrow(LOAD)
  })

  it('is left to the loader if it is malformed', () => {
    expect(() => checkMspCost(Uint8Array.of(0xff, 0xff))).not.toThrow()
    expect(
      check({ roots: ['no certificate'], revocationLists: ['-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n'] }),
    ).not.toThrow()
  })
})

describe('an MSP that is already expensive', () => {
  const roots = [root.certificate, ...sameSubject(30, slowExponent)]

  it('may revoke and shrink', () => {
    expect(check({ roots, revocationLists: [revocationList(root, serialNumbers(3))] }, { roots })).not.toThrow()
    expect(check({ roots: roots.slice(0, -1) }, { roots })).not.toThrow()
  })

  it('may not grow, and the error gives the cost, the maximum and the cause', () => {
    const data = { mspId: 'Org1MSP', costMs: 261, limitMs: 260, contributor: expect.stringContaining('CAs named ca (32)') }
    expect(check({ roots: [...roots, authority().certificate] }, { roots })).toThrow(expect.objectContaining({ data }))
  })

  it('may not replace its slow roots with as many others', () => {
    expect(check({ roots: sameSubject(30, slowExponent) }, { roots })).toThrow(LOAD)
  })
})
