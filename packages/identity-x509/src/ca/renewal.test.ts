import { manualClock } from '@heddle/api/utilities'
import { describe, expect, it } from 'vitest'
import { FIXTURE_NOW, seededAuthority } from '../../test/support/pki/ca/seeded-authority.fixture.ts'
import { CertificateAuthority } from './certificate-authority.ts'
import { newKeyFor } from './own-key.ts'
import { presentedCertificate } from './presented-certificate.ts'
import { readSigningRequest } from './signing-request.ts'

const DAY = 86_400_000
const ALICE = { enrollmentId: 'alice', role: 'client' } as const

const element = (tag: number, ...parts: Uint8Array[]) => Buffer.concat([Buffer.of(tag, Buffer.concat(parts).length), ...parts])
const attribute = (type: number, tag: number, text: string, encoding: BufferEncoding = 'utf8') =>
  element(0x30, element(0x06, Buffer.of(0x55, 0x04, type)), element(tag, Buffer.from(text, encoding)))
const name = (...sets: Uint8Array[][]) => element(0x30, ...sets.map((set) => element(0x31, ...set)))
const [CN, SERIAL, O, OU] = [3, 5, 10, 11]
const [UTF8, NUMERIC, PRINTABLE, TELETEX, IA5, BMP] = [0x0c, 0x12, 0x13, 0x14, 0x16, 0x1e]
const common = attribute(CN, PRINTABLE, 'Alice')
const unit = (text: string) => attribute(OU, PRINTABLE, text)

function setup() {
  const clock = manualClock(FIXTURE_NOW)
  const root = CertificateAuthority.createRoot({ commonName: 'ca', organization: 'Org1' }, seededAuthority('renewal', { clock }))
  return { clock, root }
}

describe('a renewed certificate', () => {
  it.each([
    ['printable strings, with the common name first', name([common], [unit('client')], [attribute(O, UTF8, 'Müller')])],
    ['several units in one set', name([unit('org1'), unit('client')], [common])],
    ['a set that is not sorted', name([unit('department1'), unit('client'), common])],
    [
      'old string types',
      name([attribute(O, TELETEX, 'Müller', 'latin1')], [attribute(OU, BMP, '\0a\0b')], [attribute(CN, IA5, 'a@b')]),
    ],
    ['other attributes', name([attribute(SERIAL, NUMERIC, '42')], [attribute(99, UTF8, '')], [common])],
  ])('keeps the bytes of a subject with %s', (_, subject) => {
    const { root } = setup()
    for (const ca of [root, root.createIntermediate({ commonName: 'intermediate' })]) {
      const request = readSigningRequest(newKeyFor(subject).request)
      const replaces = ca.certify(request, { purpose: 'member', subject, lifetime: DAY }).certificate
      for (const { certificate } of [ca.renew(ALICE, { replaces }), ca.issueTls('other', ['host'], { replaces })]) {
        const renewed = presentedCertificate(certificate)
        expect(Buffer.from(renewed.raw).includes(subject)).toBe(true)
        expect(renewed.hasSameOwner(replaces)).toBe(true)
      }
    }
  })

  it('comes only from the CA that issued the old one', () => {
    const { root } = setup()
    const intermediate = root.createIntermediate({ commonName: 'intermediate' })
    const namesake = CertificateAuthority.createRoot({ commonName: 'ca', organization: 'Org1' }, seededAuthority('other'))
    for (const other of [intermediate, namesake])
      expect(() => root.renew(ALICE, { replaces: other.issue(ALICE).certificate })).toThrow('would change its owner')
    expect(presentedCertificate(root.issue(ALICE).certificate).hasSameOwner(intermediate.issue(ALICE).certificate)).toBe(false)
    const tls = root.issueTls('node', [], { replaces: namesake.issueTls('stranger', []).certificate })
    expect(presentedCertificate(tls.certificate).commonName).toBe('node')
  })

  it('keeps its owner after the CA certificate was renewed', () => {
    const { root } = setup()
    const replaces = root.issue({ ...ALICE, affiliation: 'sales' }).certificate
    expect(presentedCertificate(root.renewed().renew(ALICE, { replaces }).certificate).hasSameOwner(replaces)).toBe(true)
  })
})

describe('under a wrong clock', () => {
  it.each([
    [-1, false],
    [50, true],
    [200, false],
    [400, true],
    [600, true],
    [16 * 365, false],
  ])('on day %i of the CA, a certificate from day 100 should be renewed: %s', (day, expected) => {
    const { clock, root } = setup()
    const { certificate } = root.issue(ALICE, { notBefore: FIXTURE_NOW + 100 * DAY })
    clock.setTime(FIXTURE_NOW + day * DAY)
    expect(root.shouldRenew(certificate)).toBe(expected)
  })

  it('a CA that is not valid yet renews nothing', () => {
    const { clock, root } = setup()
    const replaces = root.issue(ALICE).certificate
    clock.setTime(FIXTURE_NOW - DAY)
    expect(() => root.renew(ALICE, { replaces })).toThrow('correct the clock')
    expect(() => root.issueTls('alice', [], { replaces })).toThrow('correct the clock')
  })

  it('a renewed CA certificate is never valid for less time, and starts earlier only on request', () => {
    const { clock, root } = setup()
    const { notBefore, notAfter } = presentedCertificate(root.certificate)
    clock.setTime(FIXTURE_NOW - 300 * DAY)
    expect(presentedCertificate(root.renewed().certificate)).toMatchObject({ notBefore, notAfter })
    const repaired = presentedCertificate(root.renewed(undefined, true).certificate)
    expect(repaired).toMatchObject({ notBefore: notBefore - 300 * DAY, notAfter })
  })
})
