import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { encodePem, pemBlock } from '@heddle/api/internal/model/pem'
import { afterAll, describe, expect, it } from 'vitest'
import { FIXTURE_NOW, seededAuthority } from '../../test/support/pki/ca/seeded-authority.fixture.ts'
import { parseCertificate } from '../msp/certificate.ts'
import { parseRevocationList } from '../msp/revocation-list.ts'
import { CertificateAuthority } from './certificate-authority.ts'
import { presentedCertificate } from './presented-certificate.ts'
import { newSigningKey } from './signing-key.ts'
import { signingRequest } from './signing-request.ts'

const year = 8760 * 3_600_000
const refusal = (code: string) => expect.objectContaining({ code })

const environment = seededAuthority('ca test')
const root = CertificateAuthority.createRoot({ commonName: 'ca.org1', organization: 'org1' }, environment)
const inter = root.createIntermediate({ commonName: 'ica.org1' })

function hasOpenssl(): boolean {
  try {
    execFileSync('openssl', ['version'], { stdio: 'pipe' })
    return true
  } catch {
    return false
  }
}

describe.skipIf(!hasOpenssl())('openssl (skipped only where the openssl command is not installed)', () => {
  const folder = mkdtempSync(join(tmpdir(), 'heddle-ca-'))
  afterAll(() => rmSync(folder, { recursive: true }))
  const file = (name: string, content: string): string => {
    writeFileSync(join(folder, name), content)
    return join(folder, name)
  }
  const openssl = (...args: string[]): string => execFileSync('openssl', args, { stdio: 'pipe' }).toString()
  const rootFile = file('root.pem', root.certificate)
  const interFile = file('inter.pem', inter.certificate)
  const at = ['-attime', String(FIXTURE_NOW / 1000)]
  const chain = ['-x509_strict', ...at, '-CAfile', rootFile, '-untrusted', interFile]

  it('accepts the chains of a member, a TLS server and an intermediate CA in strict mode', () => {
    const member = inter.issue({ enrollmentId: 'openssl member', role: 'peer', attributes: { a: '1' } }, { hosts: ['peer0'] })
    const tls = root.issueTls('peer0.org1', ['peer0.org1', '127.0.0.1', '::1'])
    expect(openssl('verify', ...chain, file('member.pem', member.certificate))).toContain('OK')
    expect(openssl('verify', ...chain, '-purpose', 'sslserver', file('tls.pem', tls.certificate))).toContain('OK')
    expect(openssl('verify', '-x509_strict', ...at, '-CAfile', rootFile, interFile)).toContain('OK')
  })

  it('accepts the CRL and rejects a member that it lists', () => {
    const ca = CertificateAuthority.createRoot({ commonName: 'ca.crl' }, environment)
    const [kept, gone] = [ca.issue({ enrollmentId: 'kept', role: 'client' }), ca.issue({ enrollmentId: 'gone', role: 'client' })]
    ca.revoke(gone.certificate)
    const options = [
      ...at,
      '-crl_check',
      '-CAfile',
      file('crlca.pem', ca.certificate),
      '-CRLfile',
      file('crl.pem', ca.revocationList()),
    ]
    expect(openssl('verify', ...options, file('kept.pem', kept.certificate))).toContain('OK')
    expect(() => openssl('verify', ...options, file('gone.pem', gone.certificate))).toThrow(/certificate revoked/)
  })

  it('creates a CSR that the CA certifies without seeing the private key', () => {
    const key = join(folder, 'own.key')
    openssl('ecparam', '-name', 'prime256v1', '-genkey', '-noout', '-out', key)
    const request = openssl('req', '-new', '-sha256', '-key', key, '-subj', '/CN=whatever/OU=admin')
    const enrollment = inter.issue({ enrollmentId: 'own key', role: 'client' }, { request })
    expect(enrollment.privateKey).toBeUndefined()
    const publicKey = openssl('ec', '-in', key, '-pubout')
    const certificate = new X509Certificate(enrollment.certificate)
    expect(certificate.publicKey.export({ format: 'pem', type: 'spki' })).toBe(publicKey)
    // The registration determines the subject, not the CSR.
    expect(parseCertificate(pemBlock(enrollment.certificate).bytes).subject.organizationalUnits).toEqual(['client'])
  })

  it('creates a P-384 CSR that the CA rejects', () => {
    const key = join(folder, 'p384.key')
    openssl('ecparam', '-name', 'secp384r1', '-genkey', '-noout', '-out', key)
    const request = openssl('req', '-new', '-sha256', '-key', key, '-subj', '/CN=x')
    expect(() => inter.issue({ enrollmentId: 'p384', role: 'client' }, { request })).toThrow(refusal('CA_BAD_REQUEST'))
  })
})

