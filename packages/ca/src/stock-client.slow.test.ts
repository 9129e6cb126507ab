import { execFile } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { systemClock } from '@heddle/sdk'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { TestService } from '../test/support/service.fixture.ts'

/** Hyperledger's client for Node, which serves as the compatibility reference. */
const require = createRequire(import.meta.url)
const FabricCAServices = require('fabric-ca-client')
const { User } = require('fabric-common')
const run = promisify(execFile)

let service: TestService
// The package has types for TypeScript's old module resolution only.
// biome-ignore lint/suspicious/noExplicitAny: see above.
type Untyped = any
let client: Untyped
let folder: string
let registrar: Untyped

const userOf = (name: string, enrollment: Untyped): Promise<Untyped> =>
  User.createUser(name, '', 'Org1MSP', enrollment.certificate, enrollment.key.toBytes())
const file = async (name: string, content: string): Promise<string> => {
  await writeFile(join(folder, name), content)
  return join(folder, name)
}

beforeAll(async () => {
  service = await TestService.start({ clock: systemClock, removeIdentities: true, removeAffiliations: true })
  const { certificate } = service.keys.tls
  client = new FabricCAServices(service.url, { trustedRoots: [certificate], verify: true }, 'ca-org1')
  folder = await mkdtemp(join(tmpdir(), 'heddle-ca-'))
})
afterAll(async () => {
  await service.stop()
  await rm(folder, { recursive: true })
})

