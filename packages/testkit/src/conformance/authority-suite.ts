import assert from 'node:assert/strict'
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { systemRandom } from '@heddle/core'
import {
  type AuthorityServer,
  CertificateAuthority,
  type EnrolledMember,
  newKeyFor,
  presentedCertificate,
  type RegistryEntry,
} from '@heddle/core/plugin/certificate-authority'
import { systemClock } from '@heddle/core/plugin/utilities'
import { needs, type Rules, registerSuite, type TestApi } from '../test-api.ts'
import { type Fixture, subjectOn, type Target } from './fixture.ts'

interface Member extends EnrolledMember {
  readonly privateKey: string
}

const newRoot = (commonName: string): CertificateAuthority =>
  CertificateAuthority.createRoot({ commonName }, { clock: systemClock, random: systemRandom() })

function enroll(ca: CertificateAuthority, name: string): Member {
  const { certificate, privateKey } = ca.issue({ enrollmentId: name, role: 'peer' })
  return { name, role: 'peer', certificate, privateKey: privateKey! }
}

function registryEntry({ name, role, certificate, revokedAt }: Member): RegistryEntry {
  return { name, serialNumber: presentedCertificate(certificate).serialNumber, revokedAt, member: { role, certificate } }
}

/** Starts the plugin's service for an organization with one valid and one revoked member. */
async function serve(fixture: Fixture, plugin: Target<'certificateAuthority'>['plugin']) {
  const context = fixture.contexts('peer', ['ca.org1'])[0]!
  const { environment } = context
  const service = await fixture.create(plugin, context)
  const [root, tls] = [newRoot('ca.org1'), newRoot('tlsca.org1')]
  const member = enroll(root, 'peer0')
  const revoked = { ...enroll(root, 'peer1'), revokedAt: Date.now() }
  const state = { registry: [member, revoked].map(registryEntry) }
  let server: AuthorityServer
  const start = async (): Promise<void> => {
    server = await service.serve({
      name: 'ca.org1',
      organization: 'Org1',
      mspId: 'Org1MSP',
      listen: { host: '127.0.0.1', port: 0 },
      hosts: ['127.0.0.1'],
      enrollment: root.record(),
      tls: tls.record(),
      known: [member, revoked].map(({ privateKey: _, ...known }) => known),
      registry: async () => state.registry,
      environment,
    })
  }
  await start()
  const stop = (): Promise<void> => server.stop()
  fixture.defer(stop)
  const renew = async ({ name, certificate, privateKey }: Member, purpose: 'member' | 'tls' = 'member'): Promise<Member> => {
    const key = newKeyFor(name)
    const client = service.connect({ ...server.address, name: 'ca.org1', trusted: [tls.certificate] }, environment)
    const renewed = await client.reenroll({ certificate, privateKey, request: key.request, purpose, hosts: ['peer0.example'] })
    return { name, role: 'peer', certificate: renewed, privateKey: key.privateKey }
  }
  const issued = service.issued && (() => service.issued!(environment.disk, root.certificate))
  return { issued, root, tls, member, revoked, state, start, stop, renew }
}

function assertIssued({ certificate, privateKey }: Member, issuer: CertificateAuthority): X509Certificate {
  const parsed = new X509Certificate(certificate)
  assert.ok(parsed.verify(new X509Certificate(issuer.certificate).publicKey), `the certificate is not from ${issuer.commonName}`)
  assert.ok(parsed.checkPrivateKey(createPrivateKey(privateKey)), 'the certificate is not for the requested key')
  return parsed
}

const isFinal = (error: unknown): boolean => (error as { duty?: unknown }).duty !== 'retry'

const rules: Rules<Awaited<ReturnType<typeof serve>>> = {
  'renews a certificate for the requested key, with the same name and role': async ({ root, member, renew }) => {
    const names = assertIssued(await renew(member), root).subject.split(/\n| \+ /)
    assert.ok(names.includes('CN=peer0') && names.includes('OU=peer'), `the subject is ${names.join(', ')}`)
  },

  'issues a TLS certificate from the TLS CA, for the requested hosts': async ({ tls, member, renew }) => {
    assert.ok(assertIssued(await renew(member, 'tls'), tls).checkHost('peer0.example'), 'the host name is missing')
  },

  'issued lists a renewed certificate, so that a revocation covers it': needs('issued', async ({ member, renew, issued }) => {
    const { serialNumber } = registryEntry(await renew(member))
    assert.equal((await issued!()).find((each) => each.serialNumber === serialNumber)?.name, member.name)
  }),

  'rejects a revoked member and a foreign certificate, with a duty other than retry': async (subject) => {
    const { member, revoked, renew } = subject
    const foreign = enroll(newRoot('ca.org1'), member.name)
    await assert.rejects(renew(revoked), isFinal, 'a revoked member was not rejected for good')
    await assert.rejects(renew(foreign), isFinal, 'a certificate of another CA was not rejected for good')
  },

  'applies a revocation from the registry before the next request': async ({ member, revoked, state, renew }) => {
    await renew(member)
    state.registry = [{ ...member, revokedAt: Date.now() }, revoked].map(registryEntry)
    await assert.rejects(renew(member), isFinal, 'a revoked member was not rejected for good')
  },

  'fails with the duty retry while it is stopped, and accepts its certificates after a restart': async (subject) => {
    const renewed = await subject.renew(subject.member)
    await subject.stop()
    await assert.rejects(subject.renew(renewed), { duty: 'retry' })
    await subject.start()
    assertIssued(await subject.renew(renewed), subject.root)
  },
}

/** Registers the conformance tests of a CA service, which run its client against its server. */
export function certificateAuthority(api: TestApi, { plugin, open, suite }: Target<'certificateAuthority'>): void {
  const create = () => subjectOn(open, (fixture) => serve(fixture, plugin))
  registerSuite(
    api,
    {
      name: `AuthorityService: ${suite.name}`,
      rules,
      create,
      dispose: (subject) => subject.dispose(),
      features: ({ issued }) => ({ issued }),
    },
    suite,
  )
}