describe('enrollment', () => {
  it.each([
    ['ed25519', undefined],
    ['p384', 'p384'],
    ['ml-dsa-44', 'ml-dsa-44'],
  ])('certifies a CSR for a key of the type %s only with its own signature, and renews with that type', (type, keyType) => {
    const registration = { enrollmentId: type, role: 'client' } as const
    const key = newSigningKey(type)
    const request = signingRequest(type, key)
    const { certificate } = root.issue(registration, { request, keyType })
    expect(presentedCertificate(certificate).belongsTo(encodePem('PRIVATE KEY', key.pkcs8))).toBe(true)
    expect(presentedCertificate(root.renew(registration, { replaces: certificate }).certificate).keyType).toBe(type)
    const forged = signingRequest(type, { ...key, sign: newSigningKey(type).sign })
    expect(() => root.issue(registration, { request: forged, keyType })).toThrow(refusal('CA_BAD_REQUEST'))
    if (keyType !== undefined) expect(() => root.issue(registration, { request })).toThrow(/not of the type p256 or ed25519/)
  })

  it('rejects a malformed CSR and one with a wrong signature', () => {
    const bytes = Uint8Array.from(pemBlock(signingRequest('x', newSigningKey())).bytes)
    bytes[bytes.length - 1] = bytes.at(-1)! ^ 1
    for (const request of [encodePem('CERTIFICATE REQUEST', bytes), 'nonsense'])
      expect(() => root.issue({ enrollmentId: `bad ${request.length}`, role: 'client' }, { request })).toThrow(
        refusal('CA_BAD_REQUEST'),
      )
  })

  it('defaults to one year and never outlives the CA', () => {
    const usual = parseCertificate(pemBlock(root.issue({ enrollmentId: 'usual', role: 'client' }).certificate).bytes)
    expect(usual.notAfter - usual.notBefore).toBe(year)
    const long = root.issue({ enrollmentId: 'long', role: 'client' }, { lifetime: 100 * year })
    const authority = parseCertificate(pemBlock(root.certificate).bytes)
    expect(parseCertificate(pemBlock(long.certificate).bytes).notAfter).toBe(authority.notAfter)
  })

  it('rejects an empty validity period and an unknown role', () => {
    const registration = { enrollmentId: 'hasty', role: 'client' } as const
    for (const options of [
      { lifetime: 0 },
      { lifetime: Number.NaN },
      { notBefore: Number.NaN },
      { notBefore: FIXTURE_NOW + 100 * year },
    ])
      expect(() => root.issue(registration, options)).toThrow(refusal('CA_BAD_ARGUMENT'))
    for (const give of ['issue', 'renew'] as const)
      expect(() => root[give]({ ...registration, role: 'boss' as never })).toThrow(refusal('CA_BAD_ARGUMENT'))
    expect(root.issue(registration).certificate).toContain('BEGIN CERTIFICATE')
  })

  it('normalizes hosts and rejects invalid ones', () => {
    const namesOf = (...hosts: string[]) => new X509Certificate(root.issueTls('server', hosts).certificate).subjectAltName
    expect(namesOf('münchen.example', '*.my_org')).toBe('DNS:xn--mnchen-3ya.example, DNS:*.my_org')
    expect(namesOf('::ffff:10.0.0.1', 'fe80::1%eth0', '10.0.0.1')).toBe(
      'IP Address:0:0:0:0:0:FFFF:A00:1, IP Address:FE80:0:0:0:0:0:0:1, IP Address:10.0.0.1',
    )
    for (const host of ['', 'two words']) expect(() => namesOf(host)).toThrow(refusal('CA_BAD_ARGUMENT'))
  })

  it('rejects values that are not strings, which Go chaincode could not read', () => {
    const register = (enrollmentId: string, attributes: object) =>
      root.issue({ enrollmentId, role: 'client', attributes: attributes as Record<string, string> })
    expect(() => register('numbered', { level: 1 })).toThrow(refusal('CA_BAD_ARGUMENT'))
    expect(() => register('half \ud800', {})).toThrow(refusal('CA_BAD_ARGUMENT'))
  })

  it('fails once the CA has expired', () => {
    let now = FIXTURE_NOW
    const clock = { now: () => now }
    const short = CertificateAuthority.createRoot({ commonName: 'short', lifetime: 1000 }, { ...environment, clock })
    now += year
    expect(() => short.issue({ enrollmentId: 'late', role: 'client' })).toThrow(refusal('CA_EXPIRED'))
    expect(() => short.createIntermediate({ commonName: 'late' })).toThrow(refusal('CA_EXPIRED'))
  })

  it('rejects a CA with an invalid lifetime or path length, and caps the expiry at the year 9999', () => {
    const make = (options: object) => CertificateAuthority.createRoot({ commonName: 'odd', ...options }, environment)
    for (const options of [{ lifetime: 0 }, { lifetime: Number.NaN }, { maxPathLength: -1 }, { maxPathLength: 0.5 }])
      expect(() => make(options)).toThrow(refusal('CA_BAD_ARGUMENT'))
    const { notAfter } = parseCertificate(pemBlock(make({ lifetime: Number.POSITIVE_INFINITY }).certificate).bytes)
    expect(new Date(notAfter).toISOString()).toBe('9999-12-31T23:59:59.000Z')
  })

  it('encodes dates after 2049 as GeneralizedTime', () => {
    const clock = { now: () => Date.UTC(2049, 11, 31, 23, 30) }
    const ca = CertificateAuthority.createRoot({ commonName: 'future' }, { ...environment, clock })
    const { notBefore, notAfter } = parseCertificate(pemBlock(ca.certificate).bytes)
    expect(new Date(notBefore).toISOString()).toBe('2049-12-31T22:30:00.000Z')
    expect(notAfter - notBefore).toBe(15 * year)
    expect(new Date(new X509Certificate(ca.certificate).validTo).getTime()).toBe(notAfter)
  })
})