describe("Hyperledger's Node client", () => {
  it('enrolls the registrar with its secret', async () => {
    const secret = await service.registrarSecret()
    const enrollment = await client.enroll({ enrollmentID: 'admin', enrollmentSecret: secret })
    expect(enrollment.rootCertificate).toBe(service.keys.enrollment.certificate)
    registrar = await userOf('admin', enrollment)
    const info = await client._fabricCAClient.getCaInfo(registrar.getSigningIdentity())
    expect(info).toMatchObject({ caName: 'ca.org1', caChain: service.keys.enrollment.certificate })
  })

  it('registers, enrolls, and gets a certificate with role, affiliation and attributes that openssl verifies', async () => {
    const secret = await client.register(
      {
        enrollmentID: 'alice',
        role: 'client',
        affiliation: 'org1.department1',
        attrs: [
          { name: 'clearance', value: 'gold', ecert: true },
          { name: 'hidden', value: 'yes' },
        ],
      },
      registrar,
    )
    const enrollment = await client.enroll({ enrollmentID: 'alice', enrollmentSecret: secret })
    const root = await file('root.pem', service.keys.enrollment.certificate)
    const own = await file('alice.pem', enrollment.certificate)
    expect((await run('openssl', ['verify', '-x509_strict', '-CAfile', root, own])).stdout).toContain('OK')
    const text = (await run('openssl', ['x509', '-in', own, '-noout', '-text', '-certopt', 'ext_parse'])).stdout
    expect(text).toMatch(/Subject:.*OU ?= ?client, OU ?= ?org1, OU ?= ?department1, CN ?= ?alice/)
    expect(text).toContain('"clearance":"gold"')
    expect(text).toContain('"hf.Affiliation":"org1.department1"')
    expect(text).not.toContain('hidden')
    const asked = await client.enroll({
      enrollmentID: 'bob',
      enrollmentSecret: await client.register(
        { enrollmentID: 'bob', affiliation: 'org1', role: 'client', attrs: [{ name: 'hidden', value: 'yes' }] },
        registrar,
      ),
      attr_reqs: [{ name: 'hidden' }, { name: 'absent', optional: true }],
    })
    expect(new X509Certificate(asked.certificate).raw.toString('latin1')).toContain('{"attrs":{"hidden":"yes"}}')
  })

  it('enrolls only once with a single-use secret', async () => {
    const enrollmentSecret = await client.register({ enrollmentID: 'once', affiliation: 'org1', maxEnrollments: 1 }, registrar)
    await client.enroll({ enrollmentID: 'once', enrollmentSecret })
    await expect(client.enroll({ enrollmentID: 'once', enrollmentSecret })).rejects.toMatchObject({ errors: [{ code: 20 }] })
  })

  it('gets certificates from the TLS CA with the tls profile', async () => {
    const enrollmentSecret = await client.register({ enrollmentID: 'server', affiliation: 'org1', role: 'peer' }, registrar)
    const enrollment = await client.enroll({ enrollmentID: 'server', enrollmentSecret, profile: 'tls' })
    const certificate = new X509Certificate(enrollment.certificate)
    expect(enrollment.rootCertificate).toBe(service.keys.tls.certificate)
    expect(certificate.keyUsage).toEqual(['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'])
    expect(certificate.verify(new X509Certificate(service.keys.tls.certificate).publicKey)).toBe(true)
  })

  it('re-enrolls, and the old certificate stays valid until it is revoked', async () => {
    const enrollmentSecret = await client.register({ enrollmentID: 'carol', affiliation: 'org1', maxEnrollments: 1 }, registrar)
    const first = await client.enroll({ enrollmentID: 'carol', enrollmentSecret })
    const second = await client.reenroll(await userOf('carol', first))
    expect(new X509Certificate(second.certificate).subject).toBe(new X509Certificate(first.certificate).subject)
    const { serialNumber } = new X509Certificate(first.certificate)
    const listed = await client.newCertificateService().getCertificates({ id: 'carol' }, registrar)
    expect(listed.result.certs).toHaveLength(2)
    const { result } = await client.revoke({ enrollmentID: 'carol', reason: 'keycompromise', gencrl: true }, registrar)
    expect(result.RevokedCerts.map(({ Serial }: { Serial: string }) => Serial)).toContain(serialNumber.toLowerCase())
    await expect(client.reenroll(await userOf('carol', second))).rejects.toMatchObject({ errors: [{ code: 20 }] })

    const root = await file('ca.pem', service.keys.enrollment.certificate)
    const list = await file('list.pem', Buffer.from(result.CRL, 'base64').toString())
    const text = await run('openssl', ['crl', '-in', list, '-CAfile', root, '-noout', '-text'])
    expect(text.stderr).toContain('verify OK')
    expect(text.stdout).toContain('Key Compromise')
    const both = await file('both.pem', `${service.keys.enrollment.certificate}${Buffer.from(result.CRL, 'base64')}`)
    const revoked = await file('carol.pem', second.certificate)
    const verdict = run('openssl', ['verify', '-crl_check', '-CAfile', both, revoked])
    await expect(verdict).rejects.toMatchObject({ stderr: expect.stringContaining('certificate revoked') })
  })

  it('generates a CRL for a time range', async () => {
    const past = new Date(Date.now() - 3600_000)
    const inTime = Buffer.from(await client.generateCRL({ revokedAfter: past }, registrar), 'base64').toString()
    const before = Buffer.from(await client.generateCRL({ revokedBefore: past }, registrar), 'base64').toString()
    const entries = async (pem: string): Promise<string> =>
      (await run('openssl', ['crl', '-in', await file('range.pem', pem), '-noout', '-text'])).stdout
    expect(await entries(inTime)).toContain('Serial Number')
    expect(await entries(before)).toContain('No Revoked Certificates')
    await expect(client.generateCRL({ revokedAfter: new Date(), revokedBefore: past }, registrar)).rejects.toMatchObject({
      errors: [{ code: 36 }],
    })
  })

  it('manages identities', async () => {
    const identities = client.newIdentityService()
    const secret = await identities.create(
      { enrollmentID: 'dave', affiliation: 'org1', type: 'client', attrs: [{ name: 'a', value: '1' }] },
      registrar,
    )
    expect(typeof secret).toBe('string')
    const names = async () => (await identities.getAll(registrar)).result.identities.map(({ id }: { id: string }) => id)
    expect(await names()).toEqual(expect.arrayContaining(['admin', 'peer0.org1', 'dave']))
    await identities.update('dave', { affiliation: 'org1.department1', attrs: [{ name: 'a', value: '' }] }, registrar)
    const { result } = await identities.getOne('dave', registrar)
    expect(result).toMatchObject({ id: 'dave', affiliation: 'org1.department1', max_enrollments: 1 })
    expect(result.attrs.map(({ name }: { name: string }) => name).sort()).toEqual([
      'hf.Affiliation',
      'hf.EnrollmentID',
      'hf.Type',
    ])
    await identities.delete('dave', registrar)
    expect(await names()).not.toContain('dave')
  })

  it('manages affiliations', async () => {
    const affiliations = client.newAffiliationService()
    await affiliations.create({ name: 'org1.a.b', force: true }, registrar)
    expect((await affiliations.getOne('org1.a', registrar)).result).toMatchObject({ affiliations: [{ name: 'org1.a.b' }] })
    await affiliations.update('org1.a', { name: 'org1.c' }, registrar)
    expect(JSON.stringify((await affiliations.getAll(registrar)).result)).toContain('org1.c.b')
    await affiliations.delete({ name: 'org1.c', force: true }, registrar)
    await expect(affiliations.getOne('org1.c', registrar)).rejects.toMatchObject({ errors: [{ code: 63 }] })
  })
})