describe('revocation', () => {
  it('lists each revoked certificate exactly once', () => {
    const ca = CertificateAuthority.createRoot({ commonName: 'ca.list' }, environment)
    const issued = ['a', 'b', 'c'].map((enrollmentId) => ca.issue({ enrollmentId, role: 'client' }))
    expect(parseRevocationList(Buffer.from(ca.revocationList())).revoked.size).toBe(0)
    ca.revoke(issued[0]!.serialNumber.toUpperCase().replace(/..(?=.)/g, '$&:'))
    ca.revoke(issued[2]!.certificate)
    ca.revoke(issued[2]!.certificate)
    const list = parseRevocationList(Buffer.from(ca.revocationList()))
    expect(list.revoked).toEqual(new Set([issued[0]!.serialNumber, issued[2]!.serialNumber]))
    expect(list.authorityKeyId).toEqual(parseCertificate(pemBlock(ca.certificate).bytes).subjectKeyId)
  })

  it('revokes a certificate that the CA signed but lost track of, as after restoring an older backup', () => {
    const ca = CertificateAuthority.createRoot({ commonName: 'ca.old' }, environment)
    const older = ca.record()
    const { certificate, serialNumber } = ca.issue({ enrollmentId: 'mallory', role: 'client' })
    const restored = CertificateAuthority.restoreRoot(older, environment)
    expect(() => restored.revoke(serialNumber)).toThrow(refusal('CA_UNKNOWN_CERTIFICATE'))
    restored.revoke(certificate)
    expect(parseRevocationList(Buffer.from(restored.revocationList())).revoked).toEqual(new Set([serialNumber]))
  })

  it('rejects a certificate from another CA', () => {
    const stranger = inter.issue({ enrollmentId: 'stranger', role: 'client' })
    expect(() => root.revoke(stranger.certificate)).toThrow(refusal('CA_UNKNOWN_CERTIFICATE'))
  })
})

describe('a deterministic CA', () => {
  it('issues the same certificates for the same seed and different ones for another', () => {
    const make = (seed: string): string[] => {
      const ca = CertificateAuthority.createRoot({ commonName: 'ca' }, seededAuthority(seed, { deterministic: true }))
      const member = ca.issue({ enrollmentId: 'alice', role: 'client' })
      return [ca.certificate, member.certificate, member.privateKey!]
    }
    expect(make('one')).toEqual(make('one'))
    for (const [i, text] of make('two').entries()) expect(text).not.toBe(make('one')[i])
  })
})

it('renews a root with the same name and key, covering the old validity period', () => {
  const old = CertificateAuthority.createRoot({ commonName: 'ca.org2', organization: 'org2' }, environment)
  const member = old.issue({ enrollmentId: 'bob', role: 'client' })
  const renewed = old.renewed(40 * year)
  const [before, after] = [old, renewed].map(({ certificate }) => parseCertificate(pemBlock(certificate).bytes))
  expect(after).toMatchObject({ notBefore: before!.notBefore, isCA: true, subjectKeyId: before!.subjectKeyId })
  expect(after!.notAfter).toBeGreaterThan(before!.notAfter)
  expect(new X509Certificate(member.certificate).checkIssued(new X509Certificate(renewed.certificate))).toBe(true)
  renewed.revoke(member.serialNumber)
  expect(renewed.revokedAt(member.certificate)).toBe(FIXTURE_NOW)
  expect(() => inter.renewed()).toThrow(refusal('CA_BAD_ARGUMENT'))
  expect(() => old.renewed(Number.NaN)).toThrow(refusal('CA_BAD_ARGUMENT'))
  expect(new X509Certificate(old.renewed(Number.POSITIVE_INFINITY).certificate).validTo).toMatch(/ 9999 /)
})
